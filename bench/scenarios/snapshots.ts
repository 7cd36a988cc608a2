/** Publishing snapshots on three idle nodes, and the bootstraps that follow. @module */

import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { Window } from "../load/window.ts";
import type { RunningNodes } from "../peers/nodes.ts";
import { ourNodes } from "../peers/our_nodes.ts";
import { RUNTIMES } from "../peers/ours.ts";
import { BUCKET, GROUPS, ursulaNodes } from "../peers/ursula_nodes.ts";
import { type Figures, interleave, medians, OTHERS, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

export const MEGABYTES = [0.1, 1, 10];
/** The streams of each size that warm a cluster up, and those whose median counts. */
const WARM_STREAMS = 2;
const STREAMS = 5;
/** Lets the nodes finish storing the previous snapshot, so that they are idle. */
const SETTLE_MS = 400;
/** What follows each snapshot. */
const MESSAGES = JSON.stringify(
  Array.from({ length: 10_000 }, (_, n) => ({ n, text: "a small edit" })),
);

export const snapshots: Scenario = {
  name: "snapshots",
  about: "publish 0.1 to 10 MB on three idle nodes, then bootstrap with 10,000 later messages",
  run(settings) {
    const ours = RUNTIMES.map((runtime) => ourNodes(runtime, { runtime, groups: GROUPS }));
    const subjects = [...ours, ursulaNodes].map((peer): Subject<RunningNodes> => ({
      name: peer.name,
      peer,
      measure,
    }));
    return interleave(subjects, settings);
  },
};

async function measure(cluster: RunningNodes): Promise<Figures> {
  const bucket = `http://127.0.0.1:${cluster.port}/${BUCKET}`;
  // Only streams in buckets have snapshots. Ursula in Rust is started with this one.
  if (cluster.prefix !== `/${BUCKET}/`) await send("PUT", bucket);
  const window = new Window(cluster.nodes.map(({ pid }) => pid));
  const passes: Figures[] = [];
  for (let pass = 0; pass < WARM_STREAMS + STREAMS; pass++) {
    const figures: Figures = {};
    for (const [at, megabytes] of MEGABYTES.entries()) {
      // Ursula in Rust redirects to the leader, which then gets all requests.
      const { url } = await send("PUT", `${bucket}/s${pass}-${at}`);
      const { publishMs, bootstrapMs } = await publishAndBootstrap(url, megabytes * 1e6);
      figures[`${megabytes} MB: publish ms`] = publishMs;
      figures[`${megabytes} MB: bootstrap ms`] = bootstrapMs;
    }
    passes.push(figures);
  }
  return { ...medians(passes.slice(WARM_STREAMS)), [OTHERS]: window.end().othersShare };
}

async function publishAndBootstrap(url: string, bytes: number) {
  const { offset } = await send("POST", url, "{}");
  // Random bytes, because only this server would compress others.
  const state = new Uint8Array(randomBytes(bytes));
  await setTimeout(SETTLE_MS);
  const published = await send("PUT", `${url}/snapshot/${offset}`, state);
  await send("POST", url, MESSAGES);
  const bootstrap = await send("GET", `${url}/bootstrap`);
  if (bootstrap.bytes < bytes + MESSAGES.length) {
    throw new Error(`the bootstrap of ${url} has only ${bootstrap.bytes} bytes`);
  }
  return { publishMs: published.ms, bootstrapMs: bootstrap.ms };
}

/** Times a request until its response has ended. Text is sent as JSON. */
async function send(method: string, url: string, body?: string | Uint8Array<ArrayBuffer>) {
  const type = body instanceof Uint8Array ? "application/octet-stream" : "application/json";
  const headers = { "content-type": type, "accept-encoding": "identity" };
  const beganMs = performance.now();
  const response = await fetch(url, { method, headers, body });
  const { byteLength: bytes } = await response.arrayBuffer();
  const ms = performance.now() - beganMs;
  if (!response.ok) throw new Error(`${method} ${url} was answered ${response.status}`);
  return { ms, bytes, url: response.url, offset: response.headers.get("stream-next-offset") };
}
