/** Checks the frames of HTTP/2 responses, which a client library would hide. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { EventEmitter, once } from "node:events";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { connect, type TLSSocket } from "node:tls";
import type { Handler } from "../../http/handler.ts";
import { FileHandleMonitor } from "../../http/transport/handle_monitor.ts";
import { listen } from "../../http/transport/serve.ts";
import { SystemClock } from "../../io/clock.ts";
import { eventually } from "../eventually.ts";

const [DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE] = [0, 1, 3, 4, 8];
const [END_STREAM, END_HEADERS] = [1, 4];
const INITIAL_WINDOW_SIZE = 4;
const FRAME_HEAD_BYTES = 9;
const WIDE_WINDOW = 1 << 30;
/** More than the buffers of a connection take. */
const LARGE_BYTES = 32 << 20;
/** Time for a reset that comes too early. */
const CONGESTED_MS = 300;
const REFUSAL = "too large";

/** The method, status and kind of body of each response, and how much of it is text. */
const RESPONSES: readonly [method: string, path: string, text: string][] = [
  ["POST", "/413/text", REFUSAL],
  ["POST", "/413/stream", REFUSAL],
  ["POST", "/413/text/begun", REFUSAL],
  ["POST", "/409/none", ""],
  ["POST", "/204/none", ""],
  ["OPTIONS", "/204/none", ""],
  ["GET", "/304/none", ""],
  ["HEAD", "/200/none", ""],
];

/** What has arrived on a stream. */
interface Received {
  /** `headers`, `end` and `reset CODE`, in their order. */
  readonly events: string[];
  text: string;
}

/** A client that never finishes an upload. */
class Client {
  readonly socket: TLSSocket;
  readonly #streams = new Map<number, Received>();
  #unparsed = Buffer.alloc(0);

  constructor(port: number, windowBytes: number) {
    this.socket = connect({ host: "127.0.0.1", port, ca, ALPNProtocols: ["h2"] });
    this.socket.on("data", (bytes: Buffer) => this.#parse(bytes));
    this.socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    this.setWindow(windowBytes);
    this.#send(WINDOW_UPDATE, 0, 0, uint32(WIDE_WINDOW));
  }

  setWindow(bytes: number): void {
    this.#send(SETTINGS, 0, 0, Buffer.from([0, INITIAL_WINDOW_SIZE, ...uint32(bytes)]));
  }

  request(method: string, path: string, hasBody: boolean): Received {
    const id = 2 * this.#streams.size + 1, received: Received = { events: [], text: "" };
    this.#streams.set(id, received);
    const fields = { ":method": method, ":scheme": "https", ":authority": "node", ":path": path };
    // HPACK's literals without indexing.
    const literal = (text: string): number[] => [text.length, ...Buffer.from(text)];
    const block = Object.entries(fields).flatMap((field) => [0, ...field.flatMap(literal)]);
    this.#send(HEADERS, END_HEADERS | (hasBody ? 0 : END_STREAM), id, Buffer.from(block));
    if (hasBody) this.#send(DATA, 0, id, Buffer.alloc(1_000));
    return received;
  }

  #send(type: number, flags: number, id: number, payload: Buffer): void {
    const head = Buffer.from([...uint32(payload.length).subarray(1), type, flags, ...uint32(id)]);
    this.socket.write(Buffer.concat([head, payload]));
  }

  #parse(bytes: Buffer): void {
    let rest = Buffer.concat([this.#unparsed, bytes]);
    while (rest.length >= FRAME_HEAD_BYTES) {
      const end = FRAME_HEAD_BYTES + rest.readUIntBE(0, 3);
      if (rest.length < end) break;
      const received = this.#streams.get(rest.readUInt32BE(5));
      const payload = rest.subarray(FRAME_HEAD_BYTES, end);
      if (received) note(received, rest.readUInt8(3), rest.readUInt8(4), payload);
      rest = rest.subarray(end);
    }
    this.#unparsed = rest;
  }
}

function note(received: Received, type: number, flags: number, payload: Buffer): void {
  const { events } = received;
  if (type === RST_STREAM) events.push(`reset ${payload.readUInt32BE()}`);
  if (type === HEADERS && events.length === 0) events.push("headers");
  if (type === DATA && payload.length <= REFUSAL.length) received.text += payload;
  if ((type === HEADERS || type === DATA) && flags & END_STREAM) events.push("end");
}

function uint32(value: number): Buffer {
  return Buffer.from([value >>> 24, value >>> 16, value >>> 8, value]);
}

const { tls, ca } = JSON.parse(process.argv[2] ?? "");
/** Handlers wait for `respond`, because a congested server reads no further requests. */
const gate = new EventEmitter().setMaxListeners(0);
let unfinished = 0;

const handle: Handler = async (request, arrival) => {
  const [, status, kind, begun] = new URL(request.url).pathname.split("/");
  unfinished++;
  arrival?.completed?.then(() => unfinished--);
  if (begun) await request.body?.getReader().read();
  await once(gate, kind === "large" ? "congest" : "respond");
  const bodies = {
    none: () => null,
    text: () => REFUSAL,
    stream: () => new Blob([REFUSAL]).stream(),
    large: () => new Uint8Array(LARGE_BYTES),
  };
  return { status: Number(status), headers: {}, body: bodies[kind as keyof typeof bodies]() };
};

const handles = new FileHandleMonitor(new SystemClock(), () => ({ max: 1_024, open: 0 }));
const address = { hostname: "127.0.0.1", port: 0, shared: false };
const listener = await listen(handle, {
  ...address,
  isForClients: true,
  handles,
  tls,
  log: console.error,
});

for (const obstacle of ["none", "full socket", "closed window"]) {
  const client = new Client(listener.port, obstacle === "closed window" ? 0 : WIDE_WINDOW);
  const exchanges = RESPONSES.flatMap(([method, path, text]) =>
    (path.endsWith("/begun") ? [true] : [true, false]).map((hasBody) => ({
      name: `${method} ${path}, ${hasBody ? "with" : "no"} upload, obstacle: ${obstacle}`,
      expected: { events: ["headers", "end", ...hasBody ? ["reset 0"] : []], text },
      received: client.request(method, path, hasBody),
    }))
  );
  const haveArrived = () => gate.listenerCount("respond") === exchanges.length;
  await eventually(haveArrived, "the requests arrive");
  if (obstacle === "full socket") {
    client.socket.pause();
    client.request("GET", "/200/large", false);
    await eventually(() => gate.emit("congest"), "the large response begins");
    await setTimeout(CONGESTED_MS);
  }
  gate.emit("respond");
  await setTimeout(CONGESTED_MS);
  client.setWindow(WIDE_WINDOW);
  client.socket.resume();
  for (const { name, expected, received } of exchanges) {
    const isOver = () =>
      received.events.some((event) => /^reset/.test(event)) ||
      received.events.length >= expected.events.length;
    await eventually(isOver, name);
    assert.deepEqual({ name, ...received }, { name, ...expected });
  }
  await eventually(() => unfinished === 0, "the server releases each stream");
  client.socket.destroy();
}
await listener.stop();
