/** Runs the steps of guides with the tokens that they describe. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readProjectFile } from "../conventions/source.ts";
import { example } from "../logins/login.ts";
import { runExamples } from "./examples.ts";

const block = (kind: string, text: string) => `\n\`\`\`${kind}\n${text}\n\`\`\`\n`;

/** Returns a block that starts a server. Each token is the same as its name. */
function startWith(entries: Readonly<Record<string, object>>): string {
  const tokens = Object.entries(entries).map(([name, entry]) => {
    const sha256 = createHash("sha256").update(name).digest("hex");
    return { name, sha256, scopes: ["read", "write"], ...entry };
  });
  return block(
    "sh",
    `echo '${JSON.stringify({ tokens })}' > auth.json
    ursula --listen 127.0.0.1:5437 --core-count 1 --auth-file auth.json &
    curl -sf --retry 60 --retry-all-errors --retry-delay 1 http://127.0.0.1:5437/readyz`,
  );
}

const withToken = (code: string, token: string) =>
  code.replace('"http://127.0.0.1:4437"', `"http://127.0.0.1:5437", { token: "${token}" }`);

Deno.test("the token of the guide for workers can run its program", async () => {
  const page = "docs/answers-from-workers.md";
  const streams = JSON.parse(await example("streams", page));
  const guide = withToken(await readProjectFile(page), "worker");
  assert.equal(await runExamples(startWith({ worker: { streams } }) + guide, page), 2);
});

Deno.test("the backend's token of the editor guide can create and read documents", async () => {
  const page = "docs/editors.md";
  const streams = { "notes/*": ["create", "read"], "notes/template": ["delete"] };
  const program = `import { createDocument, readDocument } from "./documents.ts";
await createDocument("notes/template");
await createDocument("notes/minutes", "notes/template");
console.log((await readDocument("notes/minutes")).length);`;
  const markdown = startWith({ backend: { streams, read_only_forks: false } }) +
    block("ts documents.ts", withToken(await example("documents.ts", page), "backend")) +
    block("ts run", program) + block("text", "0");
  assert.equal(await runExamples(markdown, page), 3);
});

Deno.test("a signed token of the access guide can fork its user's stream", async () => {
  const page = "docs/access.md";
  const program = `import { Ursula } from "@ursula/client";
import { tokenFor } from "./token.ts";
const kim = new Ursula("http://127.0.0.1:5437", { token: await tokenFor("17") });
await kim.stream("users/17/copy").create({ forkOf: "users/17/notes" });`;
  await runExamples(await readProjectFile(page) + block("ts run", program), page);
});

Deno.test("the tokens of the TanStack AI recipe can ask and read", async () => {
  const page = "docs/recipes/tanstack-ai.md";
  const auth = (token: string) => `authorization: "Bearer ${token}"`;
  const recipe = (await readProjectFile(page)).replaceAll(":4437", ":5437")
    .replace("stream: { ", `$&headers: { ${auth("backend")} }, `)
    .replace('"PUT", headers: { ', `$&${auth("frontend")}, `)
    .replace("readUrl });", `readUrl, headers: { ${auth("frontend")} } });`);
  const program = `import { ChatClient } from "@tanstack/ai-client";
import { connectTo } from "./chat.ts";
import "./server.ts";
const client = new ChatClient({ connection: await connectTo("tea"), threadId: "tea" });
client.subscribe();
const { fetch } = globalThis;
globalThis.fetch = (url, init) =>
  init?.method === "POST" ? Promise.resolve(new Response("No", { status: 429 })) : fetch(url, init);
await client.sendMessage("What is an ursula?");
console.log(client.getError() !== undefined);
globalThis.fetch = fetch;
await client.reload();
const shown = () => client.getMessages().map(({ parts }) => parts[0]?.content).join(" ");
while (!shown().includes("bear")) await new Promise((resolve) => setTimeout(resolve, 20));
console.log(shown());
Deno.exit();`;
  const start = startWith({
    backend: { streams: { "chats/*": ["create", "append"] } },
    frontend: { streams: { "chats/*": ["create", "read"] } },
  });
  const prints = block("text", "true\nWhat is an ursula? A small bear.");
  await runExamples(start + recipe + block("ts run", program) + prints, page);
});
