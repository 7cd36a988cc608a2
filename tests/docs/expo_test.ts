/** The guide for Expo: its backend runs, and Metro bundles its app. `expo/` pins the packages. */

import assert from "node:assert/strict";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { convert, entriesOf } from "../../deploy/npm/convert.js";
import { readProjectFile } from "../conventions/source.ts";
import { ROOT, run } from "../install/commands.ts";
import { runExamples } from "./examples.ts";
import { installedExpo } from "./expo/install.ts";

const PAGE = "docs/recipes/expo.md";

/** Does what the app does, and then tries another user's chat. */
const ASK = `
\`\`\`ts ask.ts
import { ChatSession, readChat } from "@ursula/adapters/ai";
import { Ursula } from "@ursula/client";
const [token] = Deno.args;
const ursula = new Ursula("http://127.0.0.1:5437", { token });
const options = { ursula, stream: "chats/kim/first", api: "http://127.0.0.1:8000/api/chat" };
const chat = new ChatSession({ ...options, headers: { authorization: "Bearer " + token } });
await new Promise((resolve) => {
  chat.subscribe(() => JSON.stringify(chat.view.messages).includes("1 2 3") && resolve(0));
  chat.sendMessage({ text: "Hi" });
});
const stranger = new ChatSession(options);
await stranger.sendMessage({ text: "Hi" });
console.log(stranger.view.error?.message);
console.log(await readChat(ursula, "chats/sam/first").catch((error) => error.code));
Deno.exit();
\`\`\`
\`\`\`sh
curl -s --retry 9 --retry-connrefused -o /dev/null http://127.0.0.1:5437/readyz
node ask.ts "$TOKEN"
\`\`\`
\`\`\`text
Please log in again.
forbidden
\`\`\`
`;

Deno.test("the backend of the Expo guide only answers the user of its token", async () => {
  const [model] = /^```ts model\.ts\n[^]*?^```\n/m.exec(await readProjectFile("docs/answers.md")) ??
    [];
  assert.equal(await runExamples(model + await readProjectFile(PAGE) + ASK, PAGE), 7);
});

Deno.test("the app of the Expo guide uses AppState, which React Native only loads then", async () => {
  const [, app = ""] = /^```tsx App\.tsx\n([^]*?)^```$/m.exec(await readProjectFile(PAGE)) ?? [];
  assert.match(app, /^import \{.*\bAppState\b.*\} from "react-native";$/m);
  assert.match(app, /^AppState\.addEventListener\(/m);
});

Deno.test("Metro bundles the app of the Expo guide, and Hermes compiles it", async () => {
  const [, app] = /^```tsx App\.tsx\n([^]*?)^```$/m.exec(await readProjectFile(PAGE)) ?? [];
  assert.ok(app, "the guide has App.tsx");
  const installed = await installedExpo();
  // Metro's cache is only valid for one path, so runs share this folder, and take turns.
  using lock = await Deno.open(`${installed}.lock`, { create: true, write: true });
  await lock.lock(true);
  await writeFile(`${installed}/App.tsx`, app);
  await copyLibraries(`${installed}/node_modules/@ursula`);
  await mkdir(`${installed}/tmp`, { recursive: true });
  const env = { CI: "1", EXPO_OFFLINE: "1", EXPO_NO_TELEMETRY: "1", TMPDIR: `${installed}/tmp` };
  const command = ["node", "node_modules/expo/bin/cli", "export", "--platform", "android"];
  // On two cores, Metro would use one thread, which takes minutes beside other tests.
  await run(installed, [...command, "--max-workers", "3"], env);
  const metadata = JSON.parse(await readFile(`${installed}/dist/metadata.json`, "utf8"));
  const bytecode = await readFile(`${installed}/dist/${metadata.fileMetadata.android.bundle}`);
  for (const text of ["Try again", "ursula-unsent:", "stream-next-offset"]) {
    assert.ok(bytecode.includes(text), `the bundle has "${text}"`);
  }
});

/** Writes the JavaScript of the client and the adapters, converted as for their npm packages. */
async function copyLibraries(scope: string): Promise<void> {
  await rm(scope, { recursive: true, force: true });
  for (const folder of ["client", "adapters"]) {
    const config = JSON.parse(await readProjectFile(`${folder}/deno.json`));
    await convert(ROOT + folder, `${scope}/${folder}`, entriesOf(config), "js");
    const exports = JSON.stringify(config.exports).replaceAll('.ts"', '.js"');
    await writeFile(`${scope}/${folder}/package.json`, `{"type":"module","exports":${exports}}`);
  }
}
