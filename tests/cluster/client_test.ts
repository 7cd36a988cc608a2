/** The TypeScript client while nodes restart and crash. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

const STREAMS = isLong ? 6 : 3;
const PACE_MS = isLong ? 5 : 30;
/** On a busy machine, restarts leave little time for appends. */
const APPENDS_MIN = isLong ? 200 : 110;

simClusterTest(
  "the client's readers get each message once, and its workers at least once, while nodes restart and crash",
  {},
  async ({ nodes }) => {
    const urls = nodes.map(({ url }) => url);
    // Each client starts with another node.
    const clientOf = (index: number) =>
      new Ursula([...urls.slice(index % urls.length), ...urls.slice(0, index % urls.length)]);
    let isRestarting = true;
    const events = new Events();
    const workers = await startWorkers([clientOf(0), clientOf(1)], events);

    const runs = Array.from({ length: STREAMS }, async (_, index) => {
      const name = `rolling/${index}`;
      const writer = clientOf(index).stream<number, number>(name);
      await writer.create();
      const read = readAll(clientOf(index + 1), name);
      let count = 0;
      while (isRestarting || count < APPENDS_MIN) {
        // Append some messages together and some alone.
        const group = Array.from({ length: 1 + count % 3 }, () => writer.append(count++));
        const offsets = await Promise.all(group);
        // Readers that are behind start again from the snapshot.
        if (index % 2 === 1 && count % 50 === 0) {
          await writer.publishSnapshot(count, offsets.at(-1)?.offset ?? "");
        }
        await new Promise((resolve) => setTimeout(resolve, PACE_MS));
      }
      await writer.close();
      assert.equal(await read, count);
      assert.equal(await readAll(clientOf(index + 2), name), count);
      return count;
    });
    // Report the first error.
    for (const run of runs) run.catch(() => {});

    for (const node of nodes) {
      await node.stop();
      await node.start();
    }
    await nodes[0]?.kill();
    await nodes[0]?.start();
    isRestarting = false;
    const counts = await Promise.all(runs);
    for (const [index, count] of counts.entries()) {
      const name = `rolling/${index}`;
      const isThere = () => Promise.resolve(events.of(name) === count);
      await eventually(isThere, `workers get all of ${name}`, 60_000);
    }
    await workers.stop();
  },
);

/** The messages that workers got from streams that count up from 0. */
class Events {
  readonly #seen = new Map<string, Set<number>>();

  add(stream: string, messages: Iterable<number>): void {
    const seen = this.#seen.get(stream) ?? new Set();
    this.#seen.set(stream, seen);
    for (const message of messages) seen.add(message);
  }

  of(stream: string): number {
    return this.#seen.get(stream)?.size ?? 0;
  }
}

/** Starts workers, which get each message at least once. */
async function startWorkers(clients: readonly Ursula[], events: Events) {
  const end = new AbortController();
  const { signal } = end;
  const running = clients.map(async (ursula) => {
    const counter = ursula.subscription("counter");
    await counter.create({ pattern: "rolling/*", wakeStream: "wakes/counter", leaseMs: 2_000 });
    return () =>
      counter.work<number, number>(({ stream, messages, snapshot }) => {
        events.add(stream, messages);
        events.add(stream, Array(snapshot?.state ?? 0).keys());
      }, { signal });
  });
  const work = (await Promise.all(running)).map((start) => start());
  for (const worker of work) worker.catch(() => {});
  return {
    async stop() {
      end.abort();
      await Promise.all(work);
    },
  };
}

/** Reads a stream whose messages count up from 0 until it is closed. */
async function readAll(ursula: Ursula, name: string): Promise<number> {
  let next = 0;
  const onSnapshot = (count: number) => {
    assert.ok(count >= next, `a snapshot of ${count} after ${next}`);
    next = count;
  };
  for await (const count of ursula.stream<number, number>(name).open({ onSnapshot })) {
    assert.equal(count, next, name);
    next++;
  }
  return next;
}
