/**
 * Creates small WebAssembly modules for tests.
 *
 * @module
 */

const ROOT = new URL("./", import.meta.url);

/** Bytes in nested lists. */
export type Bytes = number | Uint8Array | readonly Bytes[];

/** Joins bytes. */
export function bytesOf(...parts: readonly Bytes[]): Uint8Array<ArrayBuffer> {
  const found: Uint8Array[] = [];
  const add = (part: Bytes): void => {
    if (typeof part === "number") found.push(Uint8Array.of(part));
    else if (part instanceof Uint8Array) found.push(part);
    else if (part.every((item) => typeof item === "number")) found.push(Uint8Array.from(part));
    else part.forEach(add);
  };
  parts.forEach(add);
  const joined = new Uint8Array(found.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of found) {
    joined.set(part, at);
    at += part.length;
  }
  return joined;
}

/** Encodes an unsigned number. */
export function number(value: number): number[] {
  return value < 128 ? [value] : [value % 128 + 128, ...number(Math.floor(value / 128))];
}

/** Encodes items, starting with their number. */
export function list(items: readonly Bytes[]): Bytes {
  return [number(items.length), ...items];
}

/** Encodes bytes, starting with their length. */
export function sized(...parts: readonly Bytes[]): Bytes {
  const bytes = bytesOf(...parts);
  return [number(bytes.length), bytes];
}

/** Encodes a name, starting with its length. */
export function name(text: string): Bytes {
  return sized(new TextEncoder().encode(text));
}

/** Returns another build of a module: the same code, with a section that names the build. */
export function rebuilt(module: Uint8Array, build: number): Uint8Array<ArrayBuffer> {
  return bytesOf(module, 0, sized(name(`build ${build}`)));
}

export const I32 = 0x7f, I64 = 0x7e;

/** Types of every {@linkcode moduleWith}: alloc, fold, content_type, and one without values. */
const TYPES: readonly Bytes[] = [
  [0x60, 1, I32, 1, I32],
  [0x60, 4, I32, I32, I32, I32, 1, I64],
  [0x60, 0, 1, I64],
  [0x60, 0, 0],
];

/** Returns the next free memory. */
const ALLOC: Bytes = [0x23, 0, 0x23, 0, 0x20, 0, 0x6a, 0x24, 0];

/** Returns the message as the new state. */
export const RETURN_MESSAGE: Bytes = [0x20, 2, 0xad, 0x42, 32, 0x86, 0x20, 3, 0xad, 0x84];

/** Parts of a module that differ from the defaults. */
export interface ModuleParts {
  /** Instructions of `alloc` and `fold` without the end. */
  readonly alloc?: Bytes;
  readonly fold?: Bytes;
  /** Instructions of `content_type`. Without them, it isn't exported. */
  readonly contentType?: Bytes;
  /** Additional types after the first four. */
  readonly types?: readonly Bytes[];
  /**
   * Additional functions without parameters and results, starting with index 3: local variables and
   * instructions.
   */
  readonly functions?: readonly Bytes[];
  readonly table?: Bytes;
  readonly memory?: Bytes;
  readonly globals?: readonly Bytes[];
  readonly exports?: readonly Bytes[];
  /** Additional sections, each with the number of the previous one. */
  readonly sections?: readonly (readonly [number, Bytes])[];
}

/** Creates a module. By default, the state is the last message. */
export function moduleWith(parts: ModuleParts = {}): Uint8Array<ArrayBuffer> {
  const { alloc = ALLOC, fold = RETURN_MESSAGE, contentType, functions = [] } = parts;
  const sections: (readonly [number, Bytes])[] = [
    [1, list([...TYPES, ...parts.types ?? []])],
    [3, list([0, 1, 2, ...functions.map(() => 3)])],
    ...parts.table === undefined ? [] : [[4, list([parts.table])] as const],
    [5, list([parts.memory ?? [0, 2]])],
    [6, list([[I32, 1, 0x41, 8, 0x0b], ...parts.globals ?? []])],
    [
      7,
      list([
        [name("memory"), 2, 0],
        [name("alloc"), 0, 0],
        [name("fold"), 0, 1],
        ...contentType === undefined ? [] : [[name("content_type"), 0, 2]],
        ...parts.exports ?? [],
      ]),
    ],
    [
      10,
      list([
        sized(0, alloc, 0x0b),
        sized(0, fold, 0x0b),
        sized(0, contentType ?? [0x42, 0], 0x0b),
        ...functions.map((body) => sized(body, 0x0b)),
      ]),
    ],
  ];
  const others = parts.sections ?? [];
  return bytesOf(
    [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    [
      ...others.filter(([after]) => after === 0).map(([, section]) => section),
      ...sections.map(([id, content]): Bytes => [
        id,
        sized(content),
        ...others.filter(([after]) => after === id).map(([, section]) => section),
      ]),
    ],
  );
}

/** Reads a module that `build.sh` has created from `docs/examples/folds/`. */
export function exampleModule(example: "balance" | "last_messages"): Promise<Uint8Array> {
  // Simulated time would go on during an asynchronous read.
  return Promise.resolve(Deno.readFileSync(new URL(`${example}.wasm`, ROOT)));
}
