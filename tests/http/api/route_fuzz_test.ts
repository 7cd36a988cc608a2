/**
 * Damages the requests in `route_requests.ts`, and the claims of tokens. None may cause an internal
 * error, or take longer than its size explains. `fuzz_test.ts` does the same for HTTP itself.
 *
 * `URSULA_FUZZ_SEED=…` repeats the requests of a run. `URSULA_FUZZ_ROUNDS=…` sets its length.
 */

import assert from "node:assert/strict";
import process from "node:process";
import * as fc from "fast-check";
import type { JWTPayload } from "jose";
import { PERMISSIONS } from "../../../http/auth/stream_permissions.ts";
import { bearer } from "../../fixtures/tokens.ts";
import { isLong } from "../../long.ts";
import { GuardedNode, type Sent, UPSTREAMS } from "../guarded_node.ts";
import { prepared, routeRequests } from "../route_requests.ts";

const SEED = Number(Deno.env.get("URSULA_FUZZ_SEED") ?? Date.now() % 2 ** 31);
const ROUNDS = Number(Deno.env.get("URSULA_FUZZ_ROUNDS") ?? (isLong ? 10_000 : 30));
/** Each round damages one request in this many ways. */
const REQUESTS_PER_ROUND = 12;

/** The time that a request can take, and that for each of its bytes. Work on pairs of them takes more. */
const BASE_MS = 100;
const MS_PER_BYTE = 0.002;
/** About the most that the runtimes accept in the head of a request. */
const LONG = 60_000;
/** Simulated time runs on while another thread checks a signature. */
const WAIT_MS_MAX = 24 * 3_600_000;

const PARAMETERS = ("offset live cursor timeout_ms max_bytes last since until incarnation prefix " +
  "after limit snapshot_every trim input token awareness stream pattern from id ids secret " +
  "expires signature action key").split(" ");
const HEADERS = ("content-type accept authorization prefer origin range if-match if-none-match " +
  "last-event-id forwarded x-forwarded-for producer-id producer-epoch producer-seq stream-seq " +
  "stream-ttl stream-expires-at stream-closed stream-input stream-incarnation stream-replace " +
  "stream-forked-from stream-fork-offset stream-fork-sub-offset stream-max-age stream-max-bytes " +
  "stream-deliver-at stream-delay stream-message-key stream-held stream-copy-progress " +
  "stream-copy-previous stream-copy-wake stream-copy-start stream-copy-base " +
  "stream-copy-draft stream-copy-of " +
  "upstream-url upstream-method upstream-authorization host x-forwarded-host x-forwarded-proto")
  .split(" ");
const FIELDS = ("type pattern streams wake_stream webhook lease_ttl_ms description concurrency " +
  "max_attempts dead_letter_stream since worker wake_id generation acks done next begun failed " +
  "from builtin snapshot_every trim compact kind source run synced_ms __proto__").split(" ");

/** What has a meaning somewhere. */
const piece = fc.oneof(
  fc.constantFrom(..."/.*%~,;=&:\"'\\[]{}()?+-_ \t0a9é"),
  fc.constantFrom(
    ...["**/", "*/", "a/", "../", "//", "%00", "%2F", "%ff", "%ED%A0%80", "\\ud800", "-1", "now"],
    ...["1e999", "9007199254740993", "00000000000000000002", "true", "null", "sse", "long-poll"],
    ...["orders/", "orders/1", "/v1/proxy/a?", "http://localhost:1/", "Bearer ", "W/", '{"a":'],
    ...["&stream=orders/1", "&from=-1", "application/json", "_snapshot", "__proto__"],
  ),
);
const pieces = fc.array(piece, { maxLength: 3 }).map((all) => all.join(""));
/** Some pieces, or many times the same ones between others. */
const text = fc.tuple(pieces, pieces, fc.constantFrom(0, 0, 0, 250, 1_000, LONG), pieces)
  .map(([start, repeated, length, end]) =>
    start + repeated.repeat(length / Math.max(1, repeated.length)) + end
  );
const value = fc.oneof(
  text,
  fc.jsonValue({ maxDepth: 2 }),
  fc.tuple(text, fc.constantFrom(1, 999))
    .map(([one, count]) => Array.from({ length: count }, (_, at) => one.slice(0, 999) + at)),
);

type Damage = (sent: Sent) => Sent;

/** Puts a text at some place of another, instead of some characters. */
const splice = fc.tuple(fc.nat(), fc.nat(3), text).map(([place, count, added]) => (old: string) => {
  const at = place % (old.length + 1);
  return old.slice(0, at) + added + old.slice(at + count);
});

const damage: fc.Arbitrary<Damage> = fc.oneof(
  text.map((asked): Damage => ({ path }) => (
    { method: "OPTIONS", path, headers: { "access-control-request-headers": asked } }
  )),
  splice.map((change): Damage => (sent) => ({ ...sent, path: `/${change(sent.path.slice(1))}` })),
  fc.tuple(fc.constantFrom(...PARAMETERS), text).map(([name, given]): Damage => (sent) => {
    const [path, query = ""] = sent.path.split("?");
    const others = query.split("&").filter((one) => !one.startsWith(`${name}=`));
    return { ...sent, path: `${path}?${others.join("&")}&${name}=${given}` };
  }),
  fc.tuple(fc.constantFrom(...HEADERS), splice).map(([name, change]): Damage => (sent) => (
    { ...sent, headers: { ...sent.headers, [name]: change(sent.headers?.[name] ?? "") } }
  )),
  // A route's own headers are rarely chosen from the long list.
  fc.tuple(fc.nat(), splice).map(([place, change]): Damage => (sent) => {
    const own = Object.entries(sent.headers ?? {}),
      [name = "accept", old = ""] = own[place % own.length] ?? [];
    return { ...sent, headers: { ...sent.headers, [name]: change(old) } };
  }),
  splice.map((change): Damage => (sent) => {
    const { body } = sent;
    const old = typeof body === "string" ? body : body && new TextDecoder().decode(body);
    return { ...sent, body: old && change(old) };
  }),
  fc.tuple(fc.constantFrom(...FIELDS), value).map(([name, given]): Damage => (sent) => {
    const { body } = sent;
    if (typeof body !== "string" || !body.endsWith("}") || body === "{}") return sent;
    return { ...sent, body: `${body.slice(0, -1)},"${name}":${JSON.stringify(given)}}` };
  }),
);

const claims = fc.record(
  {
    sub: value,
    ursula_streams: fc.oneof(
      value,
      fc.array(text, { maxLength: 4 }).map((patterns) =>
        Object.fromEntries(
          patterns.map((pattern) => [`orders/${pattern.slice(0, 999)}`, PERMISSIONS]),
        )
      ),
    ),
    ursula_upstreams: value,
    ursula_limits: fc.dictionary(
      fc.constantFrom("requests", "bucket_bytes", "subscriptions"),
      value,
    ),
  },
  { requiredKeys: [] },
);

/** The time that this thread has worked. Other processes and tests don't change it. */
function workMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

/** Sends a request, and returns its status and how long it has taken. */
async function attempt(node: GuardedNode, sent: Sent): Promise<{ status: number; ms: number }> {
  const startMs = workMs();
  const { status, body } = await node.given.clock.until(node.begin(sent), WAIT_MS_MAX);
  await node.given.clock.until(body?.cancel() ?? Promise.resolve());
  return { status, ms: workMs() - startMs };
}

Deno.test("no damaged request causes an internal error, or takes longer than its size explains", async () => {
  console.log(`seed ${SEED}, ${ROUNDS} rounds`);
  const limits = { connections: 100, bucketBytes: 2 ** 40 };
  await using node = await GuardedNode.start({ limits, longPollTimeoutMs: 20 });
  const permissions = { buckets: ["orders", "proxy"], upstreams: UPSTREAMS };
  const streams = { "orders/**": PERMISSIONS, "proxy/**": PERMISSIONS };
  node.allow({ user: { ...permissions, streams } }, { ...permissions, scopes: ["read", "write"] });
  const damages = fc.array(damage, { minLength: 1, maxLength: 2 });
  const round = fc.tuple(
    fc.constantFrom(...routeRequests()),
    fc.array(damages, { minLength: REQUESTS_PER_ROUND, maxLength: REQUESTS_PER_ROUND }),
    fc.oneof({ arbitrary: fc.constant(undefined), weight: 3 }, claims),
  );
  const kinds = new Set<number>();
  for (const [request, all, claimed] of await fc.sample(round, { seed: SEED, numRuns: ROUNDS })) {
    const token = claimed === undefined
      ? bearer("user")
      : { authorization: `Bearer ${await node.sign(claimed as JWTPayload)}` };
    const intact = await prepared(node, request, token);
    for (const damages of all) {
      const sent = damages.reduce((sent, damage) => damage(sent), intact);
      const whole = JSON.stringify(sent);
      const fail = (why: string) => {
        const short = whole.replace(/(.{1,40}?)\1{9,}/g, "($1)…").slice(0, 1_000);
        assert.fail(`seed ${SEED}: ${why} for ${whole.length} bytes: ${short}`);
      };
      // A pause for garbage, or code that runs for the first time, doesn't happen three times.
      for (let tries = 1;; tries++) {
        const { status, ms } = await attempt(node, sent);
        const [error] = node.given.errors.splice(0);
        if (error !== undefined || status >= 500) fail(`${status} (${error})`);
        kinds.add(Math.floor(status / 100));
        if (ms <= BASE_MS + whole.length * MS_PER_BYTE) break;
        if (tries === 3) fail(`${ms} ms`);
        await prepared(node, request, token);
      }
    }
  }
  assert.ok(kinds.has(2) && kinds.has(4), "some are accepted, and some refused");
});
