/**
 * Returns the programs of `docs/client.md`, with the address of another server.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Block, blocksOf, isAsSaid } from "../docs/page.ts";
import { readProjectFile } from "../conventions/source.ts";

const PAGE = "docs/client.md";

/** A program whose output is on the page. */
export interface Example {
  readonly line: number;
  readonly code: string;
  /** @throws AssertionError if the output is different */
  readonly assertPrints: (output: string) => void;
}

/** Returns all programs of the page for the server at `url`. */
export async function clientExamples(url: string): Promise<Example[]> {
  const blocks = blocksOf(await readProjectFile(PAGE)).filter(({ words }) => words.includes("run"));
  assert.ok(blocks.length > 3, "the page has examples");
  return blocks.map((block) => exampleOf(block, url));
}

function exampleOf({ line, code, prints }: Block, url: string): Example {
  return {
    line,
    code: code.replaceAll("http://127.0.0.1:4437", url),
    assertPrints: (output) => {
      assert.ok(prints !== undefined && isAsSaid(output, prints), `${PAGE}:${line}: ${output}`);
    },
  };
}
