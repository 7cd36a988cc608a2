/** SIGKILL at random times. Acknowledged data and everything that readers got must still exist. */

import assert from "node:assert/strict";
import { eventually } from "../eventually.ts";
import { isLong } from "../long.ts";
import { SMALL, startServer } from "../server.ts";
import { contentOf } from "../writers/read_back.ts";
import { pause, random, SEED } from "./random.ts";
import { LiveReader } from "../writers/live_reader.ts";
import { begun, Writer } from "../writers/writer.ts";

const STREAMS = 40;
const KILLS = isLong ? 6 : 1;
const RUN_MS_MIN = 150;
const RUN_MS_MAX = 1_200;

Deno.test("after SIGKILL, all acknowledged appends and all data of readers exist once and in order", async () => {
  console.log(`seed ${SEED}`);
  const next = random(SEED);
  await using server = await startServer({ env: SMALL, args: ["--core-count", "2"] });
  const writers = Array.from(
    { length: STREAMS },
    (_, at) => new Writer(server, `/v1/stream/crash-${at % 5}/s${at}`, at % 3 === 0),
  );
  const readers = writers.filter((writer) => !writer.json).map((writer, at) => ({
    writer,
    reader: new LiveReader(writer.model, at % 2 === 0 ? "long-poll" : "sse", () => server),
  }));
  const stop = new AbortController();
  const running = [
    ...writers.map((writer) => writer.run(stop.signal)),
    ...readers.map(({ reader }) => reader.run(stop.signal)),
  ];
  const failed = Promise.all(running);
  let restart = 0;

  const crashing = (async () => {
    await begun(writers);
    for (let kill = 0; kill < KILLS; kill++) {
      await pause(RUN_MS_MIN + next() * (RUN_MS_MAX - RUN_MS_MIN));
      const before = new Map(readers.map(({ writer, reader }) => [writer, reader.offset]));
      const acknowledged = new Map(writers.map((writer) => [writer, writer.acknowledged]));
      await server.kill();
      const began = performance.now();
      // The number of cores can change with every start.
      await server.restart(["--core-count", String(1 + Math.floor(next() * 2))]);
      restart = Math.max(restart, performance.now() - began);
      for (const writer of writers) {
        const text = await contentOf(server, writer.path, 0);
        const seen = before.get(writer) ?? 0;
        assert.ok(text.length >= seen, `${writer.path}: a reader saw what is gone`);
        writer.assertHas(text, acknowledged.get(writer) ?? 0);
      }
    }
    const counts = writers.map(({ acknowledged }) => Math.max(acknowledged, KILLS));
    await eventually(
      () => writers.every(({ acknowledged }, at) => acknowledged > (counts[at] ?? 0)),
      "every writer continues",
    );
    const tails = readers.map(({ writer }) => writer.model.tail);
    await eventually(
      () => readers.every(({ reader }, at) => reader.offset >= (tails[at] ?? 0)),
      "every reader continues",
    );
    stop.abort();
  })();

  await Promise.race([Promise.all([crashing, failed]), failed]);
  await crashing;
  for (const writer of writers) await writer.settle();
  for (const writer of writers) {
    const text = await contentOf(server, writer.path, 0);
    assert.ok(text === writer.content(writer.acknowledged), `${writer.path} in the end`);
  }
  for (const { writer, reader } of readers) {
    assert.ok(reader.offset > 0, `${writer.path} was never read`);
  }
  const total = writers.reduce((sum, writer) => sum + writer.acknowledged, 0);
  const repeated = writers.reduce((sum, writer) => sum + writer.requests.repeated, 0);
  console.log(
    `${total} appends acknowledged, ${repeated} repeated, ${KILLS} kills, ` +
      `slowest restart ${Math.round(restart)} ms`,
  );
  assert.ok(total > STREAMS * KILLS, "too little was written to prove anything");
});

Deno.test("a server that is killed during its start loses nothing", async () => {
  const next = random(SEED + 1);
  await using server = await startServer({ env: SMALL });
  const writers = Array.from(
    { length: 10 },
    (_, at) => new Writer(server, `/v1/stream/boot/s${at}`, false),
  );
  const stop = new AbortController();
  const running = writers.map((writer) => writer.run(stop.signal));
  await begun(writers);
  await pause(500);
  await server.kill();
  stop.abort();
  await Promise.all(running);
  for (let at = 0; at < 4; at++) {
    // Killed after a random time during the start.
    const starting = server.restart().catch(() => {});
    await pause(next() * 400);
    if (server.alive) await server.kill();
    await starting;
    if (server.alive) await server.kill();
  }
  await server.restart();
  for (const writer of writers) await writer.settle();
  for (const writer of writers) {
    const text = await contentOf(server, writer.path, 0);
    assert.ok(text === writer.content(writer.acknowledged), writer.path);
  }
});
