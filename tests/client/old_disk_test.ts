/** A server whose disk was put back to an earlier state, while clients know newer data. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { Link } from "../cluster/link.ts";
import { eventually } from "../eventually.ts";
import { isLong } from "../long.ts";
import { SMALL, startServer } from "../server.ts";

/** How many wakes of workers are lost. The server sends another one every second. */
const LOST = isLong ? 60 : 30;
const SOON_MS = 15_000;

Deno.test("readers and workers notice that the server's disk was put back", async () => {
  await using server = await startServer({
    args: ["--core-count", "1"],
    env: SMALL,
  });
  await using link = Link.open(() => server.address);
  const ursula = new Ursula(`http://${link.address.hostname}:${link.address.port}`);
  const jobs = ursula.stream<string>("old/jobs");
  await jobs.create();
  const subscription = ursula.subscription("old");
  await subscription.create({ pattern: "old/*", wakeStream: "wakes/old", leaseMs: 1_000 });
  const done = new Set<string>();
  const stop = new AbortController();
  const work = subscription.work<string>(({ messages }) => {
    for (const job of messages) done.add(job);
  }, { signal: stop.signal });
  const finish = async (job: string) => {
    await jobs.append(job);
    await Promise.race([eventually(() => done.has(job), `somebody does ${job}`, SOON_MS, 5), work]);
  };

  await finish("before");
  await server.stop();
  const copy = `${server.dataDir}.copy`;
  await new Deno.Command("cp", { args: ["-r", server.dataDir, copy] }).output();
  await server.restart();
  for (let lost = 0; lost < LOST; lost++) await finish(`lost ${lost}`);
  const reader = jobs.open({ from: "now" }).batches();
  // After its first batch, it knows the end of the stream.
  await reader.next();
  const next = reader.next();
  next.catch(() => {});
  const saved = (await jobs.info())?.offset;
  await server.kill();
  await Deno.remove(server.dataDir, { recursive: true });
  await Deno.rename(copy, server.dataDir);
  await server.restart();
  await assert.rejects(next, { code: "offset_beyond_tail" });
  await assert.rejects(Array.fromAsync(jobs.open({ from: saved })), { code: "offset_beyond_tail" });
  await assert.rejects(jobs.append("again"), { code: "stream_truncated", maybeApplied: false });
  await finish("after");
  stop.abort();
  await work;
});
