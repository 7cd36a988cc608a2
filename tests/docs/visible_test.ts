import assert from "node:assert/strict";
import { paths, readProjectFile } from "../conventions/source.ts";
import { installsOf, invisibleIn } from "./visible.ts";

Deno.test("all pages show the names of their files, and the packages to install", async () => {
  const pages = (await paths(".md")).filter((path) => /^(?:docs\/|README)/.test(path));
  const problems: string[] = [];
  for (const page of pages) {
    const found = invisibleIn(await readProjectFile(page));
    problems.push(...found.map((problem) => `${page}:${problem}`));
  }
  assert.deepEqual(problems, []);
});

Deno.test("the programs of the docs use nothing that only Deno has", async () => {
  const files = [...await paths(".md"), ...await paths(".ts")];
  for (const file of files.filter((path) => /^(?:docs\/(?!generators\/)|README)/.test(path))) {
    assert.doesNotMatch(await readProjectFile(file), /\bDeno\.[a-z]/, file);
  }
});

Deno.test("invisibleIn() wants the name of a file in the paragraph before its block", () => {
  const block = "```ts a.ts\n1;\n```\n";
  const rows: [page: string, problems: number][] = [
    [`Save this\nas \`a.ts\`:\n\n${block}`, 0],
    ["Run this:\n\n```ts run\n1;\n```\n", 0],
    [`Save this:\n\n${block}`, 1],
    [`Save \`data.ts\`:\n\n${block}`, 1],
    [`There is \`a.ts\`.\n\nSave this:\n\n${block}`, 1],
    [`Save \`a.ts\`:\n\n${block}\n${block}`, 1],
  ];
  for (const [page, problems] of rows) assert.equal(invisibleIn(page).length, problems, page);
});

Deno.test("invisibleIn() wants each imported package to be installed", () => {
  const imports = ["node:fs", "./a.ts", "@ursula/client/fetch", "npm:jose@6", "@scope/name/part"];
  const block = `\`\`\`ts\n${imports.map((name) => `import a from "${name}";\n`).join("")}\`\`\`\n`;
  assert.deepEqual(invisibleIn(block), [
    "1: the page has no `npm install jose`",
    "1: the page has no `npm install @scope/name`",
  ]);
  assert.deepEqual(invisibleIn(`Run \`npm install jose @scope/name@2\`.\n\n${block}`), []);
});

Deno.test("installsOf() returns the packages in sentences and blocks, without flags or files", () => {
  const page =
    "Run `npm install a\nb@2` now.\n```console\n$ npm install -g @c/d ./e f.tgz # g\n```";
  assert.deepEqual(installsOf(page), ["a", "b@2", "@c/d"]);
});
