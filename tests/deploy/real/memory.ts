/** Overloads a server with default options under `MemoryMax=512M`, without swap. @module */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect, type Socket } from "node:net";
import { eventually, pause } from "../../http/expect.ts";
import { mixedContent } from "../../writers/content.ts";
import { append, create, read } from "../../writers/operations.ts";
import { Requests } from "../../writers/requests.ts";
import { StreamModel } from "../../writers/stream_model.ts";
import { type Guest, manual, PATIENCE_MS, withGuest } from "./guest.ts";

interface Load {
  readonly connections: number;
  readonly bytes: number;
}

/** The largest uploads follow the flood, which leaves a large heap behind. */
const LOADS: readonly Load[] = [
  { connections: 2_000, bytes: 4 << 10 },
  { connections: 8, bytes: 32 << 20 },
  { connections: 128, bytes: 1 << 20 },
];
/** Under emulation, storing a large append can take longer than the server waits for its result. */
const ACCEPTED = ["204", "424"];
const LOAD_MS_MIN = 45_000;
/** With immediate retries, the emulated core does little but discard rejected bodies. */
const RETRY_MS = 20_000;
const STREAMS = 16;
const TYPE = "application/octet-stream";
const CGROUP = "/sys/fs/cgroup/system.slice/ursula.service";

/** Checks that each load is partly accepted and partly rejected, by one and the same process. */
export function testMemoryLimit(folder: string): Promise<void> {
  return withGuest(folder, async (guest) => {
    await guest.run(await manual("Memory limit"));
    await guest.serve();
    assert.equal(await guest.run(`cat ${CGROUP}/memory.max`), String(512 << 20));
    const pid = await guest.run("systemctl show ursula -P MainPID");
    const requests = new Requests({ nodes: [guest] }, { patienceMs: PATIENCE_MS });
    const headers = { "content-type": TYPE };
    for (let stream = 0; stream < STREAMS; stream++) {
      await requests.send({ method: "PUT", path: `/v1/stream/${stream}`, headers });
    }
    for (const load of LOADS) await overload(guest, pid, load);
    const stream = await create(
      requests,
      new StreamModel("/v1/stream/last", "last", mixedContent(true)),
    );
    await append(requests, stream);
    await read(requests, stream, 0, () => 0);
    await peakMiB(guest, pid);
  });
}

/** Returns the peak resident memory of the server. @throws if it has ended */
async function peakMiB(guest: Guest, pid: string): Promise<number> {
  const peak = /VmHWM:\s+(\d+)/.exec(await guest.run(`grep VmHWM /proc/${pid}/status || true`));
  assert.ok(peak, "the server's process has ended");
  return Number(peak[1]) >> 10;
}

async function overload(guest: Guest, pid: string, load: Load): Promise<void> {
  const body = randomBytes(load.bytes), statuses: Record<string, number> = {};
  const sockets = new Set<Socket>();
  // Unlike `fetch`, a socket gets a response that precedes the end of its request.
  const open = () => {
    const socket = connect(guest.port, "127.0.0.1").setEncoding("latin1");
    const send = () => {
      if (socket.destroyed) return;
      socket.write(
        `POST /v1/stream/${Math.floor(Math.random() * STREAMS)} HTTP/1.1\r\nHost: localhost\r\n` +
          `Content-Type: ${TYPE}\r\nContent-Length: ${body.length}\r\n\r\n`,
      );
      socket.write(body);
    };
    let rest = "";
    socket.on("data", (text) => {
      const heads = (rest + text).split("\r\n\r\n");
      rest = heads.pop() ?? "";
      for (const head of heads) {
        const status = /HTTP\/1\.1 (\d+)/.exec(head)?.[1] ?? head;
        statuses[status] = (statuses[status] ?? 0) + 1;
        if (/^connection: close/im.test(head)) socket.destroy();
        else setTimeout(send, status === "503" ? RETRY_MS : 0);
      }
    });
    // The server may reset the connection of an upload that it has rejected.
    socket.on("error", () => {}).on(
      "close",
      () => setTimeout(() => sockets.delete(socket), RETRY_MS),
    );
    sockets.add(socket);
    send();
  };
  // One at a time, because qemu's port has a backlog of one connection.
  const opening = setInterval(() => sockets.size < load.connections && open(), 20);
  const endMs = performance.now() + LOAD_MS_MIN;
  let peak = 0;
  const isDone = async () => {
    await pause(5000);
    peak = await peakMiB(guest, pid);
    return performance.now() > endMs && "503" in statuses &&
      ACCEPTED.some((status) => status in statuses);
  };
  try {
    await eventually(isDone, "some appends are accepted, and some get 503", PATIENCE_MS);
    assert.deepEqual(Object.keys(statuses).filter((status) => !ACCEPTED.includes(status)), ["503"]);
  } finally {
    clearInterval(opening);
    for (const socket of sockets) socket.destroy();
    console.log(load, statuses, `peak RSS ${peak} MiB`);
  }
}
