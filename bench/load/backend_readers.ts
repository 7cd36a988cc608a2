/**
 * A live reader on a bare socket for each stream of `backend.ts`. It is a process of its own, so that
 * its CPU time isn't the writer's. Gets the names, and after each round how many
 * tokens to wait for.
 *
 * @module
 */

import { once } from "node:events";
import { connect } from "node:net";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { type BackendPlan, planOf } from "./plan.ts";
import { Latencies } from "./stamp.ts";
import { wallMicros } from "./writers.ts";

const PATIENCE_MS = 30_000;

const { port, client } = planOf<BackendPlan>();
const latencies = new Latencies(1 << 20);
let count = 0;

function note(text: string): void {
  const now = wallMicros();
  for (const [, written] of text.matchAll(/"t":([1-9]\d*)\}/g)) {
    latencies.add(now - Number(written));
    count++;
  }
}

function read(name: string): void {
  const socket = connect(port, "127.0.0.1").setNoDelay().setEncoding("latin1");
  const askRedis = (id: string) => socket.write(`XREAD BLOCK 0 STREAMS ${name} ${id}\r\n`);
  if (client === "redis") askRedis("0");
  else socket.write(`GET /v1/stream/${name}?offset=-1&live=sse HTTP/1.1\r\nHost: bench\r\n\r\n`);
  let text = "";
  socket.on("data", (piece) => {
    text += piece;
    if (!text.endsWith(client === "redis" ? "}\r\n" : "\n")) return;
    note(text);
    if (client === "redis") askRedis(text.match(/^\d+-\d+/gm)?.at(-1) ?? "0");
    text = "";
  });
}

process.on("disconnect", () => process.exit(0));
const [names] = await once(process, "message");
for (const name of names) read(name);
process.send?.("reading");
for (;;) {
  const [expected] = await once(process, "message");
  for (const endMs = Date.now() + PATIENCE_MS; count < expected && Date.now() < endMs;) {
    await setTimeout(5);
  }
  process.send?.({ missing: expected - count, p50Ms: latencies.percentileMs(0.5) });
  latencies.clear();
  count = 0;
}
