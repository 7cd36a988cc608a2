/**
 * Appends tokens with each kind of client. Runs on Node and on Deno.
 *
 * @module
 */

import { once } from "node:events";
import { createRequire } from "node:module";
import { connect } from "node:net";
import { Ursula } from "../../client/mod.ts";
import type { BackendPlan } from "./plan.ts";

/** Appends a token, and resolves when it is stored. The official client doesn't tell when that is. */
export type Writer = (token: object) => Promise<unknown> | void;

const JSON_TYPE = "application/json";

/** Replaces `performance.timeOrigin`, whose error can be as large as a token's latency in Redis. */
const ORIGIN_MS = Math.max(...Array.from({ length: 5 }, findOriginMs));

/** Waits until the wall clock begins a new millisecond. An interruption makes the result too low. */
function findOriginMs(): number {
  const nextMs = Date.now() + 1;
  while (Date.now() < nextMs);
  return nextMs - performance.now();
}

/** Returns microseconds on a clock that all processes share. */
export function wallMicros(): number {
  return Math.round((ORIGIN_MS + performance.now()) * 1000);
}

/** Returns 64 bytes of JSON. @param t when it was written, or 0 if it isn't measured */
export function tokenOf(t: number): object {
  return { type: "text-delta", id: "0", delta: " t", t };
}

/** Creates streams, and returns their names and writers. */
export async function createWriters(plan: BackendPlan): Promise<[string, Writer][]> {
  const create = CLIENTS[plan.client](plan, `http://127.0.0.1:${plan.port}`);
  const prefix = `bench/${Date.now()}-`;
  const writers: [string, Writer][] = [];
  for (let at = 0; at < plan.streams; at++) writers.push([prefix + at, await create(prefix + at)]);
  return writers;
}

type Client = (plan: BackendPlan, url: string) => (name: string) => Promise<Writer>;

const CLIENTS: Record<BackendPlan["client"], Client> = {
  ursula(_plan, url) {
    const ursula = new Ursula(url);
    return async (name) => {
      const stream = ursula.stream(name);
      await stream.create();
      return (token) => stream.append(token);
    };
  },

  official({ modules }, url) {
    const library = createRequire(modules)("@durable-streams/client");
    return async (name) => {
      const options = { url: `${url}/v1/stream/${name}`, contentType: JSON_TYPE };
      const stream = await library.DurableStream.create(options);
      const producer = new library.IdempotentProducer(stream, "bench");
      return (token) => producer.append(JSON.stringify(token));
    };
  },

  redis({ modules, port }) {
    const { Redis } = createRequire(modules)("ioredis");
    const redis = new Redis({ host: "127.0.0.1", port, enableAutoPipelining: true });
    return (name) => Promise.resolve((token) => redis.xadd(name, "*", "d", JSON.stringify(token)));
  },

  plain: ({ port }, url) => async (name) => {
    await new Ursula(url).stream(name).create();
    const socket = connect(port, "127.0.0.1").setNoDelay().setEncoding("latin1");
    let seq = 0;
    return async (token) => {
      const body = JSON.stringify(token);
      socket.write(
        `POST /v1/stream/${name} HTTP/1.1\r\nHost: bench\r\nContent-Type: ${JSON_TYPE}\r\n` +
          `Producer-Id: bench\r\nProducer-Epoch: 0\r\nProducer-Seq: ${seq}\r\n` +
          `Content-Length: ${body.length}\r\n\r\n${body}`,
      );
      const [response] = await once(socket, "data");
      if (response.startsWith("HTTP/1.1 200")) seq++;
      else throw new Error(`an append got ${response}`);
    };
  },
};
