/**
 * Runs the commands of installations, and uses the server that they have installed.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { send } from "../http/client.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { EventReader } from "../http/sse.ts";
import { type ServerOptions, startServer } from "../server.ts";

/** The folder of the checkout, with a slash at the end. */
export const ROOT: string = fileURLToPath(new URL("../../", import.meta.url));
/** Lets requests to other machines fail. */
export const OFFLINE = {
  HTTP_PROXY: "http://127.0.0.1:9",
  HTTPS_PROXY: "http://127.0.0.1:9",
  NO_PROXY: "127.0.0.1,localhost",
};

const TYPE = { "content-type": "text/plain" };
const INSTALL_MS_MAX = 300_000;
/** Warnings of a server whose disk or first election is slow, because the machine is busy. */
const SLOWNESS = / warn .*(?:disk slow: |have no leader$|they elect no leader\.)/gm;

/** Runs a command and returns its output. */
export async function run(cwd: string, command: readonly string[], env = {}): Promise<string> {
  const [program = "", ...args] = command;
  const { success, stdout, stderr } = await new Deno.Command(program, {
    args,
    cwd,
    env: { NO_COLOR: "1", ...env },
    stdin: "null",
    signal: AbortSignal.timeout(INSTALL_MS_MAX),
  }).output();
  const text = new TextDecoder();
  assert.ok(success, `${command.join(" ")}\n${text.decode(stdout)}\n${text.decode(stderr)}`);
  return text.decode(stdout);
}

/** Creates, appends, reads and follows a stream. Everything must still be there after a restart. */
export async function use(
  options: ServerOptions & { readonly cwd: string },
  ctl?: readonly string[],
): Promise<void> {
  await using server = await startServer(options);
  const path = "/v1/stream/installed";
  assertStatus(await send(server.url + path, "PUT", { headers: TYPE }), 201);
  await using reader = await EventReader.open(`${server.url}${path}?offset=-1&live=sse`);
  assertStatus(await send(server.url + path, "POST", { headers: TYPE, body: "kept" }), 204);
  for (let event = await reader.next(); event?.data !== "kept"; event = await reader.next()) {
    assert.ok(event, "the reader gets the append");
  }
  const page = await send(`${server.url}/`, "GET", { headers: { accept: "text/html" } });
  assert.match(page.text, /^<!doctype html>/i);
  // `npx` exits before the server, which still uses its data directory then.
  const stopped = (times: number) =>
    eventually(
      async () => (await server.stderr()).split(" stopped: all ").length > times,
      "the server has stopped",
    );
  await server.stop();
  await stopped(1);
  await server.restart();
  try {
    assert.equal((await send(server.url + path, "GET")).text, "kept");
    // For example, about a missing flag of Deno.
    assert.doesNotMatch((await server.stderr()).replace(SLOWNESS, ""), / (?:warn|error) /);
    if (ctl !== undefined) {
      const cat = [...ctl, "cat", "/_default/installed", "--url", server.url];
      assert.equal((await run(options.cwd, cat, options.env)).trim(), "kept");
    }
  } finally {
    // SIGKILL would only end `npx`.
    await server.stop();
  }
  await stopped(2);
}
