/** Programs follow the streams below a pattern while these change, and nodes and connections fail. */

import { Ursula } from "../../client/mod.ts";
import { failure } from "../client/answers.ts";
import { breakOff, change, type Deed, Follower, type Written } from "../client/broken.ts";
import { pause, random, SEED } from "../crash/random.ts";
import { eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import { simTest } from "./simulation.ts";

/** With `URSULA_CRASH_SEED`, the first round has this seed. */
const ROUNDS = Number(Deno.env.get("ROUNDS")) || (isLong ? 40 : 1);
const ROUND_MS_MAX = 300_000;
const STREAMS = 8;
const DEEDS = 60;
const FOLLOWERS = 3;
/** A node needs time to start on a busy machine. */
const LATE_MS = 120_000;
const AWAY_MS_MAX = 3_000;
const PACE_MS_MAX = 60;

const KINDS: readonly Deed[] = [
  ...["append", "append", "append", "append", "append", "long", "long", "replace"] as const,
  ...["snapshot", "trim", "close", "delete", "expire"] as const,
];

/** Ends or stops nodes, or the connections between them, until the signal is aborted. */
async function disturb(cluster: Cluster, next: () => number, signal: AbortSignal): Promise<void> {
  const below = (max: number) => Math.floor(next() * max);
  while (!signal.aborted) {
    const node = cluster.node(1 + below(3));
    const awayMs = below(AWAY_MS_MAX);
    const kind = below(5);
    if (kind === 0) {
      await node.kill();
      await pause(awayMs);
      await node.start();
    } else if (kind === 1) {
      await node.stop();
      await node.start();
    } else if (kind === 2) {
      node.pause();
      await pause(awayMs);
      node.continue();
    } else {
      const other = cluster.node(1 + node.id % 3);
      if (kind === 3) cluster.isolate(node.id);
      else cluster.cut(node.id, other.id, { oneWay: next() < 0.5 });
      await pause(awayMs);
      cluster.heal();
    }
    await pause(below(AWAY_MS_MAX));
  }
}

/** Changes only this stream. Otherwise, a node that was paused could change the next one. */
const fetchSafely: typeof fetch = async (input, init) => {
  if (!/^(POST|PATCH)$/.test(init?.method ?? "")) return await fetch(input, init);
  const found = await fetch(input, { method: "HEAD", signal: init?.signal ?? null });
  // Without an incarnation, the request must not be sent at all.
  if (found.status === 404) return failure(404, "stream_not_found");
  if (!found.ok) return failure(503, "unavailable");
  return await fetch(`${input}?incarnation=${found.headers.get("stream-incarnation")}`, init);
};

/** Changes streams at random while programs follow them. */
async function round(cluster: Cluster, seed: number): Promise<void> {
  const next = random(seed);
  const below = (max: number) => Math.floor(next() * max);
  const urls = cluster.nodes.map(({ url }) => url);
  const bucket = `follow${seed}`;
  const writer = new Ursula(urls, { fetch: fetchSafely, retryMs: LATE_MS });
  const names = Array.from({ length: STREAMS }, (_, at) => `${bucket}/${at}`);
  const written = new Map<string, Written>(
    names.map((name) => [name, { life: 0, count: 0, closed: false, isGone: true }]),
  );
  await writer.bucket(bucket).create();
  const followers = Array.from({ length: FOLLOWERS }, (_, at) => {
    // Each one begins with another node, and its connections break after so many bytes.
    const cuts = Array.from({ length: 6 }, () => 1 + below(20_000));
    const fetchBroken: typeof fetch = async (input, init) => {
      const response = await fetch(input, init);
      const isLive = new URL(`${input}`).pathname === "/__ursula/live";
      return isLive ? breakOff(response, cuts.pop() ?? Infinity) : response;
    };
    const own = [...urls.slice(at), ...urls.slice(0, at)];
    return new Follower(new Ursula(own, { fetch: fetchBroken }), bucket, written);
  });
  const failed = Promise.all(followers.map(({ done }) => done));
  failed.catch(() => {});
  const calm = new AbortController();
  const disturbing = disturb(cluster, random(seed + 1), calm.signal);
  disturbing.catch(() => {});
  for (let n = 0; n < DEEDS; n++) {
    const name = names[below(STREAMS)] ?? "";
    const now = written.get(name) as Written;
    // A new object doesn't take the stream for the one before it.
    const stream = writer.stream(name);
    await Promise.race([change(stream, now, KINDS[below(KINDS.length)] ?? "append"), failed]);
    await pause(below(PACE_MS_MAX));
  }
  calm.abort();
  await disturbing;
  const lacks = () =>
    followers.flatMap((follower, at) =>
      [...written].filter(([name, now]) => !follower.has(name, now))
        .map(([name, now]) => ({ follower: at, name, now, seen: follower.seen.get(name) }))
    );
  // The race passes on an error of a follower.
  const isDone = () => Promise.race([failed, lacks().length === 0]);
  await eventually(isDone, () => `the followers get ${JSON.stringify(lacks())}`, LATE_MS);
  for (const follower of followers) await follower.stop();
}

simTest(
  "follow() returns each message once and in order while nodes and connections fail",
  () =>
    withCluster({ links: true, groups: 4 }, async (cluster) => {
      for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
        try {
          await round(cluster, seed);
        } catch (reason) {
          throw new Error(`seed ${seed}`, { cause: reason });
        }
      }
    }, ROUNDS * ROUND_MS_MAX),
);
