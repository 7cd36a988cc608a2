/** Runs the code of `docs/documents.md` on streams that have a past. */

import assert from "node:assert/strict";
import { readProjectFile } from "../conventions/source.ts";
import { runExamples } from "./examples.ts";
import { blocksOf } from "./page.ts";

const PAGE = "docs/documents.md";
const blocks = blocksOf(await readProjectFile(PAGE));
const codeWith = (text: string): string =>
  blocks.find(({ code }) => code.includes(text))?.code ?? assert.fail(`no block has ${text}`);

/** Runs a program next to the page's `account.ts`, and compares its output. */
async function check(program: string, prints: string): Promise<void> {
  const page = [["ts account.ts", codeWith("function load")], ["ts run", program], ["text", prints]]
    .map(([info, text]) => `\`\`\`${info}\n${text}\n\`\`\`\n`);
  assert.equal(await runExamples(page.join(""), PAGE), 2);
}

Deno.test("load() uses a checkpoint of its version, and refuses an incomplete history", () =>
  check(
    `
import { load, ursula } from "./account.ts";
const account = ursula.stream("bank/kim");
const show = () => load(account).then(({ state }) => state.balance, (error) => error.code)
  .then(console.log);
await account.create();
await show();
const { offset } = await account.append(50);
await account.append(2);
for (const version of [1, 0]) {
  await account.saveCheckpoint({ version, balance: 700 }, offset);
  await show();
}
await account.publishSnapshot({ version: 0, balance: 50 }, offset);
await show();

await account.delete();
await account.create({ maxBytes: 1 });
await account.appendBatch([50, 2]);
while ((await account.last(9)).messages.length > 1) await new Promise((go) => setTimeout(go, 50));
await show();`,
    "0\n702\n52\nsnapshot_rejected\nmessages_skipped",
  ));

Deno.test("the guide restores yesterday, and deletes only what is older than a month", () => {
  const past = `
const kim = ursula.stream("bank/kim"), times = [];
const pause = () => new Promise((go) => setTimeout(go, 50));
await kim.create();
for (const amount of [100, 20, 3]) {
  await pause();
  times.push(new Date().toISOString());
  await pause();
  await kim.append(amount);
}
`;
  const recipe = codeWith("asOf(").replace('"30d"', "times[1]").replace('"1d"', "times[2]");
  const after = `
for await (const amount of kim.open({ live: false, onSnapshot: ({ balance }) => console.log(balance) })) {
  console.log(amount);
}`;
  return check(past + recipe + after, "120\n100\n20\n3\n-3");
});

Deno.test("a Loro document loads from the guide's checkpoint and later updates", () => {
  const again = `
doc.getText("title").insert(6, " of Monday");
doc.commit();
await updates.close();
const other = new LoroDoc();
const reader = updates.open({ from: "checkpoint", onSnapshot: (state) => other.import(state) });
for await (const text of reader) {
  console.log(other.getText("title").toString());
  other.import(Uint8Array.fromBase64(text));
}
console.log(other.getText("title").toString());`;
  return check(codeWith("LoroDoc") + again, "Agenda\nAgenda\nAgenda of Monday");
});

Deno.test("the Loro recipe saves no checkpoint while an update waits for an earlier one", () => {
  // Each batch has one update. The second author's update depends on one that comes last.
  const late = `
const first = new LoroDoc(), second = new LoroDoc(), third = new LoroDoc(), sent = [];
function write(author, word) {
  const from = author.oplogVersion();
  author.getText("title").push(word);
  author.commit();
  sent.push(author.export({ mode: "update", from }).toBase64());
}
for (const word of ["one ", "two "]) write(first, word);
second.import(first.export({ mode: "update" }));
write(second, "three ");
write(third, "other ");
for (const at of [2, 0, 3]) await updates.append(sent[at]);
const doc =`;
  const catchUp = "if (batch.messages.includes(sent[3])) await updates.append(sent[1]);";
  const recipe = codeWith("LoroDoc").replace("const doc =", late)
    .replace('from: "checkpoint"', "$&, maxBytes: 1")
    .replace("  if (batch.skipped", `  ${catchUp}\n$&`);
  const load = `
await updates.append(sent[1]);
await updates.close();
const other = new LoroDoc();
const reader = updates.open({ from: "checkpoint", onSnapshot: (state) => other.import(state) });
for await (const text of reader) other.import(Uint8Array.fromBase64(text));
console.log(other.getText("title").toString().match(/one|two|three|other|Agenda/g).sort().join());`;
  return check(recipe + load, "…\nAgenda,one,other,three,two");
});

Deno.test("the guide's projection begins with an account's snapshot", () =>
  check(codeWith("projection").replace("saveCheckpoint", "publishSnapshot"), "9 9"));
