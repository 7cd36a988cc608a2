/**
 * The smoke test for every form in which Ursula ships.
 *
 * ```sh
 * deno task smoke dist/ursula
 * deno task smoke --data-dir /data docker run --rm --network host -v smoke:/data -v /tmp:/tmp IMAGE
 * ```
 *
 * A container needs the temporary directory, which has the certificate.
 *
 * @module
 */

import { Command } from "commander";
import assert from "node:assert/strict";
import { isWindows } from "../../io/runtime.ts";
import { makeTlsFiles } from "../fixtures/certificates.ts";
import { type Answer, type RequestParts, send } from "../http/client.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { EventReader } from "../http/sse.ts";
import { type ServerOptions, type ServerProcess, startServer } from "../server.ts";
import { run } from "./commands.ts";

const PATH = "/smoke/settings";
const SHARDS = ["--core-count", "2"];
const headers = { "content-type": "application/json" };
/** Warnings of a server whose disk or first election is slow, because the machine is busy. */
const SLOWNESS = / warn .*(?:disk slow: |have no leader$|leader election fails\.)/;

type Call = (method: string, path: string, parts?: RequestParts) => Promise<Answer>;

/** How to start the server. */
export interface SmokeOptions extends Pick<ServerOptions, "command" | "cwd" | "env" | "dataDir"> {
  /** A warning that this command is known to cause. Any other fails the test. */
  readonly warning?: RegExp;
}

/**
 * Starts two shards with TLS. Over HTTP/2, appends, reads live, runs a fold and loads the console.
 * Then restarts without TLS, and reads again.
 *
 * @param ctl the command for `ursulactl`, which then reads the stream, too
 */
export async function smokeTest(options: SmokeOptions, ctl?: readonly string[]): Promise<void> {
  // The server warns of a certificate that expires soon.
  await using tls = await makeTlsFiles({ hours: [-1, 365 * 24] });
  using client = Deno.createHttpClient({ caCerts: [tls.authority], http1: false });
  await using server = await startServer({ ...options, args: [...SHARDS, ...tls.args] });
  try {
    const call = callerOf(server.url, client);
    assert.equal(JSON.parse((await call("GET", "/__ursula/metrics")).text).cores.length, 2);
    await write(server.url, client);
    await read(call);
    await loadPage(call);
    await loadConsole(callerOf(server.adminUrl, client));
    if (ctl !== undefined) {
      const cat = [...ctl, "cat", PATH, "--url", server.url];
      const env = { ...options.env, ...tls.trust };
      assert.equal(await run(options.cwd ?? ".", cat, env), '{"a":1}\n{"b":2}\n');
    }
    await stop(server, 1);
    await server.restart(SHARDS);
    await read(callerOf(server.url));
    // Lines of the server begin with a time, unlike those of npm.
    const problems = (await server.stderr()).match(/^\d\S+ (?:warn|error) .*/gm) ?? [];
    const isExpected = (line: string) => SLOWNESS.test(line) || options.warning?.test(line);
    assert.deepEqual(problems.filter((line) => !isExpected(line)), []);
    await stop(server, 2);
  } finally {
    // SIGKILL would only end `npx` or `docker`.
    if (server.alive) await server.stop();
  }
}

function callerOf(url: string, client?: Deno.HttpClient): Call {
  return (method, path, parts) =>
    send(new URL(path, url).href, method, parts, (request) => fetch(request, { client }));
}

async function write(url: string, client: Deno.HttpClient): Promise<void> {
  const call = callerOf(url, client);
  assertStatus(await call("PUT", `/v1/stream${PATH}`, { headers, body: '{"a":1}' }), 201);
  await using reader = await EventReader.open(`${url}${PATH}?offset=now&live=sse`, {}, client);
  await reader.control();
  assertStatus(await call("POST", PATH, { headers, body: '{"b":2}' }), 204);
  assert.deepEqual(JSON.parse(await reader.data()), [{ b: 2 }]);
  const body = '{"builtin":"json-merge-patch"}';
  assertStatus(await call("PUT", `${PATH}/fold`, { headers, body }), 201);
}

async function read(call: Call): Promise<void> {
  const all = await call("GET", `${PATH}?offset=-1`);
  assert.equal(all.text, '[{"a":1},{"b":2}]');
  assert.equal((await call("GET", `${PATH}/state`)).text, '{"a":1,"b":2}');
  // Responses without a body take their own way out.
  assertStatus(await call("HEAD", PATH), 200);
  const known = { "if-none-match": all.headers.get("etag") ?? "" };
  assertStatus(await call("GET", `${PATH}?offset=-1`, { headers: known }), 304);
  const preflight = { origin: "http://localhost:3000", "access-control-request-method": "POST" };
  assertStatus(await call("OPTIONS", PATH, { headers: preflight }), 204);
}

async function loadPage(call: Call): Promise<string> {
  const page = await call("GET", "/", { headers: { accept: "text/html" } });
  assert.match(page.text, /^<!doctype html>/i);
  return page.text;
}

async function loadConsole(call: Call): Promise<void> {
  const html = await loadPage(call);
  const [, script = assert.fail(html)] = /<script[^>]* src="([^"]+)"/.exec(html) ?? [];
  assertStatus(await call("GET", script), 200);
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
