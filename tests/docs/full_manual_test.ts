import assert from "node:assert/strict";
import { fullManual } from "../../deploy/npm/manual.js";
import { readProjectFile } from "../conventions/source.ts";

async function* pagesIn(directory: string): AsyncGenerator<string> {
  for await (const entry of Deno.readDir(new URL(`../../${directory}`, import.meta.url))) {
    const path = `${directory}/${entry.name}`;
    if (entry.isDirectory && entry.name !== "node_modules") yield* pagesIn(path);
    else if (path.endsWith(".md")) yield path;
  }
}

Deno.test("llms-full.txt contains every page of the manual exactly once", async () => {
  const manual = await fullManual();
  assert.match(manual, /^# Ursula\n\n> /);
  for (const path of ["README.md", "bench/README.md", ...await Array.fromAsync(pagesIn("docs"))]) {
    const page = `\nSource: ${path}\n\n${await readProjectFile(path)}`;
    assert.equal(manual.split(page).length - 1, 1, path);
  }
});
