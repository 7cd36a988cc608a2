/**
 * Tries every guard on every route, with the requests in `route_requests.ts`. What a route must do
 * follows from how it behaves, so a wrong row in the table of routes fails, too. The permissions
 * are in `auth_matrix.txt`.
 */

import assert from "node:assert/strict";
import type { Limits } from "../../../http/auth/mod.ts";
import { streamKeyOf } from "../../../protocol/mod.ts";
import { occupy } from "../../fixtures/write_queue.ts";
import { bearer, type GivenToken } from "../../fixtures/tokens.ts";
import { isLong } from "../../long.ts";
import { ASKING, GuardedNode, type Sent, UPSTREAMS } from "../guarded_node.ts";
import { pathOf, prepared, type RouteRequest, routeRequests } from "../route_requests.ts";

const TENANT: GivenToken = {
  scopes: ["read", "write"],
  buckets: ["orders", "proxy"],
  upstreams: UPSTREAMS,
};
/** A response that isn't over after this time stays open. */
const BRIEF_MS = 2_000;
const HOUR_MS = 3_600_000;

/** One request, from a caller that has sent nothing yet. */
class Trial {
  readonly node: GuardedNode;
  readonly request: RouteRequest;
  readonly sent: Sent;
  readonly tokenName: string;
  readonly #open: Followed[] = [];

  constructor(node: GuardedNode, request: RouteRequest, sent: Sent, tokenName: string) {
    this.node = node;
    this.request = request;
    this.sent = sent;
    this.tokenName = tokenName;
  }

  /** Sends the request, and gives it the time for a brief response. */
  send(changes: Partial<Sent> = {}): Promise<Followed> {
    return this.#follow({ ...this.sent, ...changes }, this.request.statusIn);
  }

  /** Sends another request of the same caller. A token is the same caller at any address. */
  sendOther(method: string, path: string, more: Partial<Sent> = {}): Promise<Followed> {
    const caller = this.request.isPublic
      ? { address: this.sent.address }
      : { address: "10.255.0.1", headers: { ...more.headers, ...bearer(this.tokenName) } };
    return this.#follow({ method, path, ...more, ...caller });
  }

  /** Opens a live read of the same caller. */
  async openOther(): Promise<Followed> {
    if (!this.request.isPublic) return await this.sendOther("GET", "/orders/2?offset=now&live=sse");
    const { headers } = await this.node.prepare("POST", "/v1/proxy", ASKING);
    const { pathname, search } = new URL(headers.get("location") ?? "");
    return await this.sendOther("GET", `${pathname}${search}&offset=now&live=sse`);
  }

  /** Waits for its responses to end, unless they stay open. */
  async wait(): Promise<void> {
    const { clock } = this.node.given;
    const untilMs = clock.monotonicMs() + BRIEF_MS;
    await clock.run(10);
    while (this.#open.some(({ isOver }) => !isOver) && clock.monotonicMs() < untilMs) {
      await clock.run(250);
    }
  }

  /** Ends all its responses. */
  async end(): Promise<void> {
    this.node.allow({});
    await this.node.endAnswers();
    await Promise.all(this.#open.map(({ cancel }) => cancel()));
  }

  async #follow(sent: Sent, statusIn?: (text: string) => number): Promise<Followed> {
    const followed: Followed = { text: "", bytes: 0, isOver: false, cancel: async () => {} };
    this.#open.push(followed);
    void this.node.begin(sent).then(async ({ status, headers, body }) => {
      const reader = body?.getReader();
      Object.assign(followed, { status, headers, cancel: () => reader?.cancel() });
      for (let piece; (piece = (await reader?.read())?.value) !== undefined;) {
        followed.text += new TextDecoder().decode(piece);
        followed.bytes += piece.length;
      }
      if (status === 200 && statusIn !== undefined) followed.status = statusIn(followed.text);
      followed.isOver = true;
    });
    await this.wait();
    return followed;
  }
}

/** A response, as far as it has arrived. */
interface Followed {
  status?: number;
  headers?: Headers;
  text: string;
  bytes: number;
  isOver: boolean;
  cancel: () => Promise<void> | undefined;
}

/** Calls `check` for each request, and fails with all for which it throws. */
async function tryAll(
  node: GuardedNode,
  check: (trial: Trial) => Promise<void>,
  requests: readonly RouteRequest[] = routeRequests(),
): Promise<void> {
  const failures: string[] = [];
  for (const request of requests) {
    const count = ++callers;
    const name = `tenant-${count}`, address = `10.1.${count >> 8}.${count & 255}`;
    node.allow({ [name]: TENANT });
    const sent = { ...await prepared(node, request, bearer(name)), address };
    const trial = new Trial(node, request, sent, name);
    await check(trial).catch((error) => failures.push(`${request.name}: ${error.message}`));
    await trial.end();
  }
  assert.deepEqual(failures, []);
}

let callers = 0;

/**
 * Returns one of `count` shares of a list, to deal out variants among the requests. In
 * `deno task test:long`, each share is the whole list.
 */
function shareOf<T>(all: readonly T[], share: number, count: number): readonly T[] {
  return all.filter((_, at) => isLong || at % count === share);
}

/** The requests to send with or without the length of their body. */
function sentSo(requests: readonly RouteRequest[], isChunked: boolean): readonly RouteRequest[] {
  return isChunked ? shareOf(requests.filter(({ body }) => body !== undefined), 0, 3) : requests;
}

function assertStatus({ status, text }: Followed, expected: number): void {
  assert.ok(status === expected, `${status} instead of ${expected}: ${text.slice(0, 200)}`);
}

/** A long-poll has no status while it waits. */
function assertServed({ request }: Trial, followed: Followed): void {
  if (request.status !== undefined) return assertStatus(followed, request.status);
  const { status = 200, text } = followed;
  assert.ok(status < 400, `${status}: ${text.slice(0, 200)}`);
}

const limited = (limits: Limits) => GuardedNode.start({ limits });

let found: Promise<RouteRequest[]> | undefined;

/** The requests whose responses stay open. */
function openRequests(): Promise<RouteRequest[]> {
  return found ??= (async () => {
    await using node = await GuardedNode.start();
    const open: RouteRequest[] = [];
    await tryAll(node, async (trial) => {
      if (!(await trial.send()).isOver) open.push(trial.request);
    });
    assert.ok(open.length > 0);
    return open;
  })();
}

Deno.test("every route serves a tenant, and names no other one", async () => {
  await using node = await GuardedNode.start();
  const json = { "content-type": "application/json" };
  const subscribe = (id: string, settings: object) => {
    const body = JSON.stringify({ type: "pull-wake", wake_stream: "rival/wakes", ...settings });
    return node.prepare("PUT", `/v1/stream/__ds/subscriptions/${id}`, json, body);
  };
  await node.prepare("PUT", "/v1/stream/rival/rival", json, "1");
  await node.prepare("PUT", "/rival/rival/fold", json, '{"builtin":"latest-by-key"}');
  await subscribe("rival", { pattern: "rival/*" });
  await subscribe("rival-empty", { streams: [] });
  await node.given.clock.run(30_000);
  await tryAll(node, async (trial) => {
    const followed = await trial.send();
    assertServed(trial, followed);
    assert.doesNotMatch(`${[...followed.headers ?? []]} ${followed.text}`, /rival/);
  });
});

Deno.test("no shared cache may store the response to a request that needs a token", async () => {
  await using node = await GuardedNode.start();
  await tryAll(node, async (trial) => {
    const { headers } = await trial.send();
    const { method, path } = trial.sent;
    const isOpen = trial.request.isPublic && !path.includes("signature=") &&
      /GET|HEAD/.test(method);
    // A long-poll has no headers while it waits.
    if (isOpen || headers === undefined) return;
    const value = headers.get("cache-control") ?? "";
    assert.ok(/private|no-store/.test(value) && !value.includes("public"), value);
  });
});

Deno.test("without an auth file, every route refuses websites, and serves local pages", async () => {
  await using node = await GuardedNode.start({ refusesForeignPages: true });
  await tryAll(node, async (trial) => {
    const from = (more: Record<string, string>) =>
      trial.send({ headers: { ...trial.sent.headers, ...more } });
    const site = { "sec-fetch-site": "cross-site" };
    assertStatus(await from({ ...site, origin: "https://news.example" }), 403);
    assertStatus(await from({ host: "news.example:4437" }), 403);
    assertServed(trial, await from({ ...site, origin: "http://localhost:5173" }));
  });
});

Deno.test("without an auth file, only health checks serve public addresses", async () => {
  await using node = await GuardedNode.start({ refusesForeignPages: true, publicCallers: [] });
  await tryAll(node, async (trial) => {
    const followed = await trial.send({ address: "203.0.113.7" });
    if (/^GET \/(healthz|readyz)$/.test(trial.request.name)) return assertServed(trial, followed);
    assertStatus(followed, 403);
    assertServed(trial, await trial.send({ address: "::ffff:172.18.0.3" }));
  });
});

/** The only requests that no limit refuses. */
const FREE = /^GET \/(healthz|readyz)$|\/(ack|release|callback)\b/;

Deno.test("every request counts for the limit of requests, and is refused beyond it", async () => {
  await using node = await limited({ requests: { amount: 1, periodMs: HOUR_MS } });
  await tryAll(node, async (trial) => {
    assertServed(trial, await trial.send());
    const next = await trial.sendOther("GET", "/");
    if (FREE.test(trial.request.name)) return assertStatus(next, 401);
    assertStatus(next, 429);
    assertStatus(await trial.send(), 429);
  });
});

Deno.test("all bodies count for the limit of bytes, with or without a length", async () => {
  // Each byte has to be paid off for an hour.
  await using node = await limited({ bytes: { amount: 1, periodMs: HOUR_MS } });
  const requests = routeRequests().filter(({ name }) => !FREE.test(name));
  for (const isChunked of [false, true]) {
    await tryAll(node, async (trial) => {
      const followed = await trial.send({ isChunked });
      assertServed(trial, followed);
      if (trial.request.outlasts) await node.endAnswers("x".repeat(1_000));
      const { body } = trial.sent;
      // What carries other requests only counts those.
      const sent = (trial.request.statusIn ? String(body).split("\n")[1] : body)?.length ?? 0;
      const isFree = trial.request.status !== undefined || trial.request.statusIn !== undefined;
      // Events count, but not all that a response has around them.
      const isLive = followed.headers?.get("content-type")?.startsWith("text/event-stream");
      const got = isFree ? 0 : isLive ? 2 : followed.bytes;
      const bytes = sent + got + (trial.request.outlasts ? 1_000 : 0);
      if (bytes < 2) return;
      const next = await trial.sendOther("GET", "/");
      const counted = 1 + Math.round(Number(next.headers?.get("retry-after")) * 1000 / HOUR_MS);
      assert.ok(counted >= bytes, `${counted} of ${bytes} bytes are counted`);
      assertStatus(await trial.send(), 429);
    }, sentSo(requests, isChunked));
  }
});

Deno.test("whatever stays open takes a connection until it ends, and nothing else does", async () => {
  const open = new Set((await openRequests()).map(({ name }) => name));
  await using node = await GuardedNode.start({
    limits: { connections: 1 },
    longPollTimeoutMs: 3 * BRIEF_MS,
  });
  await tryAll(node, async (trial) => {
    const other = await trial.openOther();
    assertStatus(other, 200);
    const { name, outlasts } = trial.request;
    if (!open.has(name) && !outlasts) return assertServed(trial, await trial.send());
    assertStatus(await trial.send(), 429);
    await other.cancel();
    const followed = await trial.send();
    assertServed(trial, followed);
    assertStatus(await trial.openOther(), 429);
    await followed.cancel();
    await node.endAnswers();
    await node.given.clock.run(node.given.plane.context.settings.longPollTimeoutMs);
    assertStatus(await trial.openOther(), 200);
  });
});

Deno.test("every open response counts for the limit of live readers", async () => {
  const requests = await openRequests();
  await using node = await GuardedNode.start({ liveReadersMax: 0 });
  await tryAll(node, async (trial) => assertStatus(await trial.send(), 503), requests);
});

Deno.test("every open response ends when its token expires or is removed", async () => {
  const requests = (await openRequests()).filter(({ isPublic }) => !isPublic);
  await using node = await GuardedNode.start();
  const { clock } = node.given;
  for (const isRemoved of [false, true]) {
    await tryAll(node, async (trial) => {
      const endMs = clock.wallMs() + (isRemoved ? HOUR_MS : 1.5 * BRIEF_MS);
      node.allow({ [trial.tokenName]: { ...TENANT, expires_at: new Date(endMs).toISOString() } });
      const followed = await trial.send();
      assert.ok(!followed.isOver, followed.text);
      if (isRemoved) node.allow({});
      await trial.wait();
      assert.ok(
        followed.isOver,
        `it outlasts a token that ${isRemoved ? "is gone" : "has expired"}`,
      );
    }, requests);
  }
});

Deno.test("a body that has outlasted its token is refused, and another slow one is not", async () => {
  await using node = await GuardedNode.start();
  const { clock } = node.given;
  // Live reads end by themselves, and workers have tokens of their own.
  const requests = routeRequests().filter(({ name, body, isPublic }) =>
    body !== undefined && !isPublic && !FREE.test(name) && !name.includes("/__ursula/live")
  );
  const ends = [["stays", true], ["expires", true], ["is removed", true], ["is removed", false]];
  for (const [at, [end, isChunked]] of (ends as [string, boolean][]).entries()) {
    await tryAll(node, async (trial) => {
      const endMs = clock.wallMs() + (end === "expires" ? 1_000 : HOUR_MS);
      node.allow({ [trial.tokenName]: { ...TENANT, expires_at: new Date(endMs).toISOString() } });
      const { promise: arrives, resolve } = Promise.withResolvers<void>();
      const followed = await trial.send({ arrives, isChunked });
      if (end === "is removed") node.allow({});
      resolve();
      await trial.wait();
      if (end === "stays") return assertServed(trial, followed);
      assertStatus(followed, 503);
      assert.match(followed.text, /token has expired or changed/);
    }, shareOf(requests, at, ends.length));
  }
});

Deno.test("a write that has waited in a flood is served, unless its token has ended", async () => {
  await using node = await GuardedNode.start();
  const { clock, runtime: { admission }, plane: { context: { writes } } } = node.given;
  const requests = routeRequests().filter(({ body }) => body !== undefined);
  for (const isRemoved of [false, true]) {
    let waited = 0;
    await tryAll(node, async (trial) => {
      const release = occupy(admission);
      const sending = node.begin(trial.sent);
      // Tokens are rechecked after a second.
      await clock.run(1_100);
      const waits = writes.size > 0;
      if (isRemoved) node.allow({});
      release();
      const response = await clock.until(sending);
      const { limits, usesWriteQueue = false } = trial.request.row;
      if (limits !== "items") assert.equal(waits, usesWriteQueue);
      if (!waits) return await response.body?.cancel();
      waited++;
      const text = await clock.until(response.text());
      if (isRemoved) assert.match(text, /token has expired or changed/);
      else assert.ok(response.ok, text);
    }, requests);
    assert.ok(waited >= 5, `only ${waited} requests have waited`);
  }
});

Deno.test("only its own tenant can use a subscription without streams", async () => {
  await using node = await GuardedNode.start();
  node.allow({}, { scopes: ["read", "write"], buckets: ["users"] });
  const user = async (sub: string, folder = sub) => {
    const streams = { [`users/${folder}/**`]: ["create", "append", "read", "subscribe"] };
    const token = await node.sign({ sub, ursula_streams: streams });
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    return async (method: string, path: string, body?: object) =>
      (await node.read({ method, path, headers, body: JSON.stringify(body) })).status;
  };
  const kim = await user("17"), worker = await user("worker", "17"), sam = await user("18");
  await node.prepare("PUT", "/users");
  for (const [root, folder] of [["/v1/stream", "users/"], ["/users", ""]]) {
    const path = `${root}/__ds/subscriptions/empty`;
    const settings = { type: "pull-wake", streams: [], wake_stream: `${folder}17/wakes` };
    assert.equal(await kim("PUT", path, settings), 201);
    const statuses = [
      await sam("GET", path),
      await sam("PATCH", path, { description: "mine" }),
      await sam("POST", `${path}/streams`, { streams: [`${folder}18/a`] }),
      await sam("DELETE", `${path}/streams/${folder}18/a`),
      await sam("POST", `${path}/claim`, { worker: "sam" }),
      await sam("POST", `${path}/retry`, {}),
      await sam("POST", `${path}/retry-one`, { id: "a.0" }),
      await sam("POST", `${path}/discard`, { id: "a.0" }),
      await sam("GET", `${path}/failed`),
      await sam("GET", `${path}?limit=0`),
      await sam("DELETE", path),
    ];
    assert.deepEqual(statuses, statuses.map(() => 403));
    assert.equal(await kim("GET", path), 200);
    assert.equal(await worker("POST", `${path}/claim`, { worker: "own" }), 409);
    assert.equal(await worker("POST", `${path}/streams`, { streams: [`${folder}17/a`] }), 204);
    assert.equal(await kim("DELETE", `${path}/streams/${folder}17/a`), 204);
    assert.equal(await sam("DELETE", path), 403);
    await node.prepare("DELETE", path);
  }
});

Deno.test("a read that has waited returns nothing if its token has ended meanwhile", async () => {
  await using node = await GuardedNode.start();
  const { clock } = node.given;
  const json = { "content-type": "application/json" };
  await node.prepare("PUT", "/v1/stream/orders/1", json);
  await node.prepare("PUT", "/orders/1/fold", json, '{"builtin":"latest-by-key"}');
  for (const [end, status] of [["stays", 200], ["expires", 503], ["is removed", 503]] as const) {
    const { promise, resolve } = Promise.withResolvers<void>();
    node.folding = promise;
    const endMs = clock.wallMs() + (end === "expires" ? 1_000 : HOUR_MS);
    node.allow({ tenant: { ...TENANT, expires_at: new Date(endMs).toISOString() } });
    await node.prepare("POST", "/orders/1", json, "1");
    const asked = node.begin({ method: "GET", path: "/orders/1/state", headers: bearer("tenant") });
    await clock.run(BRIEF_MS);
    if (end === "is removed") node.allow({});
    resolve();
    const response = await clock.until(asked);
    await response.body?.cancel();
    assert.equal(response.status, status, `the token ${end}`);
  }
});

Deno.test("every read of a stream waits for its turn, and is refused if its token ends meanwhile", async () => {
  const reads = routeRequests().filter(({ name, isPublic }) =>
    /^GET .*(\{stream\}|\/__ursula\/live|\/proxy\/\{id\})/.test(name) && !isPublic
  );
  assert.ok(reads.length > 20);
  await using node = await GuardedNode.start();
  const { clock, runtime: { fanOut } } = node.given;
  await tryAll(node, async (trial) => {
    // Uses up the slice, and holds the next one back.
    const { afterIo } = clock, nextSlices: (() => void)[] = [];
    await clock.run(1);
    clock.afterIo = (callback) => void nextSlices.push(callback);
    fanOut.charge(Infinity);
    const followed = await trial.send();
    const waits = fanOut.waiting > 0;
    node.allow({});
    clock.afterIo = afterIo;
    for (const slice of nextSlices) slice();
    await trial.wait();
    assert.ok(waits, "it doesn't wait");
    assert.match(followed.text, /token has expired or changed/);
  }, reads);
});

/** What the node stores for its users, by kind. */
function storedBy({ given: { groups } }: GuardedNode): Record<string, number> {
  const stored = { streams: 0, bytes: 0, inputs: 0, modules: 0 };
  for (const { state } of groups) {
    stored.modules += state.folds.modules.size;
    for (const { bytes, rare } of state.streams.values()) {
      stored.streams++;
      stored.bytes += bytes;
      stored.inputs += rare?.inputs?.size ?? 0;
    }
  }
  return stored;
}

Deno.test("no request stores more for a caller that has no room", async () => {
  await using node = await limited({ bucketBytes: 1 });
  // Workers get the events of others, and the node writes to their wake stream.
  const requests = routeRequests().filter(({ name }) => !/\/(claim|release)$/.test(name));
  for (const isChunked of [false, true]) {
    await tryAll(node, async (trial) => {
      await trial.sendOther("POST", "/v1/proxy", { headers: ASKING });
      await node.endAnswers();
      await node.given.clock.run(1_000);
      const before = storedBy(node);
      const followed = await trial.send({ isChunked });
      if (followed.status !== 507) assertServed(trial, followed);
      else assert.ok(trial.request.row.stores !== "nothing");
      for (const [kind, count] of Object.entries(storedBy(node))) {
        assert.ok(count <= (before[kind] ?? 0), `more ${kind} after ${followed.status}`);
      }
    }, sentSo(requests, isChunked));
  }
});

Deno.test("every route refuses names that no path can have", async () => {
  await using node = await GuardedNode.start();
  const names = ["a%00b", "a%2F..%2Fb", "%ED%A0%80", "x".repeat(65_000)];
  let routes = 0;
  await tryAll(node, async (trial) => {
    const { pattern, query = "" } = trial.request;
    for (const name of shareOf(names, routes++ % 2, 2)) {
      const paths = Array.from(pattern.matchAll(/\{\w+\}/g), ([part]) =>
        // The id of a subscription is no part of a stream's path.
        part === "{id}" && name.includes("..")
          ? []
          : `${pathOf(pattern, { [part]: name })}?${query}`).flat();
      const named = /\b(awareness|stream)=[^&]*/.exec(query);
      if (named) paths.push(`${pathOf(pattern)}?${query.replace(named[0], `${named[1]}=${name}`)}`);
      for (const path of paths) {
        const { status = 200 } = await trial.send({ path });
        assert.ok(status >= 400 && status < 500, `${status} for ${path.slice(0, 80)}`);
      }
    }
  });
  const keys = node.given.groups.flatMap(({ state }) => [...state.streams.keys()]);
  assert.deepEqual(keys.filter((key) => streamKeyOf("", key) !== key), []);
});
