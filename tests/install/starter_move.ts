/**
 * Follows the starter's README from its own node to a separate server.
 *
 * @module
 */

import assert from "node:assert/strict";
import { ChatSession, readChat } from "../../adapters/ai.ts";
import { Ursula } from "../../client/mod.ts";
import { freePorts } from "../cluster/ports.ts";
import { run } from "./commands.ts";

const CHAT = "users/kim/chats/kept";

/** Runs the README's commands for operators in a project, with free ports. A chat must survive. */
export async function moveOut(cwd: string): Promise<void> {
  // The app takes three ports in a row.
  const [port = 0, , serverPort = 0] = freePorts(3);
  const readme = (await Deno.readTextFile(`${cwd}/README.md`))
    .replaceAll(":8001", `:${port + 1}`).replaceAll(":4437", `:${serverPort}`);
  const [, backUp = "", serve = "", restore = ""] = Array.from(
    readme.matchAll(/^```console\n([^]*?)^```$/gm),
    ([, block = ""]) => block.replaceAll(/^\$ /gm, ""),
  );
  const url = `http://127.0.0.1:${port}`;
  const env = { PORT: String(port), PATH: `${cwd}/node_modules/.bin:${Deno.env.get("PATH")}` };

  /** Returns when the program has printed that it is ready. */
  async function start(command: string): Promise<AsyncDisposable> {
    // `npx` would exit before the server.
    const args = ["-c", `exec ${command.replace(/^npx /, "")}`];
    const child = new Deno.Command("bash", { args, cwd, env, stdout: "piped" }).spawn();
    for await (const _ of child.stdout) break;
    return child;
  }

  async function logIn() {
    const body = new URLSearchParams({ user: "kim", password: "demo" });
    const login = await fetch(`${url}/api/login`, {
      method: "POST",
      body,
      headers: { origin: url },
    });
    const headers = { cookie: login.headers.get("set-cookie")?.split(";")[0] ?? "" };
    const { ursulaUrls, token } = await (await fetch(`${url}/api/session`, { headers })).json();
    return { headers, ursulaUrls, ursula: new Ursula(ursulaUrls, { token }) };
  }

  {
    await using _app = await start("node main.ts");
    const chat = new ChatSession({ ...await logIn(), stream: CHAT, api: `${url}/api/chat` });
    const leave = chat.subscribe(() => {});
    await chat.sendMessage({ id: "kept", parts: [{ type: "text", text: "A refund, please" }] });
    leave();
    await run(cwd, ["bash", "-ec", backUp], env);
  }

  await using _server = await start(serve);
  await Deno.writeTextFile(`${cwd}/.env`, /`(URSULA_URL=.*?)`/.exec(readme)?.[1] ?? "");
  await using _app = await start("node main.ts");
  const { ursula, ursulaUrls, headers } = await logIn();
  const count = async () => (await readChat(ursula, CHAT)).messages.length;
  assert.deepEqual(ursulaUrls, [`http://127.0.0.1:${serverPort}`]);
  assert.equal(await count(), 2);

  await fetch(`${url}/api/chats/kept`, { method: "DELETE", headers: { ...headers, origin: url } });
  assert.equal(await count(), 0);
  await run(cwd, ["bash", "-ec", `${backUp.split("\n")[0]}\n${restore}`], env);
  assert.equal(await count(), 2);
}
