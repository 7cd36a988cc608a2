/** Cuts the guest's power under writers. The host remembers what was acknowledged. @module */

import assert from "node:assert/strict";
import { eventually, pause } from "../../http/expect.ts";
import { mixedContent } from "../../writers/content.ts";
import { append, create, read } from "../../writers/operations.ts";
import { Requests } from "../../writers/requests.ts";
import { StreamModel } from "../../writers/stream_model.ts";
import { type Guest, manual, PATIENCE_MS, withGuest } from "./guest.ts";

const CUTS = 10;
const BUSY_STREAMS = 6;
const PROGRAM = "/usr/local/lib/node_modules/@ursula/server/dist/npm";

/**
 * Makes journals roll, groups take RaftSnapshots and streams park within seconds. The server has no
 * options for that.
 */
const HURRY = `
  cd ${PROGRAM}
  change() { [ "$(cat server/*.js | grep -c "$1")" = 1 ]; sed -i "s/$1/$2/" server/*.js; }
  change ' SEGMENT_BYTES = .*' ' SEGMENT_BYTES = 1 << 20;'
  change ' REPLAY_ENTRIES_MAX = .*' ' REPLAY_ENTRIES_MAX = 200;'
  change 'idleMs: 3e5,' 'idleMs: 2000,'
  change 'rowsMin: 32,' 'rowsMin: 1,'`;

class LostAppends extends Error {}

/** Checks that every acknowledged append survives. */
export function testPowerCuts(folder: string): Promise<void> {
  return withGuest(folder, (guest) => cutRepeatedly(guest, "always"));
}

/** Checks that the same test finds lost appends with `--fsync never`. */
export function testWithoutFsync(folder: string): Promise<void> {
  return withGuest(folder, async (guest) => {
    // A server that notices the reboot refuses to start, which wouldn't show that anything is lost.
    await guest.run(`
      id=/proc/sys/kernel/random/boot_id
      cat $id > /etc/boot_id
      sed -i "/^ExecStart=/a BindReadOnlyPaths=/etc/boot_id:$id" /etc/systemd/system/ursula.service`);
    await assert.rejects(cutRepeatedly(guest, "never"), (error) => {
      console.log(String(error));
      return error instanceof LostAppends;
    });
  });
}

async function cutRepeatedly(guest: Guest, fsync: "always" | "never"): Promise<void> {
  await guest.run(await manual("Data disk") + HURRY);
  await guest.serve(
    `URSULA_FSYNC=${fsync}`,
    "URSULA_RAFT_GROUP_COUNT=2",
    "URSULA_COLD_FLUSH_MIN_HOT_BYTES=128KiB",
    "NODE_COMPILE_CACHE=/var/lib/ursula/compiled",
  );
  // Node only saves its compile cache, which shortens each later start, when it exits.
  await guest.run("systemctl restart ursula; sync");
  await guest.ready();
  const requests = requestsTo(guest), streams: StreamModel[] = [];
  while (streams.length < BUSY_STREAMS) {
    streams.push(await createStream(requests, streams.length));
  }
  for (let cut = 1; cut <= CUTS; cut++) {
    await writeUntilCut(guest, streams);
    await guest.boot();
    await guest.ready();
    for (const stream of streams) await verify(requests, stream);
    const appends = streams.reduce((sum, { written }) => sum + written, 0);
    console.log(`cut ${cut}: all ${appends} appends to ${streams.length} streams are there`);
  }
}

/** Cuts the power at a random moment after a roll, a flush and the parking of a stream. */
async function writeUntilCut(guest: Guest, streams: StreamModel[]): Promise<void> {
  const before = await progressOf(guest);
  const requests = requestsTo(guest), stop = new AbortController();
  requests.stop = stop.signal;
  const repeat = async (write: () => Promise<unknown>) => {
    try {
      while (!stop.signal.aborted) await write();
    } catch (error) {
      if (error !== stop.signal.reason) throw error;
    }
  };
  const writing = Promise.all([
    ...streams.slice(0, BUSY_STREAMS).map((stream) => repeat(() => append(requests, stream))),
    // The other streams are idle for long enough to be parked, and some are then written again.
    repeat(async () => {
      const idle = streams.slice(BUSY_STREAMS);
      const old = idle[Math.floor(Math.random() * idle.length)];
      if (old !== undefined) await append(requests, old);
      const stream = await createStream(requests, streams.length);
      streams.push(stream);
      await append(requests, stream);
      await pause(500);
    }),
  ]);
  const hasProgressed = async () => {
    await Promise.race([writing, pause(2000)]);
    const { segment, flushes, parked } = await progressOf(guest);
    return segment > before.segment + 1 && flushes > before.flushes && parked > before.parked;
  };
  // `hasProgressed` reports a writer's error, but isn't always waiting for one.
  writing.catch(() => {});
  try {
    await eventually(
      hasProgressed,
      "journals roll, and streams are flushed and parked",
      PATIENCE_MS,
    );
    await pause(Math.random() * 2000);
    await guest.cutPower();
  } finally {
    stop.abort();
  }
  await writing;
}

async function progressOf(guest: Guest): Promise<Record<"segment" | "flushes" | "parked", number>> {
  const { cold, groups } = await (await fetch(`${guest.url}/__ursula/metrics`)).json();
  const files = await guest.run("ls -R /var/lib/ursula/journal");
  const segment = Math.max(0, ...(files.match(/\d+(?=\.segment)/g) ?? []).map(Number));
  return { segment, flushes: cold.flushes, parked: groups.parked_streams };
}

/** Retries the append that the cut has interrupted, and compares every byte of the stream. */
async function verify(requests: Requests, stream: StreamModel): Promise<void> {
  const { path, tail } = stream;
  const { status, headers } = await requests.send({ method: "HEAD", path });
  assert.ok(status === 200 || status === 404, `${path}: ${status}`);
  const found = Number(headers.get("stream-next-offset"));
  if (found < tail) throw new LostAppends(`${path} has ${found} of ${tail} acknowledged bytes`);
  if (stream.pending !== undefined) await append(requests, stream);
  await read(requests, stream, 0, () => 0);
}

function createStream(requests: Requests, index: number): Promise<StreamModel> {
  // A create that a cut has interrupted may have taken its name.
  const path = `/v1/stream/power/${crypto.randomUUID()}`;
  return create(requests, new StreamModel(path, path, mixedContent(index % 2 === 0)));
}

function requestsTo(guest: Guest): Requests {
  return new Requests({ nodes: [guest] }, { attemptMs: 60_000, patienceMs: PATIENCE_MS });
}
