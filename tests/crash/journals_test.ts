/**
 * A server that adds journals to the data of earlier releases, and is killed and rolled back at each
 * step of that. Without the history of this repository, those tests are skipped.
 */

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { metricsOf } from "../cluster/operator.ts";
import { send } from "../cluster/send.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { hasRelease, PREVIOUS, RELEASES, withRelease } from "../releases.ts";
import { type ServerOptions, type ServerProcess, startServer } from "../server.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const GROUPS = 4, STREAMS = 12;
const headers = { "content-type": "text/plain" };
/** What each stream must contain, by its path. */
type Texts = Map<string, string>;

function commandOf(folder: string, preload?: string): string[] {
  const flags = preload === undefined ? [] : ["--preload", `${folder}/${preload}`];
  return [Deno.execPath(), "run", "-A", "--unstable-net", ...flags, `${folder}/mod.ts`];
}

/** Five cores want two journals. A small node runs in the main thread, which has the preload. */
function start(dataDir: string, cores: number, options: ServerOptions = {}) {
  const args = ["--core-count", `${cores}`, "--raft-group-count", `${GROUPS}`];
  const env = { URSULA_MAX_MEMORY: "768MiB", ...options.env };
  return startServer({ ...options, dataDir, env, args: [...args, ...options.args ?? []] });
}

async function write({ url }: ServerProcess, texts: Texts, bucket: string, text: string) {
  for (let n = 0; n < STREAMS; n++) {
    const path = `/v1/stream/${bucket}/${n}`, before = texts.get(path);
    const answer = await send(url + path, before ? "POST" : "PUT", { headers, body: text });
    assertStatus(answer, before ? 204 : 201);
    texts.set(path, (before ?? "") + text);
  }
}

async function verify({ url }: ServerProcess, texts: Texts, what: string): Promise<void> {
  for (const [path, text] of texts) assert.equal((await send(url + path, "GET")).text, text, what);
}

async function identityIn(dataDir: string): Promise<{ format: number; journalCount: number }> {
  return JSON.parse(await Deno.readTextFile(`${dataDir}/identity.json`));
}

/** Leaves the data of a killed server with parked streams, RaftSnapshots and a log after them. */
async function fill(dataDir: string, release: string): Promise<Texts> {
  const command = commandOf(release, "tests/fixtures/quick_parking.ts"), texts: Texts = new Map();
  await using old = await start(dataDir, 1, {
    command,
    args: ["--cold-flush-min-hot-bytes", "1B"],
  });
  await write(old, texts, "idle", "parked");
  await eventually(
    async () => {
      const { raft_groups } = await metricsOf(old);
      return raft_groups.reduce((sum, { parked_streams = 0 }) => sum + parked_streams, 0) >=
        STREAMS;
    },
    "the streams are parked",
    60_000,
  );
  await write(old, texts, "busy", "in a RaftSnapshot;");
  for (let group = 0; group < GROUPS; group++) {
    assertStatus(await send(`${old.adminUrl}/__ursula/raft/${group}/snapshot`, "POST"), 200);
  }
  await write(old, texts, "busy", "in the log;");
  return texts;
}

/** Returns the steps to kill at. Outside the long run, one before, in and after the commit. */
function stepsIn(log: string): number[] {
  const steps = log.slice(0, log.indexOf("now has 2")).match(/^step \d+: .*$/gm) ?? [];
  const chosen = isLong ? steps : [
    steps.find((step) => step.endsWith("rename identity.json")),
    steps.findLast((step) => step.includes("rename snapshots/")),
    steps.at(-1),
  ];
  return chosen.map((step) => Number(/\d+/.exec(step ?? assert.fail(log))));
}

Deno.test({
  name: "a server that is killed while it adds journals loses nothing, also with a rollback",
  ignore: !await hasRelease(PREVIOUS.commit),
  fn: () =>
    withRelease(PREVIOUS.commit, async (release) => {
      const original = `${release}/original`, dataDir = `${release}/data`;
      const filled = await fill(original, release);
      const previous = { command: commandOf(release) };
      const command = commandOf(ROOT, "tests/crash/kill_at_step.ts");
      await cp(original, dataDir, { recursive: true });
      let steps: number[];
      {
        await using whole = await start(dataDir, 5, { command });
        await verify(whole, filled, "without a kill");
        steps = stepsIn(await whole.stderr());
      }
      const seen = new Set<string>();
      for (const step of steps) {
        const texts = new Map(filled), what = `killed at step ${step}`;
        await Deno.remove(dataDir, { recursive: true });
        await cp(original, dataDir, { recursive: true });
        const env = { KILL_AT_STEP: `${step}` };
        await assert.rejects(start(dataDir, 5, { command, env }), /exit code 137/, what);
        const { format, journalCount } = await identityIn(dataDir);
        seen.add(`${format}/${journalCount}`);
        if (format === 3) await assert.rejects(start(dataDir, 1, previous), /has data format 3/);
        else {
          await using old = await start(dataDir, 1, previous);
          await write(old, texts, "busy", "after the rollback;");
          await verify(old, texts, what);
        }
        {
          await using current = await start(dataDir, 5);
          await verify(current, texts, what);
          assert.equal((await identityIn(dataDir)).journalCount, 2);
        }
        if (!isLong && format !== 3) continue;
        await using old = await start(dataDir, 1, previous);
        await verify(old, texts, `${what}, and rolled back after the change`);
      }
      assert.deepEqual([...seen], ["1/1", "3/2", "1/2"]);
    }),
});

Deno.test("a server whose memory is full adds journals", async () => {
  const argsOf = (cores: number) => [
    ...["--core-count", `${cores}`, "--raft-group-count", `${GROUPS}`, "--max-memory", "12MiB"],
    ...["--fsync", "never", "--cold-backend", "none"],
  ];
  await using server = await startServer({ args: argsOf(1) });
  const texts: Texts = new Map();
  let count = 0, isFull = false;
  await Promise.all(Array.from({ length: 16 }, async () => {
    while (!isFull) {
      const body = `${count++}`, path = `/v1/stream/full/${body.padStart(100, "0")}`;
      const response = await fetch(server.url + path, { method: "PUT", headers, body });
      await response.body?.cancel();
      if (response.status !== 503) assert.equal(response.status, 201);
      isFull ||= response.status === 503;
      if (response.ok && Number(body) % 50 === 0) texts.set(path, body);
    }
  }));
  await server.kill();
  await server.restart(argsOf(5));
  assert.equal((await identityIn(server.dataDir)).journalCount, 2);
  await verify(server, texts, "a stream of the full node");
});

for (const { commit } of RELEASES) {
  Deno.test({
    name: `a server adds journals to the data of ${commit}`,
    ignore: !(isLong && await hasRelease(commit)),
    fn: () =>
      withRelease(commit, async (release) => {
        const dataDir = `${release}/data`, texts: Texts = new Map();
        {
          await using old = await start(dataDir, 1, { command: commandOf(release) });
          assert.ok((await send(`${old.url}/old`, "PUT")).status < 500);
          await write(old, texts, "old", "before;");
        }
        await using current = await start(dataDir, 16);
        assert.equal((await identityIn(dataDir)).journalCount, GROUPS);
        await write(current, texts, "old", "after;");
        await verify(current, texts, commit);
      }),
  });
}
