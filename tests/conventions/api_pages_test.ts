import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import { packagePage } from "../../docs/generators/api_pages.ts";

const FILES = {
  "deno.json": JSON.stringify({ name: "@demo/queue", exports: { ".": "./mod.ts" } }),
  "mod.ts": `
/** A demo. @module */

interface Options {
  /** The timeout. @default 5 */
  readonly timeoutMs?: number | undefined;
}

/** A queue. */
export class Queue {
  #hiddenField = 1;
  /** @ignore */
  constructor(hiddenArgument: number) {}
  /** Adds a string. @throws {TypeError} if it is empty */
  add(item: string): void;
  add(item: number): void;
  add(hiddenImplementation: unknown): void {}
  async take({ timeoutMs }: Options = {}): Promise<void> { hiddenBody(); }
  /** Ends {@linkcode Queue.take}. */
  readonly stop = (): void => { hiddenBody(); };
}`,
};

Deno.test("an API reference has signatures, options and defaults, but no internals", async () => {
  const directory = await Deno.makeTempDir({ prefix: "ursula-api-" });
  try {
    for (const [name, text] of Object.entries(FILES)) {
      await Deno.writeTextFile(`${directory}/${name}`, text);
    }
    const page = packagePage(pathToFileURL(`${directory}/`), "Demo", "");
    const expected = [
      "## @demo/queue",
      "A demo.",
      "add(item: string): void",
      "add(item: number): void",
      "- Throws `TypeError` if it is empty.",
      "take(options: Options = {}): Promise<void>",
      "See [`Options`](#options).",
      "stop(): void",
      "Ends `Queue.take`.",
      "- `timeoutMs?: number`: The timeout. Default: 5.",
    ];
    assert.deepEqual(expected.filter((line) => !page.split("\n").includes(line)), []);
    assert.doesNotMatch(page, /hidden/);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});
