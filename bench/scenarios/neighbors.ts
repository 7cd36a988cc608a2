/** The heavy activities of `greedy`. Each has its own buckets. @module */

import { randomBytes } from "node:crypto";
import { Ursula } from "../../client/mod.ts";
import { inParallel } from "../../client/parallel.ts";
import { pause } from "../../ctl/time.ts";
import { answers } from "../load/answers.ts";
import { writeAll } from "../load/multi_writes.ts";
import type { NeighborPlan } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { admin, backUp } from "../peers/admin.ts";
import { LOAD_CORE } from "../peers/cores.ts";
import type { OurNodes } from "../peers/our_nodes.ts";

/** The server under test. */
export interface Site {
  readonly origin: string;
  readonly port: number;
  readonly adminPort: number;
  /** The duration of an activity that doesn't end by itself. */
  readonly seconds: number;
  /** An empty folder. */
  readonly folder: string;
  /** Set for an activity with `isCluster`. The other fields are about its first node. */
  readonly cluster?: OurNodes;
}

/** Work that competes with the bystander. */
export interface Activity {
  readonly flags?: readonly string[];
  readonly isCluster?: true;
  /** Whether it ends by itself. If not, it runs for `seconds`; the first two aren't measured. */
  readonly isFinite?: true;
  /** Runs before the measurement. */
  prepare?(site: Site): Promise<unknown>;
  /** May resolve with its own requests per second. */
  run(site: Site): Promise<unknown>;
}

const MIB = 1024 * 1024;
const MANY = 100_000;
const HISTORIES = 48;
const PATCHES = "patches/1";
const POLL_MS = 200;
/** The activity has a lower priority than the bystander, whose core it shares. */
const NICENESS = 19;
const TEXT = { "content-type": "text/plain" };
const CTL = new URL("../../ctl/mod.ts", import.meta.url).pathname;

/** By their names in the results. */
export const ACTIVITIES: Readonly<Record<string, Activity>> = {
  "nothing": { run: ({ seconds }) => pause(seconds * 1_000) },
  "2,000 connections append 256 B": appends(2_000, 256),
  "64 connections append 1 MiB": appends(64, MIB),
  "500 connections read 1 MiB": reads(500, "identity"),
  "64 connections read 1 MiB with gzip": reads(64, "gzip"),
  "64 connections read 1 MiB from S3": {
    ...reads(64, "identity"),
    flags: ["--cold-cache-bytes", "8MiB"],
    async prepare(site) {
      await writeHistories(site, HISTORIES);
      for (let n = 0; n < HISTORIES; n++) {
        await admin(site.adminPort, `flush-cold/history/s${n}`, "POST");
      }
    },
  },
  "16 bootstraps of 500,000 messages": {
    prepare: writePatches,
    run: ({ origin, seconds }) =>
      runBeside("wrk", "-t1", "-c16", `-d${seconds}s`, `${origin}/${PATCHES}/bootstrap`),
  },
  "listing 100,000 streams": { prepare: createMany, run: (site) => runClient(site, "list") },
  "deleting 100,000 streams": {
    isFinite: true,
    prepare: createMany,
    run: ({ origin }) => new Ursula(origin).bucket("many").deleteStreams({ prefix: "" }),
  },
  "a fold of 500,000 messages": {
    isFinite: true,
    prepare: writePatches,
    async run({ origin }) {
      const stream = new Ursula(origin).stream(PATCHES);
      await stream.fold.set("json-merge-patch");
      await stream.state();
    },
  },
  "100,000 open jobs": {
    async prepare(site) {
      await new Ursula(site.origin).subscription("jobs").create({
        pattern: "many/*",
        concurrency: 32,
      });
      await createMany(site);
    },
    run: (site) => runClient(site, "consume"),
  },
  "100,000 scheduled messages": scheduledMessages(),
  "parking 2,000 streams a second": {
    flags: ["--raft-group-count", "8", "--cold-flush-min-hot-bytes", "256KiB"],
    // By the end of this, there are tables to compact.
    async prepare(site) {
      await new Ursula(site.origin).bucket("answers").create();
      await runClient({ ...site, seconds: 10 }, "finish");
    },
    run: (site) => runClient(site, "finish"),
  },
  "a backup of 100,000 streams": {
    isFinite: true,
    prepare: createMany,
    run: ({ adminPort }) => backUp(adminPort),
  },
  "a restore of 100 MB": {
    isFinite: true,
    async prepare(site) {
      await writeHistories(site, 100);
      await ursulactl(site, "backup", "--to", `${site.folder}/backup`);
    },
    run: (site) =>
      ursulactl(
        site,
        "restore",
        "/history",
        "--from",
        `${site.folder}/backup`,
        "--as",
        "/copy",
        "--yes",
      ),
  },
  "a replica that catches up on 100 MB": {
    isFinite: true,
    isCluster: true,
    async prepare(site) {
      await site.cluster?.nodes[2]?.stop();
      await writeHistories(site, 100);
    },
    async run({ cluster }) {
      await cluster?.startNode(2, [LOAD_CORE]);
      await cluster?.until(async () => await cluster.groups(2) !== undefined);
    },
  },
};

function appends(connections: number, bytes: number): Activity {
  return {
    prepare: ({ origin }) =>
      writeAll(
        origin,
        16,
        "",
        (n) => ({ method: "PUT", path: `/v1/stream/greedy/s${n}`, headers: TEXT }),
      ),
    run: (site) => wrk(site, connections, "append.lua", "/v1/stream/greedy/", "16", `${bytes}`),
  };
}

function reads(connections: number, encoding: string): Activity {
  return {
    prepare: (site) => writeHistories(site, HISTORIES),
    run: (site) => wrk(site, connections, "read.lua", "/history/", `${HISTORIES}`, encoding),
  };
}

/** All are due within one second. */
function scheduledMessages(): Activity {
  const streams = 10_000;
  let dueMs = 0;
  return {
    isFinite: true,
    async prepare({ origin }) {
      const beganMs = Date.now();
      await writeAll(
        origin,
        streams,
        "",
        (n) => ({ method: "PUT", path: `/v1/stream/later/s${n}`, headers: TEXT }),
      );
      dueMs = Date.now() + (Date.now() - beganMs) * MANY / streams + 2_000;
      await writeAll(origin, MANY, "x".repeat(100), (n) => ({
        path: `/later/s${n % streams}/later`,
        headers: { ...TEXT, "stream-deliver-at": new Date(dueMs + n % 1_000).toISOString() },
      }));
      if (Date.now() > dueMs) throw new Error("the messages were due before all were sent");
      await pause(dueMs - Date.now());
    },
    async run({ adminPort }) {
      while ((await admin(adminPort, "metrics")).later.delivered < MANY) await pause(POLL_MS);
    },
  };
}

/** Each has a message of 200 bytes. */
function createMany({ origin }: Site): Promise<void> {
  const body = randomBytes(100).toString("hex");
  return writeAll(
    origin,
    MANY,
    body,
    (n) => ({ method: "PUT", path: `/v1/stream/many/s${n}`, headers: TEXT }),
  );
}

/** Writes a stream of 500,000 short JSON merge patches. */
async function writePatches({ origin }: Site): Promise<void> {
  const stream = new Ursula(origin).stream(PATCHES);
  await stream.create();
  for (let at = 0; at < 500; at++) {
    await stream.appendBatch(Array.from({ length: 1_000 }, (_, n) => ({ [`key${n}`]: at })));
  }
}

/** Writes streams with a megabyte of OpenAI's events each. */
async function writeHistories({ origin }: Site, count: number): Promise<void> {
  const ursula = new Ursula(origin), source = answers();
  await inParallel(Array.from({ length: count }, (_, n) => n), 4, async (n) => {
    const stream = ursula.stream<string>(`history/s${n}`, { json: "text" });
    await stream.create();
    for (let bytes = 0; bytes < MIB;) {
      const events = source.next().value;
      bytes += events.join().length;
      await stream.appendBatch(events);
    }
  });
}

function runClient({ port, seconds }: Site, work: NeighborPlan["work"]): Promise<unknown> {
  return runLoad("neighbor.ts", { port, work, seconds } satisfies NeighborPlan, {
    niceness: NICENESS,
  });
}

/** Resolves with the requests per second. */
async function wrk(
  { origin, seconds }: Site,
  connections: number,
  script: string,
  ...args: string[]
): Promise<number> {
  const path = new URL(`../load/${script}`, import.meta.url).pathname;
  const output = await runBeside(
    "wrk",
    "-t1",
    `-c${connections}`,
    `-d${seconds}s`,
    "-s",
    path,
    origin,
    "--",
    ...args,
  );
  return Number(/Requests\/sec: +(\S+)/.exec(output)?.[1]);
}

async function ursulactl({ origin, adminPort, folder }: Site, ...args: string[]): Promise<void> {
  const nodes = [{ id: 1, http_url: origin, admin_url: `http://127.0.0.1:${adminPort}` }];
  await Deno.writeTextFile(`${folder}/nodes.json`, JSON.stringify({ nodes }));
  await runBeside(Deno.execPath(), "run", "-A", CTL, ...args, "--config", `${folder}/nodes.json`);
}

/** Runs a program on the bystander's core. @throws {Error} with its output if it fails */
async function runBeside(...command: string[]): Promise<string> {
  const args = ["-n", `${NICENESS}`, "taskset", "-c", `${LOAD_CORE}`, ...command];
  const { success, stdout, stderr } = await new Deno.Command("nice", { args }).output();
  const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  if (!success) throw new Error(output);
  return output;
}
