/**
 * Runs `docs/examples/kv` as three processes, and kills them.
 *
 * @module
 */

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { freePorts } from "../cluster/ports.ts";
import { eventually } from "../http/expect.ts";
import { ROOT } from "./commands.ts";

const WAIT_MS_MAX = 60_000;
/** A few of these make a snapshot. */
const PADDING = "ä".repeat(2000);

/** Repeats `attempt` until it returns without an error. */
async function succeeds<T>(attempt: () => Promise<T>): Promise<T> {
  let last: unknown;
  const tryOnce = () => attempt().then((value) => ({ value }), (error) => void (last = error));
  return (await eventually(tryOnce, () => `success after ${last}`, WAIT_MS_MAX, 50)).value;
}

async function ask(url: string, status: number, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, { ...init, signal: AbortSignal.timeout(10_000) });
  const body = await response.text();
  assert.equal(response.status, status, `${url}: ${body}`);
  return body;
}

/**
 * Checks that the example keeps every acknowledged write.
 *
 * @param project a folder in which `@ursula/server` is installed
 * @param runtime the command that runs a TypeScript file
 */
export async function testKeyValueStore(
  project: string,
  [program = "", ...flags]: readonly string[],
  env: Record<string, string>,
): Promise<void> {
  const cwd = await Deno.makeTempDir({ dir: project, prefix: "kv-" });
  await cp(`${ROOT}docs/examples/kv`, cwd, { recursive: true });
  const urls = freePorts(3).map((port) => `http://127.0.0.1:${port}`);
  const folderOf = (url: string) => `${cwd}/${new URL(url).port}`;
  const logOf = (url: string) => `${folderOf(url)}/raft.log`;
  const running = new Map<string, Deno.ChildProcess>();
  const acknowledged: string[] = [];

  const start = (url: string) => {
    const args = [...flags, "main.ts", folderOf(url), url, ...urls.filter((one) => one !== url)];
    running.set(url, new Deno.Command(program, { args, cwd, env, stdout: "null" }).spawn());
  };
  const kill = async (url: string) => {
    const child = running.get(url);
    running.delete(url);
    try {
      child?.kill("SIGKILL");
    } catch {
      // It has ended by itself, and its output says why.
    }
    await child?.status;
  };
  const killAll = () => Promise.all(urls.map(kill));
  const put = async (url: string, key: string) => {
    await ask(`${url}/keys/${key}`, 204, { method: "PUT", body: key + PADDING });
    acknowledged.push(key);
  };
  const keys = (prefix: string, length: number) => Array.from({ length }, (_, i) => prefix + i);
  const write = async (url: string, prefix: string, count: number) => {
    for (const key of keys(prefix, count)) await succeeds(() => put(url, key));
  };
  const check = (url: string) =>
    Promise.all(acknowledged.map(async (key) => {
      assert.equal(await succeeds(() => ask(`${url}/keys/${key}`, 200)), key + PADDING);
    }));
  const findLeader = (url: string) =>
    succeeds(async () => {
      const leader = await ask(`${url}/leader`, 200);
      assert.ok(running.has(leader));
      return leader;
    });

  try {
    urls.forEach(start);
    const [first = ""] = urls;
    await write(first, "early", 5);

    const leader = await findLeader(first);
    const survivor = urls.find((url) => url !== leader) ?? "";
    await kill(leader);
    await write(survivor, "missed", 40);

    await Deno.writeTextFile(logOf(leader), '123 {"version":1,"te', { append: true });
    start(leader);
    await check(leader);
    // The others have compacted the entries that it has missed, so it has got a snapshot.
    const [snapshot = ""] = (await Deno.readTextFile(logOf(leader))).split("\n");
    assert.match(snapshot, /"state":.*missed39/);

    const current = await findLeader(survivor);
    const burst = keys("burst", 20).map((key) => put(current, key));
    await Promise.any(burst).catch(() => {});
    await killAll();
    await Promise.allSettled(burst);
    urls.forEach(start);
    for (const url of urls) await check(url);

    await succeeds(() => ask(`${first}/keys/early0`, 204, { method: "DELETE" }));
    await succeeds(() => ask(`${survivor}/keys/early0`, 404));
  } finally {
    await killAll();
    await Deno.remove(cwd, { recursive: true });
  }
}
