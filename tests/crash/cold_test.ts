/** SIGKILL while hot data is flushed to objects. No data may be lost. */

import assert from "node:assert/strict";
import { eventually } from "../eventually.ts";
import { isLong } from "../long.ts";
import { SMALL, startServer } from "../server.ts";
import { contentOf } from "../writers/read_back.ts";
import { pause, random, SEED } from "./random.ts";
import { begun, Writer } from "../writers/writer.ts";

const STREAMS = 20;
const KILLS = isLong ? 8 : 2;
const RUN_MS_MIN = 100;
const RUN_MS_MAX = 700;
/** Flushes all the time. */
const FLAGS = [
  "--cold-backend",
  "fs",
  "--cold-flush-interval-ms",
  "10ms",
  "--cold-flush-min-hot-bytes",
  "1B",
  "--cold-flush-max-bytes",
  "16KiB",
  "--raft-group-count",
  "4",
];

Deno.test("no acknowledged append is lost after a SIGKILL during a flush", async () => {
  console.log(`seed ${SEED}`);
  const next = random(SEED);
  await using server = await startServer({ env: SMALL, args: FLAGS });
  const writers = Array.from(
    { length: STREAMS },
    (_, at) => new Writer(server, `/v1/stream/cold-${at % 3}/s${at}`, at % 3 === 0),
  );
  const stop = new AbortController();
  const running = Promise.all(writers.map((writer) => writer.run(stop.signal)));

  const crashing = (async () => {
    await begun(writers);
    // The folder only appears with the first flush.
    const flushed = () => objectsIn(`${server.dataDir}/cold`).catch(() => 0);
    await eventually(async () => await flushed() > KILLS, "the server flushes");
    for (let kill = 0; kill < KILLS; kill++) {
      await pause(RUN_MS_MIN + next() * (RUN_MS_MAX - RUN_MS_MIN));
      const acknowledged = new Map(writers.map((writer) => [writer, writer.acknowledged]));
      await server.kill();
      await server.restart();
      for (const writer of writers) {
        const text = await contentOf(server, writer.path, 0);
        writer.assertHas(text, acknowledged.get(writer) ?? 0);
      }
    }
    stop.abort();
  })();

  await Promise.race([Promise.all([crashing, running]), running]);
  await crashing;
  for (const writer of writers) await writer.settle();
  for (const writer of writers) {
    const text = await contentOf(server, writer.path, 0);
    assert.ok(text === writer.content(writer.acknowledged), `${writer.path} in the end`);
  }
  const objects = await objectsIn(`${server.dataDir}/cold`);
  const total = writers.reduce((sum, writer) => sum + writer.acknowledged, 0);
  console.log(`${total} appends acknowledged, ${KILLS} kills, ${objects} objects`);
  assert.ok(objects > KILLS, "too little was flushed to prove anything");
});

/** Returns the number of objects in a directory and its subdirectories. */
async function objectsIn(folder: string): Promise<number> {
  let count = 0;
  for await (const { name, isDirectory } of Deno.readDir(folder)) {
    if (isDirectory) count += await objectsIn(`${folder}/${name}`);
    else if (name.endsWith(".object")) count++;
  }
  return count;
}
