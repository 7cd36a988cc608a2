/**
 * Commands that lead to every kind of record in a stored state, and to every field in it.
 *
 * @module
 */

import type { AppendStream, Command, CreateStream } from "../commands.ts";
import { draftKeyOf } from "../copies/drafts.ts";
import type { GroupState } from "../state.ts";
import { replacing, stepOf } from "./copy_steps_test.ts";

/** Group time of the first entry. Each following entry is one second later. */
const BEGAN_MS = 1_763_700_000_123;

const encoder = new TextEncoder();

function bodyOf(text: string, lengths?: readonly number[]) {
  const bytes = encoder.encode(text);
  return { data: { slab: { bytes }, start: 0, end: bytes.length }, lengths };
}

function create(key: string, more: Partial<CreateStream> = {}): CreateStream {
  return { type: "create", key, contentType: "text/plain", closed: false, ...more };
}

function append(key: string, text: string, more: Partial<AppendStream> = {}): AppendStream {
  const body = text === "" ? undefined : bodyOf(text);
  return { type: "append", key, contentType: "text/plain", closed: false, body, ...more };
}

const JSON_TYPE = "application/json";
const producer = { id: "p\u00e9", epoch: 70_000, seq: 0 };

type Known = Pick<GroupState, "find" | "index" | "streams" | "folds" | "subscriptions">;

/** A command, or a function that creates one from the current state. */
type Step = Command | ((state: Known) => Command);

function incarnationOf(state: Pick<GroupState, "find">, key: string): string {
  const facts = state.find(key);
  return "incarnation" in facts ? facts.incarnation : "";
}

/** Commands that all releases support. The comments are the indexes of the entries. */
const FIRST: Step[] = [
  /* 1 */ { type: "set_bucket", bucket: "demo", phase: "open", version: 2 },
  /* 2 */ { type: "set_bucket", bucket: "work", phase: "open", version: 4 },
  /* 3 */ { type: "set_bucket", bucket: "gone", phase: "closed", version: 6 },
  /* 4 */ { type: "intend_bucket", bucket: "new", action: "create" },
  /* 5 */ create("demo/empty"),
  /* 6 */ create("demo/text", { body: bodyOf("hello"), ttlSeconds: 60 }),
  /* 7 */ append("demo/text", "world", { producer, streamSeq: "s1" }),
  /* 8 */ append("demo/text", "!", { producer: { id: "q", epoch: 0, seq: 0 } }),
  /* 9 */ create("demo/json", {
    contentType: JSON_TYPE,
    body: bodyOf("1,22,333,", [2, 3, 4]),
    expiresAtMs: 4_000_000_000_000,
  }),
  /* 10 */ append("demo/json", "4,", { contentType: JSON_TYPE }),
  /* 11 */ create("work/closed", { body: bodyOf("x") }),
  /* 12 */ append("work/closed", "end", { closed: true, producer }),
  /* 13 */ create("demo/fork", { fork: { source: "demo/text", offset: 5, subOffset: 2 } }),
  /* 14 */ append("demo/fork", "own"),
  /* 15 */ create("work/source", { body: bodyOf("kept") }),
  /* 16 */ create("demo/heir", { fork: { source: "work/source", subOffset: 0 } }),
  /* 17 */ { type: "delete", key: "work/source" },
  /* 18 */ { type: "reserve", key: "demo/away", target: 5, deadlineMs: BEGAN_MS + 90_000 },
  /* 19 */ { type: "reserve", key: "demo/linked", target: 6, deadlineMs: BEGAN_MS + 90_000 },
  /* 20 */ { type: "link", key: "demo/linked", token: 19 },
  /* 21 */ create("work/errand", {
    fork: { source: "demo/text", subOffset: 0 },
    reservation: { home: 7, token: 99, deadlineMs: BEGAN_MS + 90_000 },
  }),
  /* 22 */ { type: "delete", key: "work/errand" },
  /* 23 */ create("work/fork", {
    fork: { source: "demo/text", subOffset: 0 },
    reservation: { home: 8, token: 98, deadlineMs: BEGAN_MS + 90_000 },
  }),
  /* 24 */ create("demo/cold", { contentType: JSON_TYPE, body: bodyOf("1,22,", [2, 3]) }),
  /* 25 */ append("demo/cold", "333,", { contentType: JSON_TYPE }),
  /* 26 */ append("demo/cold", "4,", { contentType: JSON_TYPE }),
  /* 27 */ (state) => ({
    type: "flush",
    object: { number: 4, term: 2, length: 100 },
    ranges: [{
      key: "demo/cold",
      incarnation: incarnationOf(state, "demo/cold"),
      from: 0,
      to: 9,
      at: 7,
    }],
  }),
  /* 28 */ { type: "condemn", below: 3, numbers: [5, 6] },
  /* 29 */ {
    type: "stage",
    object: { number: 8, term: 2, length: 10 },
    at: 0,
    body: bodyOf("part"),
  },
  /* 30 */ create("demo/trimmed", { body: bodyOf("before") }),
  /* 31 */ append("demo/trimmed", "after"),
  /* 32 */ {
    type: "publish",
    key: "demo/trimmed",
    offset: 6,
    contentType: "text/plain",
    object: { number: 9, term: 3, length: 20 },
    digest: "digest",
  },
  /* 33 */ create("demo/big", { body: bodyOf("0123456789".repeat(7_000)) }),
];

const settings = {
  fold: "latest-by-key",
  contentType: JSON_TYPE,
  takes: "all",
  storeEvery: 10,
  trims: false,
} as const;
const MODULE = "9f".repeat(32);

function subscribe(id: string, more: object = {}): Command {
  return {
    type: "subscribe",
    id,
    digest: "d",
    delivery: "webhook",
    url: "https://example.com/hook",
    leaseMs: 30_000,
    origin: "http://localhost:4437",
    links: ["demo/text", "demo/json"],
    ...more,
  } as Command;
}

function folded(state: Pick<GroupState, "find" | "streams" | "folds">, key: string) {
  const stream = state.streams.get(key);
  const fold = stream && state.folds.of(stream)?.version;
  if (fold === undefined) throw new Error(`${key} has no fold`);
  return { key, incarnation: incarnationOf(state, key), fold, origin: 0 };
}

/** Commands of command version 4. */
const LATER: Step[] = [
  { type: "use_version", version: 4 },
  subscribe("demo/hook"),
  subscribe("/all", {
    delivery: "pull-wake",
    url: undefined,
    pattern: "**",
    wakeStream: "demo/wake",
    description: "all of it",
    links: [],
  }),
  {
    type: "open_cursors",
    id: "demo/hook",
    version: 35,
    revision: 35,
    home: 3,
    links: ["demo/text", "demo/json"],
  },
  {
    type: "open_cursors",
    id: "/all",
    version: 36,
    revision: 36,
    home: 3,
    pattern: "**",
    wakeStream: "demo/wake",
    links: [],
  },
  append("demo/text", "event"),
  { type: "report_pending", group: 3, backlogs: [{ id: "demo/hook", version: 35, since: 39 }] },
  {
    type: "lease",
    id: "demo/hook",
    action: "wake",
    generation: 35,
    wakeId: "w1",
  },
  { type: "offer_streams", id: "demo/hook", version: 35, generation: 36, limit: 9 },
  {
    type: "lease",
    id: "demo/hook",
    action: "fail",
    generation: 36,
    wakeId: "w1",
    delayMs: 500,
    problem: "refused",
  },
  { type: "report_drained", id: "demo/hook", version: 35, group: 5, since: 2 },
  { type: "lease", id: "/all", action: "claim", generation: 36, wakeId: "w2", worker: "me" },
  { type: "close_cursors", id: "demo/old", revision: 3 },
  { type: "set_signing_keys", version: 0, keys: '{"keys":[]}' },
  { type: "resume", beside: "life" },
  { type: "fold", key: "demo/json", settings, body: undefined },
  { type: "fold", key: "demo/fork", settings: { ...settings, fold: MODULE }, body: bodyOf("wasm") },
  {
    type: "fold_bucket",
    bucket: "work",
    version: 0,
    settings: { ...settings, trims: true, takes: "bytes" },
    body: undefined,
  },
  (state) => ({
    type: "store_state",
    ...folded(state, "demo/json"),
    position: 5,
    object: { number: 20, term: 3, length: 12 },
    digest: "state",
  }),
  (state) => ({
    type: "fail_fold",
    ...folded(state, "demo/fork"),
    position: 7,
    reason: "trapped",
    detail: "unreachable",
  }),
];

const parallel = { concurrency: 3, maxAttempts: 2, deadLetters: "work/failures" };
const SHARED = "work/shared";

function versionOf({ subscriptions }: Known): number {
  return subscriptions.get(SHARED)?.version ?? 0;
}

/** Gives a worker a stream, and its event fails. */
function fail(generation: number, as: "failed" | "expired"): Step[] {
  return [
    (state) => ({
      type: "offer_streams",
      id: SHARED,
      version: versionOf(state),
      generation,
      limit: 1,
    }),
    (state) => {
      const end = { as, error: "no tea", until: 12 };
      const version = versionOf(state);
      return { type: "ack", id: SHARED, version, generation, end, acks: [] };
    },
  ];
}

/** Commands of command version 6. */
const SHARING: Step[] = [
  { type: "use_version", version: 6 },
  subscribe("work/named", { creator: "ops", links: [] }),
  { type: "place", version: 0, table: "nodes" },
  { type: "intend_bucket", bucket: "small", action: "create", group: 5 },
  append("demo/empty", "", { input: { input: "work/b", from: "-1", to: "9~f.0.1" } }),
  subscribe(SHARED, { pattern: "demo/*", parallel, past: 0, links: [] }),
  (state) => {
    const version = versionOf(state);
    const cursorSet = {
      id: SHARED,
      version,
      revision: version,
      home: 3,
      pattern: "demo/*",
      parallel,
    };
    return { type: "open_cursors", ...cursorSet, past: 0, links: [] };
  },
  append("demo/text", "first"),
  append("demo/fork", "second"),
  append("demo/trimmed", "third"),
  (state) => {
    const backlogs = [{ id: SHARED, version: versionOf(state), since: 3 }];
    return { type: "report_pending", group: 3, backlogs };
  },
  { type: "lease", id: SHARED, action: "claim", generation: 0, wakeId: "w3", worker: "me" },
  ...fail(7, "failed"),
  ...fail(8, "expired"),
  (state) => ({
    type: "offer_streams",
    id: SHARED,
    version: versionOf(state),
    generation: 9,
    limit: 1,
  }),
  (state) => {
    const incarnation = incarnationOf(state, "demo/json");
    const events = [{ key: "demo/json", incarnation, from: 0, until: 2 }];
    return { type: "retry", id: SHARED, version: versionOf(state), events };
  },
  subscribe("work/one", { links: [] }),
  (state) => {
    const revision = state.subscriptions.get("work/one")?.revision ?? 0;
    return { type: "settle_subscription", id: "work/one", revision };
  },
  (state) => {
    const revision = state.subscriptions.get("work/one")?.revision ?? 0;
    return { type: "configure", id: "work/one", revision, digest: "e", leaseMs: 1_000, parallel };
  },
  append("demo/cold", "55,", { contentType: JSON_TYPE }),
  (state) => ({
    type: "flush",
    object: { number: 22, term: 2, length: 100 },
    ranges: [{
      key: "demo/cold",
      incarnation: incarnationOf(state, "demo/cold"),
      from: 9,
      to: 14,
      at: 0,
    }],
  }),
  append("demo/cold", "6,", { contentType: JSON_TYPE }),
  append("demo/cold", "7,", { contentType: JSON_TYPE }),
  append("demo/cold", "", { contentType: JSON_TYPE, body: bodyOf("8,9,", [2, 2]) }),
  { type: "intend_bucket", bucket: "small", action: "retain", retention: { maxBytes: 1_000 } },
  create("small/limited", { body: bodyOf("12"), retention: { maxAgeSeconds: 60 } }),
  append("small/limited", "345"),
  (state) => ({
    type: "trim",
    cuts: [{ key: "small/limited", incarnation: incarnationOf(state, "small/limited"), to: 5 }],
  }),
];

/** Commands of command version 7. */
const BEGUN: Step[] = [
  { type: "use_version", version: 7 },
  (state) => {
    const version = versionOf(state);
    return { type: "ack", id: SHARED, version, generation: 9, begun: true, acks: [] };
  },
];

/** Commands up to version 8. */
const TURNS: Step[] = [
  { type: "use_version", version: 8 },
  subscribe("work/unreachable", { parallel, links: [] }),
  {
    ...{ type: "lease", id: "work/unreachable", action: "fail", generation: 0, wakeId: "" },
    ...{ delayMs: 1_000, problem: "no answer" },
  },
  ...fail(10, "failed"),
  create("work/demo/new"),
  append("work/demo/new", "fourth"),
  ...fail(11, "failed"),
  create("work/demo/next", { body: bodyOf("x") }),
  create("work/demo/last", { body: bodyOf("y") }),
  (state) => ({
    type: "offer_streams",
    id: SHARED,
    version: versionOf(state),
    generation: 12,
    limit: 1,
  }),
  (state) => {
    const claim = { id: SHARED, version: versionOf(state), generation: 12, acks: [] };
    return { type: "ack", ...claim, end: { as: "done" }, turn: 0, next: true };
  },
];

/** Commands up to version 10. */
const NEWEST: Step[] = [
  { type: "use_version", version: 10 },
  create("demo/spare", { body: bodyOf("rows"), retention: { maxBytes: 1 } }),
  { type: "fold", key: "demo/spare", settings: { ...settings, fold: "yjs" }, body: undefined },
  (state) => ({
    type: "store_state",
    ...folded(state, "demo/spare"),
    position: 4,
    object: { number: 900, term: 3, length: 4 },
    digest: "digest",
  }),
  { type: "fold", key: "demo/spare", settings: undefined, body: undefined },
];

const IN_2040 = { ms: Date.UTC(2040, 0, 1), isDelay: false, isHeld: false, mayDelete: false };

/** Scheduled messages, of command version 12. */
const WAITING: Step[] = [
  { type: "use_version", version: 12 },
  create("demo/later", { ttlSeconds: 1 }),
  append("demo/later", "delivered", { later: { ...IN_2040, ms: BEGAN_MS } }),
  ({ index }) => ({ type: "deliver", messages: [{ atMs: BEGAN_MS, index }] }),
  append("demo/later", "replaced", { later: { ...IN_2040, messageKey: "a", sender: "ada" } }),
  append("demo/later", "caf\u00e9", { later: { ...IN_2040, messageKey: "a", sender: "ada" } }),
  append("demo/later", "cancelled", { later: { ...IN_2040, messageKey: "b" } }),
  { type: "cancel_message", key: "demo/later", messageKey: "b", mayDelete: false },
  append("demo/later", "held", { later: { ...IN_2040, isHeld: true }, producer }),
  append("demo/json", "", {
    contentType: JSON_TYPE,
    body: bodyOf("5,66,", [2, 3]),
    later: IN_2040,
  }),
  { type: "expire", keys: ["demo/later"] },
];

const MAILER = { id: "demo/mailer", version: 1 } as const;

/** Dead letters and lost events, of command version 14. */
const LETTERS: Step[] = [
  { type: "use_version", version: 14 },
  create("demo/mails", { body: bodyOf("old") }),
  {
    type: "open_cursors",
    ...MAILER,
    revision: 1,
    home: 3,
    parallel,
    links: ["demo/mails", "demo/claimed", "demo/unclaimed"],
  },
  create("demo/claimed", { body: bodyOf("a"), ttlSeconds: 1 }),
  create("demo/unclaimed", { body: bodyOf("b"), ttlSeconds: 1 }),
  { type: "offer_streams", ...MAILER, generation: 1, limit: 1 },
  (state) => {
    const key = "demo/mails", incarnation = incarnationOf(state, key);
    const events = [{ key, incarnation, from: 0, until: 3, isTracked: false }];
    const place = { incarnation: "f.0.1", offset: 200 };
    return { type: "change_letters", ...MAILER, action: "retry", place, events };
  },
  { type: "expire", keys: ["demo/claimed", "demo/unclaimed"] },
  (state) => {
    const loss = { messages: 2, atMs: BEGAN_MS, key: "demo/json" };
    return { type: "report_loss", id: SHARED, version: versionOf(state), group: 1, loss };
  },
];

const MAILS_DRAFT = draftKeyOf("demo/mails"), UNFINISHED = draftKeyOf("demo/unfinished");
const COPIED_MESSAGE = { at_ms: IN_2040.ms, index: 7, key: "a", sender: "ada", body: "later" };

/** Drafts, holds and transfers, of command version 16. */
const COPIES: Step[] = [
  { type: "use_version", version: 16 },
  append("demo/later", "due", { later: { ...IN_2040, ms: BEGAN_MS } }),
  ({ index, streams }) => ({
    type: "deliver",
    messages: [{ atMs: BEGAN_MS, index, stream: streams.get("demo/later")?.index }],
  }),
  { type: "record_transfer", id: "restore demo/", json: '{"kind":"restore"}' },
  subscribe("demo/copied", { copy: { of: "source", generation: 9 } }),
  create(UNFINISHED, { ttlSeconds: 3_600 }),
  (state) => stepOf(state, UNFINISHED, { scheduled: [COPIED_MESSAGE] }, ["half"]),
  create(MAILS_DRAFT, { ttlSeconds: 3_600 }),
  (state) => stepOf(state, MAILS_DRAFT, { times: [1, BEGAN_MS - 9, 1, BEGAN_MS] }, ["one", "two"]),
  (state) => {
    const letter = {
      from: 0,
      to: 3,
      retried: true,
      replay: false,
      incarnation: "s.0.2",
      offset: 90,
    };
    return stepOf(state, MAILS_DRAFT, {
      lineage: [
        { incarnation: "s.0.1", shift: 0, to: 3 },
        { incarnation: "t.0.1", shift: 5, to: 11 },
      ],
      seq: "s2",
      producers: [producer],
      inputs: [{ input: "work/b", position: "9~s.0.3" }],
      scheduled: [COPIED_MESSAGE],
      cursors: [{
        subscription: MAILER.id,
        position: 6,
        letters: [letter],
        adopted: [3],
        exact: true,
      }],
      live: true,
      publish: { replaces: replacing(state, MAILS_DRAFT), ttl: 60, max_bytes: 1_000 },
    }, ["three"]);
  },
];

const RELEASES = [FIRST, LATER, SHARING, BEGUN, TURNS, NEWEST, WAITING, LETTERS, COPIES];

/** Applies all commands up to a release: 0 is the first one, 8 the current one. */
export function applyHistory(state: GroupState, release: number): void {
  for (const step of RELEASES.slice(0, release + 1).flat()) {
    const command = typeof step === "function" ? step(state) : step;
    const index = state.index + 1;
    const outcome = state.apply(command, index, BEGAN_MS + 1_000 * index);
    if ("refused" in outcome || "unproven" in outcome) {
      throw new Error(`entry ${index} (${command.type}) has failed: ${JSON.stringify(outcome)}`);
    }
  }
}
