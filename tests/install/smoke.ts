/**
 * The smoke test for every form in which Ursula ships.
 *
 * ```sh
 * deno task smoke dist/ursula
 * deno task smoke --data-dir /data docker run --rm --network host -v smoke:/data ursula:0.6.0
 * ```
 *
 * @module
 */

import { Command } from "commander";
import assert from "node:assert/strict";
import { isWindows } from "../../io/runtime.ts";
import { send } from "../http/client.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { EventReader } from "../http/sse.ts";
import { type ServerOptions, type ServerProcess, startServer } from "../server.ts";
import { run } from "./commands.ts";

const PATH = "/smoke/settings";
const headers = { "content-type": "application/json" };
/** Warnings of a server whose disk or first election is slow, because the machine is busy. */
const SLOWNESS = / warn .*(?:disk slow: |have no leader$|leader election fails\.)/;

/** How to start the server. */
export interface SmokeOptions extends Pick<ServerOptions, "command" | "cwd" | "env" | "dataDir"> {
  /** A warning that this command is known to cause. Any other fails the test. */
  readonly warning?: RegExp;
}

/**
 * Starts two shards, appends, reads live, runs a fold, loads the console, restarts and reads again.
 *
 * @param ctl the command for `ursulactl`, which then reads the stream, too
 */
export async function smokeTest(options: SmokeOptions, ctl?: readonly string[]): Promise<void> {
  await using server = await startServer({ ...options, args: ["--core-count", "2"] });
  try {
    const metrics = await send(`${server.url}/__ursula/metrics`, "GET");
    assert.equal(JSON.parse(metrics.text).cores.length, 2);
    await write(server.url);
    await read(server.url);
    await loadPage(server.url);
    await loadConsole(server.adminUrl);
    await stop(server, 1);
    await server.restart();
    await read(server.url);
    // Lines of the server begin with a time, unlike those of npm.
    const problems = (await server.stderr()).match(/^\d\S+ (?:warn|error) .*/gm) ?? [];
    const isExpected = (line: string) => SLOWNESS.test(line) || options.warning?.test(line);
    assert.deepEqual(problems.filter((line) => !isExpected(line)), []);
    if (ctl !== undefined) {
      const cat = [...ctl, "cat", PATH, "--url", server.url];
      assert.equal(await run(options.cwd ?? ".", cat, options.env), '{"a":1}\n{"b":2}\n');
    }
    await stop(server, 2);
  } finally {
    // SIGKILL would only end `npx` or `docker`.
    if (server.alive) await server.stop();
  }
}

async function write(url: string): Promise<void> {
  assertStatus(await send(`${url}/v1/stream${PATH}`, "PUT", { headers, body: '{"a":1}' }), 201);
  await using reader = await EventReader.open(`${url}${PATH}?offset=now&live=sse`);
  await reader.control();
  assertStatus(await send(url + PATH, "POST", { headers, body: '{"b":2}' }), 204);
  assert.deepEqual(JSON.parse(await reader.data()), [{ b: 2 }]);
  const body = '{"builtin":"json-merge-patch"}';
  assertStatus(await send(`${url}${PATH}/fold`, "PUT", { headers, body }), 201);
}

async function read(url: string): Promise<void> {
  assert.equal((await send(url + PATH, "GET")).text, '[{"a":1},{"b":2}]');
  assert.equal((await send(`${url}${PATH}/state`, "GET")).text, '{"a":1,"b":2}');
}

async function loadPage(url: string): Promise<string> {
  const page = await send(`${url}/`, "GET", { headers: { accept: "text/html" } });
  assert.match(page.text, /^<!doctype html>/i);
  return page.text;
}

async function loadConsole(url: string): Promise<void> {
  const html = await loadPage(url);
  const [, script = assert.fail(html)] = /<script[^>]* src="([^"]+)"/.exec(html) ?? [];
  assertStatus(await send(new URL(script, url).href, "GET"), 200);
}

/** Also waits for the log, because `npx` exits while the server still uses its data directory. */
async function stop(server: ServerProcess, times: number): Promise<void> {
  await server.stop();
  // On Windows, the server was killed.
  if (isWindows) return;
  await eventually(
    async () => (await server.stderr()).split(" stopped: all ").length > times,
    "the server has stopped",
  );
}

if (import.meta.main) {
  const line = new Command("deno task smoke").passThroughOptions()
    .argument("<command...>", "starts the server, and passes further flags on to it")
    .option("--data-dir <path>", "an empty data directory (default: a temporary one)")
    .option("--ctl <program>", "also test this ursulactl")
    .parse(Deno.args, { from: "user" });
  const { dataDir, ctl } = line.opts<{ dataDir?: string; ctl?: string }>();
  await smokeTest({ command: line.args, dataDir }, ctl === undefined ? undefined : [ctl]);
  console.log("the smoke test passed");
}
