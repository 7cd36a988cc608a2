/**
 * Keeps one request in flight on each connection. The load generator shares the real cores with the
 * server, so it reads no more of a response than it must.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { connect, type Socket } from "node:net";
import { ResponseReader } from "../load/http_response.ts";
import { connectionsOf, ITEMS, type LoadPlan, MESSAGE, readersOf, requestsOf } from "./loads.ts";

/** What a load has achieved since its start. */
export interface Tally {
  /** Successful requests, or items of multi-writes. */
  done: number;
  /** Messages that have reached an SSE reader. */
  delivered: number;
  /** Failed requests and items, and broken connections. */
  failed: number;
  firstFailure?: string;
}

/** Handles the first `length` bytes of {@linkcode received}. */
type OnRead = (length: number) => void;

/** All connections read into this buffer. */
const received = Buffer.alloc(1 << 16);

const STATUS_AT = "HTTP/1.1 ".length;
const SUCCESS = "2".charCodeAt(0);
const MESSAGE_BYTE = MESSAGE.charCodeAt(0);
const FAILURE_CHARACTERS = 600;

/** The connections of a running load. */
export class Connections {
  readonly tally: Tally = { done: 0, delivered: 0, failed: 0 };
  readonly #sockets: Socket[] = [];

  /** Starts the load. */
  constructor(plan: LoadPlan) {
    const readers = readersOf(plan);
    for (const [at, target] of plan.targets.entries()) {
      const requests = requestsOf(plan, target).map((text) => Buffer.from(text));
      const count = requests.length === 0 ? 0 : connectionsOf(plan);
      for (let n = 0; n < count; n++) this.#loop(target.port, requests, plan.load === "multi");
      for (const request of readers.filter((_, n) => n % plan.targets.length === at)) {
        this.#open(target.port, (length) => this.#countDeliveries(length)).write(request);
      }
    }
  }

  /** Ends the load, without waiting for responses. */
  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #loop(port: number, requests: readonly Buffer[], isMulti: boolean): void {
    const send = () => socket.write(requests[Math.floor(Math.random() * requests.length)] ?? "");
    const socket = this.#open(
      port,
      isMulti ? this.#itemCounter(send) : this.#responseCounter(send),
    );
    send();
  }

  /** Only looks at status lines, and takes each for the end of a request. */
  #responseCounter(sendNext: () => void): OnRead {
    return (length) => {
      if (!beginsResponse()) return;
      if (received[STATUS_AT] === SUCCESS) this.tally.done++;
      else this.#fail(received.toString("latin1", 0, length));
      sendNext();
    };
  }

  /** Reads whole responses, because each item of a multi-write has its own status. */
  #itemCounter(sendNext: () => void): OnRead {
    let body = "";
    const reader = new ResponseReader({
      onHead: () => body = "",
      onBody: (_, from, to) => body += received.toString("latin1", from, to),
      onEnd: () => {
        const done = body.match(/"status":2\d\d/g)?.length ?? 0;
        this.tally.done += done;
        if (done < ITEMS) this.#fail(body.replace(/^.*"status":2\d\d.*\n/gm, ""), ITEMS - done);
        sendNext();
      },
    });
    return (length) => reader.feed(received, length);
  }

  #countDeliveries(length: number): void {
    if (beginsResponse() && received[STATUS_AT] !== SUCCESS) {
      return this.#fail(received.toString("latin1", 0, length));
    }
    let bytes = 0;
    for (let at = 0; at < length; at++) if (received[at] === MESSAGE_BYTE) bytes++;
    this.tally.delivered += bytes / MESSAGE.length;
  }

  #open(port: number, onRead: OnRead): Socket {
    const callback = (length: number) => {
      onRead(length);
      return true;
    };
    const onread = { buffer: received, callback };
    const socket = connect({ host: "127.0.0.1", port, noDelay: true, onread })
      .on("error", (error) => this.#fail(error.message))
      .on("end", () => this.#fail("the server closed a connection"));
    this.#sockets.push(socket);
    return socket;
  }

  #fail(reason: string, count = 1): void {
    this.tally.failed += count;
    this.tally.firstFailure ??= reason.slice(0, FAILURE_CHARACTERS).replace(/\s+/g, " ");
  }
}

function beginsResponse(): boolean {
  return received.toString("latin1", 0, 5) === "HTTP/";
}
