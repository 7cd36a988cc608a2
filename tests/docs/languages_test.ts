/** Tests the recipes for other languages. Installing the official clients needs a network. */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { runExamples } from "./examples.ts";
import { missing } from "./programs.ts";

const PAGE = "docs/recipes/languages.md";
const INSTALL_MS_MAX = 300_000;

const WORKERS = [
  {
    heading: "Python",
    program: "Python 3.10 with venv",
    command: ".venv/bin/python worker.py",
    file: "offset",
    stream: "orders",
  },
  { heading: "Go", program: "Go 1.23", command: "./worker", file: "position", stream: "invoices" },
] as const;

for (const { heading, program, command, file, stream } of WORKERS) {
  const restart = [
    "```sh",
    `until [ -s ${file} ]; do sleep 0.1; done`,
    "kill $(jobs -p)",
    `curl http://127.0.0.1:4437/v1/stream/${stream} -H 'Content-Type: application/json' \\`,
    `  -d '{"item":"cups"}'`,
    `head -n 1 <(${command})`,
    "```",
    "```text",
    "… cups",
    "```",
  ].join("\n");
  Deno.test({
    name: `the ${heading} worker of ${PAGE} continues after a restart${missing(program)}`,
    ignore: missing(program) !== "",
    async fn() {
      const sections = (await readProjectFile(PAGE)).split("\n## ");
      const section = sections.find((text) => text.startsWith(`${heading}\n`));
      assert.ok(section !== undefined, "the page has this section");
      await runExamples(`${section}\n${restart}`, `${PAGE}, ${heading}`, INSTALL_MS_MAX);
    },
  });
}
