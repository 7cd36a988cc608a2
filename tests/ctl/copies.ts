/**
 * What the tests of `ursulactl copy` and `restore` share: streams of every kind, and what clients can
 * see of them.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readMultipart } from "../../client/encoding/multipart.ts";
import { batchOf } from "../fixtures/batch.ts";
import { eventually } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { ctl, ctlJson, type CtlOptions } from "./ctl.ts";

export const JSON_TYPE = { "content-type": "application/json" };
export const BYTES = { "content-type": "application/octet-stream" };

/** A server, also of another kind. */
export interface WithUrl {
  readonly url: string;
}

/** A node in memory, unless it has other options. */
export function startSmall(groups: number, args: readonly string[] = []): Promise<NodeWithin> {
  return NodeWithin.start({ memory: true, args: ["--raft-group-count", `${groups}`, ...args] });
}

/** Returns the response, whatever its status. */
export async function ask(
  { url }: WithUrl,
  method: string,
  path: string,
  headers = {},
  body?: string | Uint8Array,
) {
  const response = await fetch(url + path, { method, headers, body: body as BodyInit });
  return { status: response.status, headers: response.headers, text: await response.text() };
}

/** Sends a request that must succeed. */
export async function must(...request: Parameters<typeof ask>): ReturnType<typeof ask> {
  const reply = await ask(...request);
  assert.ok(reply.status < 300, `${request[1]} ${request[2]}: ${reply.status} ${reply.text}`);
  return reply;
}

/** Creates streams with every feature in a new bucket. Returns their names in it. */
export async function fillBucket(server: WithUrl, bucket: string): Promise<string[]> {
  const put = (path: string, headers = {}, body?: string | Uint8Array) =>
    must(server, "PUT", `/${bucket}${path}`, headers, body);
  const post = (path: string, headers = {}, body?: string | Uint8Array) =>
    must(server, "POST", `/${bucket}${path}`, headers, body);
  await put("", { "stream-max-age": "864000" });
  await put("/streams/fold", JSON_TYPE, '{"builtin":"json-merge-patch"}');
  await put("/empty", { ...JSON_TYPE, "stream-ttl": "3600" });
  await put(
    "/kim%2Fa%20%C3%BC%25",
    { ...JSON_TYPE, "stream-seq": "b" },
    '[{"n":1.0,"2":"],\\" "},[[1]],1e400]',
  );
  await put("/closed", {
    ...JSON_TYPE,
    "stream-closed": "true",
    "stream-expires-at": "2099-01-01T00:00:00Z",
  }, '{"a":1}');
  await put("/bytes", BYTES, Uint8Array.of(0, 13, 10, 255));
  await post("/bytes/append-batch", BYTES, batchOf(["a", "bc", "x".repeat(1_200_000), "d"]));
  await put(
    "/fork",
    { ...BYTES, "stream-forked-from": `/${bucket}/bytes`, "stream-fork-offset": "5" },
    "own",
  );
  await put("/snapshot", JSON_TYPE, '[{"a":1},{"b":2},{"c":3}]');
  await put("/snapshot/snapshot/16", JSON_TYPE, '{"a":1,"b":2}');
  // Only the states of their folds have the first messages of the next three.
  await put("/account", { ...JSON_TYPE, "stream-max-bytes": "8" });
  const module = await Deno.readFile(new URL("../folds/balance.wasm", import.meta.url));
  await put("/account/fold?snapshot_every=4096", { "content-type": "application/wasm" }, module);
  await post("/account", JSON_TYPE, "[250,-30,100,200,300]");
  const rows = Array.from(
    { length: 40 },
    (_, n) => ({ type: "t", key: `${n}`, value: n, headers: { operation: "insert" } }),
  );
  const folds = {
    totals: { builtin: "totals-by-key", numeric_keys: false, decimal_strings: false },
    rows: { builtin: "state-protocol", compact: true },
  };
  for (const [name, fold] of Object.entries(folds)) {
    await put(`/${name}`, { ...JSON_TYPE, "stream-max-bytes": "500" });
    await put(`/${name}/fold`, JSON_TYPE, JSON.stringify(fold));
    await post(`/${name}`, JSON_TYPE, JSON.stringify(rows));
  }
  await put("/reminders", JSON_TYPE);
  const later = { ...JSON_TYPE, "stream-deliver-at": "2098-01-01T00:00:00Z" };
  await post("/reminders/later", { ...later, "stream-message-key": "k" }, "[1,2]");
  await post("/reminders/later", later, "3");
  for (const name of ["account", ...Object.keys(folds)]) {
    const isTrimmed = async () =>
      (await must(server, "HEAD", `/${bucket}/${name}`)).headers.has("stream-earliest-offset");
    await eventually(isTrimmed, `a limit has deleted messages of ${name}`);
  }
  const { streams } = JSON.parse((await must(server, "GET", `/${bucket}/streams`)).text);
  return streams.map(({ stream_id }: { stream_id: string }) => encodeURIComponent(stream_id));
}

const SETTINGS = [
  "next-offset",
  "closed",
  "ttl",
  "expires-at",
  "max-age",
  "max-bytes",
  "earliest-offset",
  "snapshot-offset",
  "seq",
];

/** What clients can see of a stream, with other routes than a copy uses. */
export async function viewOf(server: WithUrl, path: string): Promise<object> {
  const { headers } = await must(server, "HEAD", path);
  const parts = await Array.fromAsync(readMultipart(await fetch(`${server.url}${path}/bootstrap`)));
  const { builtin, module, snapshot_every, trim, compact, numeric_keys, decimal_strings, of } = JSON
    .parse(
      (await ask(server, "GET", `${path}/fold`)).text,
    );
  const { messages } = JSON.parse((await must(server, "GET", `${path}/later`)).text);
  const read = await ask(server, "GET", path);
  return {
    type: headers.get("content-type"),
    settings: SETTINGS.map((name) => headers.get(`stream-${name}`)),
    parts: parts.map(({ contentType, body }) =>
      `${contentType} ${Buffer.from(body).toString("latin1")}`
    ),
    read: read.status === 200 ? read.text : read.status,
    fold: { builtin, hasModule: module !== undefined, snapshot_every, trim, compact, of },
    numeric_keys,
    decimal_strings,
    state: (await ask(server, "GET", `${path}/state`)).text,
    waiting: messages.map(({ deliver_at, body }: Record<string, string>) => [deliver_at, body]),
  };
}

/** The views of some streams of a bucket, by their names. */
export async function viewsOf(
  server: WithUrl,
  bucket: string,
  names: readonly string[],
): Promise<object> {
  return Object.fromEntries(
    await Promise.all(
      names.map(async (name) => [name, await viewOf(server, `/${bucket}/${name}`)]),
    ),
  );
}

/** Passes requests on to a server, unless `intercept` responds. */
export class Relay implements AsyncDisposable {
  intercept: (request: Request, pass: () => Promise<Response>) => Promise<Response> = (_, pass) =>
    pass();
  server: WithUrl;
  readonly url: string;
  readonly #listener: Deno.HttpServer<Deno.NetAddr>;

  constructor(server: WithUrl) {
    this.server = server;
    this.#listener = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      async (request) => {
        const { method, headers } = request, { pathname, search } = new URL(request.url);
        const body = request.body && await request.bytes();
        return await this.intercept(request, async () => {
          const response = await fetch(this.server.url + pathname + search, {
            method,
            headers,
            body,
          });
          const bytes = await response.bytes();
          // They are no longer compressed.
          const kept = [...response.headers].filter(([name]) =>
            !/^content-(encoding|length)$/.test(name)
          );
          return new Response(bytes.length === 0 ? null : bytes, {
            status: response.status,
            headers: kept,
          });
        });
      },
    );
    this.url = `http://127.0.0.1:${this.#listener.addr.port}`;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#listener.shutdown();
  }
}

/** Runs commands with a node. */
export function operating({ url, adminUrl }: { url: string; adminUrl: string }, env = {}) {
  const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
  const options: CtlOptions = { stdin, env };
  return {
    run: (...args: string[]) => ctl([...args, "--config", "-"], options),
    json: (...args: string[]) =>
      ctlJson<{ id: string; streams: number; read_bytes: number }>(
        [...args, "--config", "-"],
        options,
      ),
  };
}

/** The body of a stream, or the status if it can't be read. */
export async function textAt(server: WithUrl, path: string): Promise<string | number> {
  const { status, text } = await ask(server, "GET", path);
  return status === 200 ? text : status;
}

/** A copy with `--follow` that runs until `stop()`. */
export function follow(...args: string[]) {
  let interrupt = () => {};
  const { promise, resolve } = Promise.withResolvers<void>();
  const result = ctl(["copy", ...args, "--follow"], {
    onStart: (it) => interrupt = it,
    onOutput: (text) => text.includes("caught up") && resolve(),
  });
  return { caughtUp: Promise.race([promise, result]), stop: () => (interrupt(), result) };
}
