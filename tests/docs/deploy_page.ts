/** The commands of `docs/deploy.md`, which sets up either one server or a cluster. @module */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import type { Machines } from "./machines.ts";
import { type Block, blocksOf, isAsSaid } from "./page.ts";

export const DEPLOY_PAGE = "docs/deploy.md";

/**
 * Returns the shell commands of one of the two setups, with their lines on the whole page.
 *
 * @param release the folder of another release, whose page to read instead
 */
export async function deployBlocks(
  heading: "One server" | "Three nodes",
  release?: string,
): Promise<Block[]> {
  const page = release === undefined
    ? await readProjectFile(DEPLOY_PAGE)
    : await Deno.readTextFile(`${release}/${DEPLOY_PAGE}`);
  const lines = page.split("\n");
  const headingAbove = ({ line }: Block) =>
    lines.slice(0, line).findLast((text) => text.startsWith("## "));
  const blocks = blocksOf(page)
    .filter((block) => block.language === "sh" && headingAbove(block) === `## ${heading}`);
  assert.ok(blocks.length > 0, `${DEPLOY_PAGE} has commands below ${heading}`);
  return blocks;
}

/** Checks that a machine's file in `/etc/ursula` is as the page shows it, in a block with its name. */
export async function assertFileAsShown(
  machines: Machines,
  machine: number,
  name: string,
): Promise<void> {
  const page = await readProjectFile(DEPLOY_PAGE);
  const fences = Array.from(page.matchAll(/^```(\w+) (\S+)\n([^]*?)^```$/gm));
  const shown = fences.find(([, , word]) => word === name);
  assert.ok(shown, `${DEPLOY_PAGE} shows ${name}`);
  const [, language = "", , content = ""] = shown;
  // The machine prints both, so that both have the test's paths.
  const { stdout: text } = await machines.run(`cat <<'END'\n${content}END`, machine);
  const { stdout } = await machines.run(`cat /etc/ursula/${name}`, machine);
  assert.ok(isAsSaid(stdout, { language, text }), `${name} is\n${stdout}\nand not\n${text}`);
}
