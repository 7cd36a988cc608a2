import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import * as fc from "fast-check";
import {
  type Bytes,
  bytesOf,
  exampleModule,
  list,
  type ModuleParts,
  moduleWith,
  name,
  number,
  sized,
} from "../tests/folds/modules.ts";
import { MEMORY_PAGES_MAX, MODULE_BYTES_MAX, TABLE_ELEMENTS_MAX } from "./bounds.ts";
import { checkModule } from "./module.ts";
import { ModuleReader, ModuleRefusal } from "./module_reader.ts";

const repeated = (bytes: readonly number[], count: number): Uint8Array => {
  const all = new Uint8Array(bytes.length * count);
  for (let at = 0; at < all.length; at += bytes.length) all.set(bytes, at);
  return all;
};

/** Content of a section. */
function section(bytes: Uint8Array, wanted: number): Uint8Array | undefined {
  const reader = new ModuleReader(bytes, 8);
  while (!reader.isAtEnd) {
    const id = reader.byte();
    const { at, end } = reader.part();
    if (id === wanted) return bytes.subarray(at, end);
  }
}

const compile = (bytes: Uint8Array) => new WebAssembly.Module(bytes as Uint8Array<ArrayBuffer>);

Deno.test("checkModule() accepts the examples, and gives their memory a maximum", async () => {
  for (const example of ["balance", "last_messages"] as const) {
    const bytes = await exampleModule(example);
    const module = checkModule(bytes);
    assert.equal(module.digest, createHash("sha256").update(bytes).digest("hex"));
    assert.deepEqual(
      WebAssembly.Module.exports(compile(module.bytes)).map(({ name }) => name).sort(),
      ["alloc", "content_type", "fold", "memory"],
    );
    const memory = new ModuleReader(section(module.bytes, 5) ?? new Uint8Array());
    assert.deepEqual([memory.byte(), memory.byte()], [1, 1]);
    memory.unsigned();
    assert.equal(memory.unsigned(), MEMORY_PAGES_MAX);
    assert.deepEqual(checkModule(module.bytes).bytes, module.bytes);
  }
});

Deno.test("checkModule() keeps smaller limits, and lowers larger ones", () => {
  const limits = (parts: ModuleParts, id: number) =>
    Array.from(section(checkModule(moduleWith(parts)).bytes, id) ?? []);
  assert.deepEqual(limits({ memory: [1, 2, 3] }, 5), [1, 1, 2, 3]);
  assert.deepEqual(limits({ memory: [1, 2, number(65536)] }, 5), [
    ...[1, 1, 2],
    ...number(MEMORY_PAGES_MAX),
  ]);
  assert.deepEqual(limits({ table: [0x70, 0, 5] }, 4), [
    ...[1, 0x70, 1, 5],
    ...number(TABLE_ELEMENTS_MAX),
  ]);
  assert.deepEqual(limits({ table: [0x70, 1, 5, 6] }, 4), [1, 0x70, 1, 5, 6]);
});

Deno.test("checkModule() removes names and exports that the server doesn't use", () => {
  const parts: ModuleParts = {
    exports: [[name("other"), 0, 0]],
    sections: [[0, [0, sized(name("name"), 1)]]],
  };
  assert.deepEqual(
    checkModule(moduleWith(parts)).bytes,
    checkModule(moduleWith()).bytes,
  );
});

const after = (id: number, own: number, content: Bytes): ModuleParts => ({
  sections: [[id, [own, sized(content)]]],
});
const body = (...code: Bytes[]): ModuleParts => ({ functions: [[0, code]] });

const REFUSED: readonly (readonly [string, Uint8Array, RegExp])[] = [
  ["no bytes", new Uint8Array(), /^not a WebAssembly module/],
  ["text", new TextEncoder().encode("(module)"), /^not a WebAssembly module/],
  ["only a header", moduleWith().subarray(0, 8), /must export its memory as "memory"/],
  ["half a module", moduleWith().subarray(0, 60), /ends too early/],
  ["too many bytes", new Uint8Array(MODULE_BYTES_MAX + 1), /4194305 bytes, at most 4194304/],
  [
    "an import",
    moduleWith(after(1, 2, list([[name("env"), name("now"), 0, 0]]))),
    /imports "env\.now"/,
  ],
  ["a shared memory", moduleWith({ memory: [3, 1, 2] }), /memory is shared or has 64-bit/],
  ["a 64-bit memory", moduleWith({ memory: [4, 1] }), /memory is shared or has 64-bit/],
  [
    "much memory at the start",
    moduleWith({ memory: [0, number(2049)] }),
    /size of 2049, at most 2048/,
  ],
  [
    "a large table",
    moduleWith({ table: [0x70, 0, number(65537)] }),
    /size of 65537, at most 65536/,
  ],
  ["a 64-bit table", moduleWith({ table: [0x70, 4, 1] }), /table is shared or has 64-bit/],
  ["a table of objects", moduleWith({ table: [0x6e, 0, 1] }), /type 0x6e is not supported/],
  ["a struct type", moduleWith({ types: [[0x5f, 1, 0x7f, 0]] }), /not function types/],
  ["a recursive type", moduleWith({ types: [[0x4e, 1, 0x60, 0, 0]] }), /not function types/],
  ["a parameter of type v128", moduleWith({ types: [[0x60, 1, 0x7b, 0]] }), /type 0x7b is not/],
  ["an exception tag", moduleWith(after(5, 13, list([[0, 3]]))), /section 13 is not supported/],
  ["a throw", moduleWith(body(0x08, 0)), /instruction 0x08 is not supported/],
  ["a tail call", moduleWith(body(0x12, 3)), /instruction 0x12 is not supported/],
  ["a vector", moduleWith(body(0xfd, 12, repeated([0], 16), 0x1a)), /0xfd is not supported/],
  ["an atomic instruction", moduleWith(body(0xfe, 3, 0)), /0xfe is not supported/],
  ["an i31", moduleWith(body(0x41, 0, 0xfb, 28, 0x1a)), /0xfb is not supported/],
  ["an i31 as a constant", moduleWith({ globals: [[0x6c, 0, 0x41, 0, 0xfb, 28, 0x0b]] }), /0x6c/],
  [
    "a calculated constant",
    moduleWith({ globals: [[0x7f, 0, 0x41, 0, 0x41, 0, 0x6a, 0x0b]] }),
    /0x6a/,
  ],
  ["a wrong type", moduleWith(body(0x41, 0)), /WebAssembly\.Module\(\)/],
  [
    "many variables and branches",
    moduleWith({ functions: [[1, number(9000), 0x7e, repeated([0x03, 0x40, 0x0b], 2000)]] }),
    /too complex/,
  ],
  [
    "too many variables",
    moduleWith({ functions: [[1, number(10_001), 0x7e]] }),
    /more than 10000 variables and operands/,
  ],
  [
    "too many operands",
    moduleWith({ functions: [[0, repeated([0x41, 0], 10_001), repeated([0x1a], 10_001)]] }),
    /more than 10000 variables and operands/,
  ],
  [
    "a long function",
    moduleWith({ functions: [[0, repeated([1], 262_144)]] }),
    /more than 262144 bytes/,
  ],
];

Deno.test("checkModule() refuses a module and says why", () => {
  for (const [label, bytes, reason] of REFUSED) {
    assert.throws(() => checkModule(bytes), (error) => {
      assert.ok(error instanceof ModuleRefusal, `${label}: ${error}`);
      assert.match(error.message, reason, label);
      return true;
    }, label);
  }
});

Deno.test("checkModule() refuses exports of other types", () => {
  const [alloc, fold] = [[0x60, 1, 0x7e, 1, 0x7f], [0x60, 4, 0x7f, 0x7f, 0x7f, 0x7f, 1, 0x7f]];
  const usual = moduleWith();
  const text = (bytes: readonly number[]) => bytes.join();
  const replace = (from: readonly number[], to: readonly number[]) =>
    Uint8Array.from(text(Array.from(usual)).replace(text(from), text(to)).split(",").map(Number));
  assert.throws(
    () => checkModule(replace([0x60, 1, 0x7f, 1, 0x7f], alloc)),
    /must export a function "alloc" of type \(i32\) -> i32/,
  );
  assert.throws(
    () => checkModule(replace([0x60, 4, 0x7f, 0x7f, 0x7f, 0x7f, 1, 0x7e], fold)),
    /must export a function "fold" of type \(i32, i32, i32, i32\) -> i64/,
  );
  const exports = [[name("content_type"), 0, 0]];
  assert.throws(
    () => checkModule(moduleWith({ exports })),
    /function "content_type" of type \(\) -> i64/,
  );
});

Deno.test("checkModule() accepts what compilers use", () => {
  const functions: Bytes[] = [
    // A loop with a value on the stack, and dead code after a jump.
    [1, 1, 0x7f, 0x02, 0x7f, 0x41, 1, 0x0c, 0, 0x6a, 0x0b, 0x1a],
    // if and else with a result; br_table; unreachable with operands that aren't there.
    [0, 0x41, 1, 0x04, 0x7f, 0x41, 2, 0x05, 0x41, 3, 0x0b, 0x0e, 1, 0, 0, 0x6a, 0x1a],
    // memory.fill, memory.copy, a saturating conversion, sign extension.
    [0, 0x41, 0, 0x41, 0, 0x41, 0, 0xfc, 11, 0],
    [0, 0x41, 0, 0x41, 0, 0x41, 0, 0xfc, 10, 0, 0],
    [0, 0x43, 0, 0, 0, 0, 0xfc, 0, 0xc0, 0x1a],
    // call_indirect, with the table's index in several bytes.
    [0, 0x41, 0, 0x11, 3, 0x80, 0x80, 0x80, 0x80, 0],
  ];
  const table = [0x70, 0, 1];
  const elements: readonly [number, Bytes] = [7, [9, sized(list([[0, 0x41, 0, 0x0b, list([3])]]))]];
  checkModule(moduleWith({ functions, table, sections: [elements] }));
});

Deno.test("checkModule() only throws refusals, and what it accepts has limits", async () => {
  const modules = [
    await exampleModule("balance"),
    await exampleModule("last_messages"),
    moduleWith({ table: [0x70, 0, 1], contentType: [0x42, 0] }),
  ];
  let accepted = 0;
  await fc.assert(
    fc.property(
      fc.constantFrom(...modules),
      fc.array(
        fc.record({
          at: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
          removed: fc.nat(3),
          added: fc.uint8Array({ maxLength: 3 }),
        }),
        { minLength: 1, maxLength: 4 },
      ),
      (module, changes) => {
        let bytes = module;
        for (const { at, removed, added } of changes) {
          const start = Math.floor(at * bytes.length);
          bytes = bytesOf(bytes.subarray(0, start), added, bytes.subarray(start + removed));
        }
        let checked: Uint8Array;
        try {
          checked = checkModule(bytes).bytes;
        } catch (error) {
          assert.ok(error instanceof ModuleRefusal, String(error));
          return;
        }
        accepted++;
        compile(checked);
        const memory = new ModuleReader(section(checked, 5) ?? new Uint8Array());
        assert.deepEqual([memory.byte(), memory.byte()], [1, 1]);
        assert.ok(memory.unsigned() <= MEMORY_PAGES_MAX && memory.unsigned() <= MEMORY_PAGES_MAX);
        assert.deepEqual(checkModule(checked).bytes, checked);
      },
    ),
    { numRuns: 3_000 },
  );
  assert.ok(accepted > 0);
});
