/**
 * A simulated link to a server on loopback. It has a delay and a rate, but no slow start or loss.
 *
 * @module
 */

import type { Buffer } from "node:buffer";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout } from "node:timers/promises";

/** The same in both directions. All connections share the rate. */
export interface LinkSpeed {
  readonly bitsPerSecond: number;
  readonly roundTripMs: number;
}

/** An open link. */
export interface Link extends Disposable {
  readonly port: number;
  /** What the server has sent, with the headers of HTTP. */
  readonly bytes: number;
}

/** Data is delivered in pieces of this size, so that a client can work while more arrives. */
const PIECE_BYTES = 8 * 1024;

/** One direction of a link. */
class Direction {
  bytes = 0;
  readonly #speed: LinkSpeed;
  #freeAtMs = 0;

  constructor(speed: LinkSpeed) {
    this.#speed = speed;
  }

  /** Passes on a connection's data, which can't leave before `openAtMs`. */
  carry(from: Socket, to: Socket, openAtMs: number): void {
    const { bitsPerSecond, roundTripMs } = this.#speed;
    let delivered: Promise<unknown> = Promise.resolve();
    from.on("data", (data: Buffer) => {
      this.bytes += data.length;
      for (let at = 0; at < data.length; at += PIECE_BYTES) {
        const piece = data.subarray(at, at + PIECE_BYTES);
        const startMs = Math.max(this.#freeAtMs, performance.now(), openAtMs);
        this.#freeAtMs = startMs + 8_000 * piece.length / bitsPerSecond;
        const delayMs = this.#freeAtMs + roundTripMs / 2 - performance.now();
        const arrival = setTimeout(Math.max(delayMs, 0));
        delivered = Promise.all([delivered, arrival]).then(() => to.write(piece));
      }
    });
    from.on("error", () => to.destroy()).on("close", () => delivered.then(() => to.end()));
  }
}

/** Opens a link to a port. Each new connection takes a round trip, as in TCP. */
export async function openLink(port: number, speed: LinkSpeed): Promise<Link> {
  const up = new Direction(speed), down = new Direction(speed), sockets: Socket[] = [];
  const server = createServer({ noDelay: true }, (client) => {
    const inner = connect({ port, host: "127.0.0.1", noDelay: true });
    sockets.push(client, inner);
    up.carry(client, inner, performance.now() + speed.roundTripMs);
    down.carry(inner, client, 0);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    get bytes() {
      return down.bytes;
    },
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
