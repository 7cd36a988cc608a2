/**
 * Runs the examples of the documentation.
 *
 * For each page in this list, bash runs all `sh` blocks in order, in an empty directory and with a
 * new node. Variables, files and background jobs exist for the whole page. The test fails if a
 * command fails. Pages use the default addresses `http://127.0.0.1:4437` and
 * `http://127.0.0.1:4438`. A node that they start themselves has the ports 5437 and 5438. An S3
 * store with the bucket `ursula`, which accepts any keys, is at `http://127.0.0.1:9000`, and an
 * empty PostgreSQL database at `127.0.0.1:5432`. `ursula`, `ursulactl`, `deno` and `npx ursula…` run
 * this checkout. Servers that programs on the page start have the port 8000. `ts` and `js` blocks with `run` are executed, and their types are checked.
 * With a file name instead, such as `ts worker.ts`, they are saved for later blocks.
 *
 * A following `text`, `json` or `http` block is the expected standard output. `…` matches anything
 * within a line, or any number of lines if it is alone in a line. Without such a block, any output
 * is accepted. Commands that don't work on a test machine must be in a `console` block.
 *
 * Then the background jobs are stopped, and the page has to work again, with the same output.
 */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { isLong } from "../long.ts";
import { runExamples, wrongTypes } from "./examples.ts";

const PAGES = [
  "docs/access.md",
  "docs/admin-api.md",
  "docs/answers.md",
  "docs/answers-from-workers.md",
  "docs/client.md",
  "docs/cold-storage.md",
  "docs/documents.md",
  "docs/embedding.md",
  "docs/folds.md",
  "docs/http-api.md",
  "docs/install.md",
  "docs/later.md",
  "docs/recipes/mcp.md",
  // Starting PostgreSQL takes as long as five other pages.
  ...isLong ? ["docs/recipes/outbox.md"] : [],
  "docs/recipes/personal-data.md",
  "docs/recipes/run-output.md",
  "docs/recipes/tanstack-ai-runs.md",
  "docs/recipes/tests.md",
  "docs/reference/http.md",
  "docs/security.md",
  "docs/subscriptions.md",
  "docs/ursulactl.md",
  "docs/workflows.md",
];

for (const page of PAGES) {
  Deno.test(`the examples of ${page} work twice`, async () => {
    const count = await runExamples(await readProjectFile(page), page, { twice: true });
    assert.ok(count > 0, "it has examples");
  });
}

Deno.test("the examples of README.md work twice", async () => {
  const page = await readProjectFile("README.md");
  // Its first commands start this server and run this test.
  const [start, ...rest] = page.split("\n## ");
  assert.match(start ?? "", /^```sh\nnpm start .*\nnpm test .*\n```$/m);
  assert.equal(await runExamples(rest.join("\n## "), "README.md", { twice: true }), 3);
});

Deno.test("docs/folds.md builds its modules like the tests", async () => {
  const commands = (text: string) =>
    Array.from(
      text.replaceAll(/\\\n\s*/g, "").replaceAll(/(?:docs\/examples|tests)\/folds\//g, "")
        .matchAll(/^\s*(?:\$ )?((?:npx|rustc) .* -o .*)$/gm),
      ([, command]) => command,
    ).sort();
  const built = commands(await readProjectFile("tests/folds/build.sh"));
  assert.equal(built.length, 2);
  assert.deepEqual(commands(await readProjectFile("docs/folds.md")), built);
});

// This takes as long as checking the types of the whole server.
const slow = { ignore: !isLong };
Deno.test("the programs of the documentation have no type errors", slow, async () => {
  const texts = ["README.md", ...PAGES].map(async (page) => [page, await readProjectFile(page)]);
  assert.equal(await wrongTypes(Object.fromEntries(await Promise.all(texts))), "");
});

Deno.test("runExamples() provides the programs, and preserves variables and files", async () => {
  const page = [
    "```sh",
    "S=http://127.0.0.1:4437/v1/stream/hello",
    "curl -s -X PUT $S -H 'Content-Type: text/plain' -d one -o answer",
    "deno eval 'console.log(1 + 1)'",
    "```",
    "```text",
    "2",
    "```",
    "```sh",
    "cat answer; curl -s $S; echo; ursula --version; npx ursulactl cat /_default/hello",
    "```",
    "```text",
    "one",
    "ursula …",
    "one",
    "```",
    "```ts run",
    'import { createNode } from "@ursula/server";',
    "const node = await createNode({ raftMemory: true, cores: 1, logLevel: 'error' });",
    "const { url } = await node.listen({ port: 0 });",
    'console.log((await fetch(`${url}/healthz`)).status, "http://127.0.0.1:4438");',
    "await node.close();",
    "```",
    "```text",
    "200 http://127.0.0.1:4438",
    "```",
  ].join("\n");
  assert.equal(await runExamples(page, "page.md"), 3);
});

Deno.test("the errors of runExamples() contain the page and line", async () => {
  const rows: [page: string, complaint: RegExp][] = [
    ["```sh\necho 1\n```\n```text\n2\n```", /^Error: page\.md:1 prints something else than\n2\n/],
    ["```sh\necho 1\n```\n\n```sh\necho 2\nfalse\necho 3\n```", /^Error: page\.md:5 fails .* 1\n/],
    ["```ts run\nthrow new Error('so it is');\n```", /^Error: page\.md:1 fails [^]*so it is/],
  ];
  for (const [page, complaint] of rows) {
    await assert.rejects(runExamples(page, "page.md"), complaint);
  }
  const once = runExamples("```sh\nmkdir folder\n```", "page.md", { twice: true });
  await assert.rejects(once, /page\.md:1, in the second run, fails/);
  const endless = "```sh\nsleep 50 &\necho begun\nwait\n```";
  await assert.rejects(
    runExamples(endless, "page.md", { blockMsMax: 4_000 }),
    /page\.md:1 does not end[^]*begun/,
  );
});

Deno.test("wrongTypes() returns the page and line of a program", slow, async () => {
  const page = "# Page\n```ts run\nconst count: number = 'one';\n```";
  assert.match(await wrongTypes({ "docs/page.md": page }), /not assignable[^]*docs_page\.md_2\.ts/);
});
