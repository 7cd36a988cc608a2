/** The commands of `docs/deploy.md`, which sets up either one server or a cluster. @module */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { type Block, blocksOf } from "./page.ts";

export const DEPLOY_PAGE = "docs/deploy.md";

/** Returns the shell commands of one of the two setups, with their lines on the whole page. */
export async function deployBlocks(heading: "One server" | "Three nodes"): Promise<Block[]> {
  const page = await readProjectFile(DEPLOY_PAGE);
  const lines = page.split("\n");
  const headingAbove = ({ line }: Block) =>
    lines.slice(0, line).findLast((text) => text.startsWith("## "));
  const blocks = blocksOf(page)
    .filter((block) => block.language === "sh" && headingAbove(block) === `## ${heading}`);
  assert.ok(blocks.length > 0, `${DEPLOY_PAGE} has commands below ${heading}`);
  return blocks;
}
