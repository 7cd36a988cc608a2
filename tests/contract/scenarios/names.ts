/**
 * A name that looks like a route behaves like any other name, or the client refuses the operation
 * without a request. The server's own router tells what each request would have touched.
 */

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { routeOf } from "../../../http/routes.ts";
import { bucketOf, isRegularBucketId, isReservedBucketId } from "../../../protocol/names.ts";
import { type Route, streamKeyOf } from "../../../protocol/path.ts";
import { isLong } from "../../long.ts";
import { pass } from "../faults.ts";
import { anyRequest } from "../network.ts";
import type { Command, Feature } from "../protocol.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { ROUTE_WORDS } from "../route_words.ts";

/** Segments that a URL drops or splits, unless the client refuses or encodes them. */
const ODD_WORDS = ["", ".", "..", "%2e%2e", "a%2Fb", "a?b", "a#b", "a\\b"];
const WORDS = [...ROUTE_WORDS, ...ODD_WORDS];

/** Each of these has a path that belongs to another resource. */
const COLLIDING_STREAMS = [
  "streams",
  "shop/streams",
  ...["stream", "streams", "append-batch", "proxy", "state", "yjs"].map((word) => `v1/${word}`),
  "__ds/subscriptions/state",
  "__ursula/backups",
];
/** The long run tries each word as a stream in these buckets. */
const BUCKETS = ["v1", "__ursula", "shop"];
const RANDOM_STREAMS = fc.array(fc.constantFrom(...WORDS), { minLength: 1, maxLength: 4 })
  .map((segments) => segments.join("/"));

/** Every valid stream has a route for these. */
const NEVER_REFUSED = ["create", "append", "appendBatch", "read", "last", "close", "delete"];
const NEEDS: Partial<Record<Command["op"], Feature>> = {
  appendBatch: "append batch",
  deleteFold: "fold removal",
  schedule: "scheduled messages",
  signal: "signals",
  unschedule: "scheduled messages",
  waiting: "scheduled messages",
};

/** A kind of resource that has names. */
interface Kind {
  readonly needs?: readonly Feature[];
  names(): string[];
  /** Returns a new name that collides with nothing. */
  plainName(context: Context): string;
  isValid(name: string): boolean;
  /** Every operation on a resource, in an order in which all succeed. */
  commands(name: string, context: Context): Command[];
  /** Whether an operation on this name may send a request to this route. */
  owns(name: string, route: Route): boolean;
}

const SAMPLED_STREAMS = await fc.sample(RANDOM_STREAMS, { numRuns: isLong ? 150 : 15 });

const KINDS: Record<string, Kind> = {
  stream: {
    names: () => [
      ...COLLIDING_STREAMS,
      ...isLong ? BUCKETS.flatMap((bucket) => WORDS.map((word) => `${bucket}/${word}`)) : [],
      ...SAMPLED_STREAMS,
    ],
    plainName: ({ bucket }) => `${bucket}/${crypto.randomUUID()}`,
    isValid: (name) => streamKeyOf("", name) !== undefined,
    commands: (stream) => [
      { op: "create", stream },
      { op: "append", stream, message: { a: 1 } },
      { op: "appendBatch", stream, messages: [{ b: 2 }, { c: 3 }] },
      { op: "setFold", stream },
      { op: "state", stream },
      { op: "deleteFold", stream },
      { op: "schedule", stream, message: { d: 4 }, key: "key" },
      { op: "waiting", stream },
      { op: "unschedule", stream, key: "key" },
      { op: "signal", stream, channel: "state", message: 1 },
      { op: "last", stream, count: 5 },
      { op: "saveCheckpoint", stream, state: { a: 1 }, offset: "8".padStart(20, "0") },
      { op: "deleteCheckpoint", stream },
      { op: "read", stream, live: false, from: "checkpoint" },
      { op: "publishSnapshot", stream, state: { a: 1 }, offset: "8".padStart(20, "0") },
      { op: "read", stream, live: false, snapshots: true },
      { op: "close", stream },
      { op: "delete", stream },
    ],
    owns: (name, { pattern, key }) =>
      pattern.startsWith("/{bucket}/{stream}") && key === streamKeyOf("", name),
  },
  bucket: {
    names: () => WORDS,
    plainName: ({ bucket }) => `${bucket}-${crypto.randomUUID()}`,
    isValid: (name) => isRegularBucketId(name) && !isReservedBucketId(name),
    commands: (bucket) => [
      { op: "configure", bucket },
      { op: "setQuota", bucket, folder: "unused", quota: 5_000 },
      { op: "usage", bucket, folder: "unused" },
      { op: "list", bucket },
    ],
    owns: (name, { bucket, key }) => bucket !== "" && bucket === name && key === "",
  },
  subscription: {
    needs: ["workers"],
    names: () => [...WORDS, "other/claim"],
    plainName: () => crypto.randomUUID(),
    isValid: (name) => !["", ".", ".."].includes(name),
    commands: (subscription, { stream: pattern }) => [
      { op: "subscribe", subscription, pattern, leaseMs: 30_000 },
      { op: "lost", subscription },
      { op: "failed", subscription },
      { op: "unsubscribe", subscription },
    ],
    owns: (name, { key }) => key === `/${name}` || bucketOf(key) === "_wakes",
  },
};

/** What a command has done. */
interface Step {
  readonly op: string;
  readonly requests: readonly { readonly method: string; readonly path: string }[];
  /** Whether it has failed without a request. */
  readonly isRefused: boolean;
  /** The part of its outcome that doesn't depend on the name. */
  readonly result: unknown;
}

/** Runs the commands for a name, except those in `skipped`. */
type RunAll = (name: string, skipped?: readonly string[]) => Promise<Step[]>;

async function runnerOf(context: Context, kind: Kind): Promise<RunAll> {
  const { client, network } = context;
  const features = await client.run({ op: "features" }) as Feature[];
  const seen = network.inject(anyRequest, pass).requests;
  return async (name, skipped = []) => {
    const steps: Step[] = [];
    for (const command of kind.commands(name, context)) {
      const { op } = command, feature = NEEDS[op], before = seen.length;
      if (skipped.includes(op) || (feature && !features.includes(feature))) continue;
      const call = client.start(command);
      const { value, error } = await call.ended();
      const requests = seen.slice(before);
      const snapshots = call.batches.flatMap(({ snapshot }) => snapshot ?? []);
      // Other scenarios create streams in the buckets that are listed here.
      const success = op === "list" ? {} : { value, messages: call.messages, snapshots };
      const result = error ? { error: error.code ?? error.message } : success;
      steps.push({ op, requests, isRefused: !!error && requests.length === 0, result });
    }
    return steps;
  };
}

/** Describes each request that has reached another resource. */
function straysIn(steps: readonly Step[], kind: Kind, name: string): string[] {
  return steps.flatMap(({ op, requests }) =>
    requests.flatMap(({ method, path }) => {
      const route = routeOf(path, true);
      return typeof route === "string" || kind.owns(name, route)
        ? []
        : `${op} sent ${method} ${path}, which is ${route.pattern} of "${
          route.key || route.bucket
        }"`;
    })
  );
}

/** Describes each result that differs from `plain`, which has the steps that weren't refused. */
function differencesIn(steps: readonly Step[], plain: readonly Step[]): string[] {
  const usual = [...plain];
  return steps.flatMap(({ op, isRefused, result }) => {
    if (isRefused) return NEVER_REFUSED.includes(op) ? `${op} was refused` : [];
    const expected = usual.shift()?.result;
    return isDeepStrictEqual(result, expected)
      ? []
      : `${op} gave ${JSON.stringify(result)} instead of ${JSON.stringify(expected)}`;
  });
}

export const NAMES: Scenario[] = forEach(KINDS, (what, kind) => ({
  name: `a ${what} whose name consists of route words behaves like any other, or is refused`,
  needs: kind.needs,
  async run(context) {
    const runAll = await runnerOf(context, kind);
    const usual = await runAll(kind.plainName(context));
    assert.deepEqual(usual.filter(({ result }) => "error" in Object(result)), []);
    const problems: string[] = [];
    for (const name of new Set(kind.names())) {
      const steps = await runAll(name);
      const found = straysIn(steps, kind, name);
      if (kind.isValid(name)) {
        const refused = steps.filter(({ isRefused }) => isRefused).map(({ op }) => op);
        const plain = refused.length ? await runAll(kind.plainName(context), refused) : usual;
        found.push(...differencesIn(steps, plain));
      }
      problems.push(...found.map((problem) => `"${name}": ${problem}`));
    }
    assert.ok(problems.length === 0, problems.join("\n"));
  },
}));
