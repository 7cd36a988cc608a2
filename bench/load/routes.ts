/** The requests that both this server and Ursula in Rust have, and a client that times them. @module */

import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import type { RunningNodes } from "../peers/nodes.ts";
import { OurNodes } from "../peers/our_nodes.ts";
import { BUCKET } from "../peers/ursula_nodes.ts";
import { median } from "../samples.ts";

/** The numbers of requests at a time. */
export const WIDTHS = [1, 16] as const;
/** The streams of a route. Concurrent writers must not share one, or their snapshots would race. */
const STREAMS = Math.max(...WIDTHS);
/** From this size on, reads use only two streams, because filling more would take too long. */
const LARGE_BYTES = 1e6;
/** The fewest requests of a measurement. */
const REQUESTS_MIN = 3;
/** A request that gets 503 is sent again, and all its attempts count towards its time. */
const TRIES = 200;
const TRY_MS = 50;
const JSON_TYPE = "application/json", BYTES_TYPE = "application/octet-stream";

type Body = string | Uint8Array<ArrayBuffer>;

interface Answer {
  /** The node that responded, after redirects. */
  readonly port: number;
  readonly bytes: number;
  readonly offset: string | null;
  /** The time until the end of the body. */
  readonly ms: number;
}

interface Stream {
  readonly path: string;
  /** The port of its leader. */
  readonly leader: number;
}

/** Sends a route's `n`th request, after any others that it needs, and returns the timed one. */
type Send = (n: number) => Promise<Answer>;

/** One kind of request. */
export interface Route {
  readonly name: string;
  /** Roughly how much a request transfers. */
  readonly bytes: number;
  /** Creates the streams that the requests need. */
  prepare(client: Client): Promise<Send>;
}

/** A client of one cluster. */
export class Client {
  readonly #cluster: RunningNodes;
  /** Undefined for the peer, whose redirects show the leader. */
  readonly #leaderOf: ((key: string) => number) | undefined;
  #paths = 0;

  private constructor(cluster: RunningNodes, leaderOf?: (key: string) => number) {
    this.#cluster = cluster;
    this.#leaderOf = leaderOf;
  }

  /** Creates a bucket if necessary, because only streams in buckets have snapshots. */
  static async open(cluster: RunningNodes): Promise<Client> {
    if (!(cluster instanceof OurNodes)) return new Client(cluster);
    await send("PUT", cluster.port, `/${BUCKET}`);
    return new Client(cluster, await cluster.leaders());
  }

  /** Returns the port of each node in turn. */
  anyNode(n: number): number {
    const { nodes, port } = this.#cluster;
    return nodes[n % nodes.length]?.port ?? port;
  }

  /** Returns a path that has no stream. */
  newPath(): string {
    return `/${BUCKET}/s${this.#paths++}`;
  }

  /** Creates a stream, and finds its leader. */
  async create(type = JSON_TYPE): Promise<Stream> {
    const path = this.newPath();
    const { port } = await send("PUT", this.#cluster.port, path, undefined, type);
    return { path, leader: this.#leaderOf?.(path.slice(1)) ?? port };
  }

  /** Sends a write to any node of this server, but spares the peer its redirect. */
  write(n: number, method: string, stream: Stream, suffix = "", body?: Body): Promise<Answer> {
    const port = this.#cluster instanceof OurNodes ? this.anyNode(n) : stream.leader;
    return send(method, port, stream.path + suffix, body);
  }
}

/** All routes, the lightest first, so that the aftermath of large writes disturbs no small ones. */
export const ROUTES: readonly Route[] = [
  ...reads("HEAD", 0, async (client) => ({ ...await client.create(), method: "HEAD" })),
  ...[1e3, 64e3, 1e6].flatMap(catchUps),
  ...[2e3, 1e5].flatMap(downloads),
  ...bootstraps(2e3, 20),
  ...bootstraps(1e5, 500),
  ...downloads(1e6),
  ...bootstraps(1e6, 10_000),
  {
    name: "Create",
    bytes: 0,
    prepare: (client) => Promise.resolve((n) => send("PUT", client.anyNode(n), client.newPath())),
  },
  {
    name: "Delete",
    bytes: 0,
    prepare: (client) =>
      Promise.resolve(async (n) => await client.write(n, "DELETE", await client.create())),
  },
  ...[256, 2e3].map((bytes) => append(sizeOf(bytes), noise(bytes))),
  publication(2e3),
  append("1,000 JSON messages", edits(1_000)),
  ...[64e3, 1e5].map((bytes) => append(sizeOf(bytes), noise(bytes))),
  publication(1e5),
  ...downloads(1e7),
  append(sizeOf(1e6), noise(1e6)),
  ...[1e6, 1e7].map(publication),
];

/** Sends `width` requests at a time for `ms`, and returns the median time of one in ms. */
export async function medianMs(request: Send, width: number, ms: number): Promise<number> {
  const times: number[] = [], endMs = performance.now() + ms;
  await Promise.all(Array.from({ length: width }, async (_, first) => {
    for (
      let n = first;
      n < Math.max(width, REQUESTS_MIN) || performance.now() < endMs;
      n += width
    ) {
      times.push((await request(n)).ms);
    }
  }));
  return median(times);
}

function append(what: string, body: Body): Route {
  return {
    name: `Append ${what}`,
    bytes: body.length,
    async prepare(client) {
      const streamOf = await several(STREAMS, () => client.create(typeOf(body)));
      return (n) => client.write(n, "POST", streamOf(n), "", body);
    },
  };
}

function publication(bytes: number): Route {
  return {
    name: `Publish ${sizeOf(bytes)}`,
    bytes,
    async prepare(client) {
      const streamOf = await several(STREAMS, () => client.create()), state = noise(bytes);
      return (n) => publish(client, n, streamOf(n), state);
    },
  };
}

async function publish(client: Client, n: number, stream: Stream, state: Body): Promise<Answer> {
  const { offset } = await client.write(n, "POST", stream, "", edits(1));
  return { ...await client.write(n, "PUT", stream, `/snapshot/${offset}`, state), offset };
}

function catchUps(bytes: number): Route[] {
  return reads(`Read ${sizeOf(bytes)}`, bytes, async (client) => {
    const stream = await client.create(BYTES_TYPE);
    await client.write(0, "POST", stream, "", noise(bytes));
    return { ...stream, path: `${stream.path}?offset=-1` };
  });
}

function downloads(bytes: number): Route[] {
  return reads(`Snapshot of ${sizeOf(bytes)}`, bytes, async (client) => {
    const stream = await client.create();
    const { offset } = await publish(client, 0, stream, noise(bytes));
    return { ...stream, path: `${stream.path}/snapshot/${offset}` };
  });
}

function bootstraps(bytes: number, count: number): Route[] {
  const name = `Bootstrap ${sizeOf(bytes)} + ${count.toLocaleString("en-US")}`;
  const messages = edits(count);
  return reads(name, bytes + messages.length, async (client) => {
    const stream = await client.create();
    await publish(client, 0, stream, noise(bytes));
    await client.write(0, "POST", stream, "", messages);
    return { ...stream, path: `${stream.path}/bootstrap` };
  });
}

/** A read of at least `bytes` as two routes: through any node, and at the leader. */
function reads(
  name: string,
  bytes: number,
  fill: (client: Client) => Promise<Stream & { method?: string }>,
): Route[] {
  return [false, true].map((isAtLeader) => ({
    name: `${name}, ${isAtLeader ? "leader" : "any node"}`,
    bytes,
    async prepare(client) {
      const targetOf = await several(bytes < LARGE_BYTES ? STREAMS : 2, () => fill(client));
      return async (n) => {
        const { method = "GET", path, leader } = targetOf(n);
        for (let tries = 1;; tries++) {
          const answer = await send(method, isAtLeader ? leader : client.anyNode(n), path);
          if (answer.bytes >= bytes) return answer;
          // The peer's followers may not have the data yet.
          if (tries === TRIES) throw new Error(`${path} has only ${answer.bytes} bytes`);
          await setTimeout(TRY_MS);
        }
      };
    },
  }));
}

/** Makes `count` things, and returns a function that takes them in turn. */
async function several<T>(count: number, make: () => Promise<T>): Promise<(n: number) => T> {
  const all = await Promise.all(Array.from({ length: count }, make));
  return (n) => all[n % count] as T;
}

async function send(
  method: string,
  port: number,
  path: string,
  body?: Body,
  type = typeOf(body),
): Promise<Answer> {
  const headers = { "content-type": type, "accept-encoding": "identity" };
  const beganMs = performance.now();
  for (let tries = 1;; tries++) {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers, body });
    let bytes = 0;
    for await (const piece of response.body ?? []) bytes += piece.length;
    const ms = performance.now() - beganMs, offset = response.headers.get("stream-next-offset");
    if (response.ok) return { port: Number(new URL(response.url).port), bytes, offset, ms };
    if (response.status !== 503 || tries === TRIES) {
      throw new Error(`${method} ${path} was answered ${response.status}`);
    }
    await setTimeout(TRY_MS);
  }
}

function typeOf(body: Body | undefined): string {
  return body instanceof Uint8Array ? BYTES_TYPE : JSON_TYPE;
}

/** Random bytes, because only this server would compress others. */
function noise(bytes: number): Body {
  return new Uint8Array(randomBytes(bytes));
}

function edits(count: number): string {
  return JSON.stringify(Array.from({ length: count }, (_, n) => ({ n, text: "a small edit" })));
}

function sizeOf(bytes: number): string {
  if (bytes >= 1e6) return `${bytes / 1e6} MB`;
  return bytes >= 1e3 ? `${bytes / 1e3} kB` : `${bytes} B`;
}
