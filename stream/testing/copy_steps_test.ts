/**
 * Steps of copies: one that fits a stream, and random ones for `feature_steps_test.ts`.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { CommandOf } from "../commands.ts";
import { draftKeyOf, finalKeyOf, isDraft } from "../copies/drafts.ts";
import { type CopiedCursor, type Manifest, packStep } from "../copies/manifest.ts";
import { fingerprintOf } from "../copies/publish.ts";
import { sliceOf } from "../hot/log.ts";
import type { GroupState } from "../state.ts";
import type { Choose, Maker } from "./feature_steps_test.ts";

type Streams = Pick<GroupState, "streams">;

/** Returns a step that expects the stream as it is, unless `more` says otherwise. Messages are ASCII. */
export function stepOf(
  { streams }: Streams,
  key: string,
  more: Partial<Manifest> = {},
  messages: readonly string[] = [],
): CommandOf<"copy_step"> {
  const { incarnation = "", tail = 0, rare, type } = streams.get(key) ?? {};
  const revision = rare?.copy?.revision ?? 0;
  const manifest = { incarnation, revision, tail, progress: `${revision}`, note: "note", ...more };
  const data = sliceOf(new TextEncoder().encode(messages.join("")));
  const lengths = messages.map(({ length }) => length);
  const body = packStep(manifest, lengths.length > 0 ? { data, lengths } : undefined);
  const contentType = type?.text ?? "text/plain";
  return { type: "copy_step", key, contentType, body, ...more.extends && { isExtension: true } };
}

/** Returns what a step must name to extend the stream at a path, if there is one. */
export function extending({ streams }: Streams, key: string): Manifest["extends"] {
  const copy = streams.get(finalKeyOf(key)), revision = copy?.rare?.copy?.revision ?? 0;
  return copy && { incarnation: copy.incarnation, tail: copy.tail, revision };
}

/** Returns what a publication must name to replace the stream at a path, if there is one. */
export function replacing({ streams }: Streams, key: string) {
  const old = streams.get(finalKeyOf(key));
  return old && { incarnation: old.incarnation, tail: old.tail, written_ms: old.lastWriteAtMs };
}

const createDraft: Maker = (_, one) => ({
  type: "create",
  ...one(
    { key: draftKeyOf(one("demo/a", "demo/b", "work/c")), contentType: "text/plain" },
    { key: draftKeyOf(one("demo/j", "work/k")), contentType: "application/json" },
  ),
  closed: false,
  ttlSeconds: one(1, 3_600),
});

/** Letters and positions can be anywhere, because a request can name any. */
function cursorOf(subscription: string, tail: number, one: Choose): CopiedCursor {
  const letter = () => {
    const to = one(3, 6, tail, tail + 3), from = Math.max(0, to - one(3, 3, 4, 0));
    const place = { incarnation: "s.0.9", offset: to };
    return { from, to, retried: one(false, true), replay: one(false, true), ...place };
  };
  return {
    subscription,
    position: one(0, 3, tail, tail, tail + 3),
    letters: Array.from({ length: one(0, 1, 2) }, letter),
    adopted: one([], [], [3], [tail, 3, 3]),
    exact: one(undefined, true),
  };
}

const step: Maker = (state, one) => {
  const { streams, cursorSets, index, stampMs } = state, all = [...streams.values()];
  const stream = one(...all, ...all.filter(({ key, rare }) => isDraft(key) || rare?.copy));
  if (stream === undefined) return undefined;
  const messages = one([], ["12,"], ["12,", "34,", "56,"]);
  const { key } = stream, tail = stream.tail + 3 * messages.length;
  const producer = () => ({ id: one("p", "q"), epoch: one(0, 1), seq: one(0, 2) });
  // Few ids, so that streams share them, also with messages that this group schedules next.
  const id = () => ({ at_ms: one(5, 5, stampMs + 500), index: one(1, 2, index + 2) });
  const message = () => ({ ...id(), key: one(undefined, "a"), sender: "ada", body: "78," });
  const closed = one(true, ...Array.from({ length: 11 }, () => undefined));
  const recovery = index % 2 ? "r" : undefined;
  const old = replacing(state, key), replaced = streams.get(finalKeyOf(key));
  const fingerprint = replaced &&
    [undefined, "other", fingerprintOf(state, replaced)][Math.min(index % 8, 2)];
  return stepOf(state, key, {
    times: one(undefined, [1, 0, 1, 700], [2, stampMs + 9, 1, 5], [0, 900], [9]),
    lineage: one(undefined, [{
      incarnation: "s.0.1",
      shift: one(0, 1e6),
      to: one(3, tail, 999),
      recovery,
    }]),
    seq: one(undefined, "b", ""),
    closed,
    closed_by: one(undefined, closed && producer(), producer()),
    producers: Array.from({ length: one(0, 1, 2) }, producer),
    inputs: one(undefined, [{ input: "work/in", position: one(`${index}~x`, "-1", ""), recovery }]),
    cancelled: one(undefined, [id()]),
    scheduled: Array.from({ length: one(0, 1, 2) }, message),
    cursors: cursorSets.matching(finalKeyOf(key)).filter(() => one(true, true, false))
      .map(({ id }) => cursorOf(id, tail, one)),
    shared: one(undefined, true),
    live: one(undefined, true),
    wakes: one(undefined, true),
    ...state.commandVersion >= SINCE.extensions && isDraft(key) &&
      one({}, { extends: extending(state, key), splice: one(undefined, true) }),
    publish: one(undefined, {
      replaces: old && { ...old, fingerprint },
      ...one({}, {}, { ttl: 1 }, { expires_ms: stampMs + 900 }),
      ...one({}, {}, { max_age: 1 }, { max_bytes: 4, max_age: 0 }),
    }),
  }, messages);
};

/** Steps of command version 16. */
export const COPIES: Maker[] = [
  ...[createDraft, createDraft, step, step, step, step, step],
  ({ subscriptions }, one) => ({
    type: "resume_copies",
    prefix: one("", "demo/", "work/"),
    subscriptions: Array.from(subscriptions.all(), ({ id }) => id).filter(() => one(false, true)),
  }),
  ({ index }, one) => ({
    type: "record_transfer",
    id: one("copy ", "restore demo/"),
    json: one(undefined, `{"run":"${index}"}`),
  }),
];
