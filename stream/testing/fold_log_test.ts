/** A group with one stream, for the tests of folds. @module */

import assert from "node:assert/strict";
import { appendOf, bodyOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import type { Command, FoldConsent, FoldSettings } from "../commands.ts";
import { originOf } from "../folds/folds.ts";
import { GroupState } from "../state.ts";
import type { Stream } from "../stream.ts";

export const KEY = "demo/a";
export const SETTINGS: FoldSettings = {
  fold: "latest-by-key",
  contentType: "application/json",
  takes: "all",
  storeEvery: 10,
  trims: false,
};
export const TRIMMING = { ...SETTINGS, trims: true };

/** Applies commands to a group. */
export class Log {
  state = new GroupState({ group: 0, formation: "f" });

  /** Creates the open bucket `demo` and a stream in it. */
  constructor() {
    this.do(openBucketOf("demo"));
    this.do(createOf(KEY));
  }

  do(command: Command) {
    return this.state.apply(command, this.state.index + 1, this.state.stampMs + 1);
  }

  /** Changes the fold of a stream, with the consent to replace or discard. */
  change(settings: FoldSettings | undefined, consent: FoldConsent, key = KEY) {
    return this.do({ type: "fold", key, settings, body: undefined, ...consent });
  }

  bind(settings: FoldSettings | undefined, module?: string, key = KEY) {
    return this.do({ type: "fold", key, settings, body: module ? bodyOf(module) : undefined });
  }

  /** Like in the home group. */
  bindBucket(settings: FoldSettings | undefined, version = 0, bucket = "demo") {
    return this.do({ type: "fold_bucket", bucket, version, settings, body: undefined });
  }

  store(position: number, number = 100 + position, key = KEY, length = 3) {
    const stream = this.state.streams.get(key);
    assert.ok(stream !== undefined);
    return this.do({
      type: "store_state",
      key,
      incarnation: stream.incarnation,
      ...this.foldOf(stream),
      position,
      object: { number, term: 1, length },
      digest: "d",
    });
  }

  fail(position: number) {
    const { incarnation } = this.stream;
    const failure = { position, reason: "trapped", detail: "unreachable" };
    const fold = this.foldOf(this.stream);
    return this.do({ type: "fail_fold", key: KEY, incarnation, ...fold, ...failure });
  }

  foldOf(stream: Stream) {
    const fold = this.state.folds.of(stream);
    return { fold: fold?.version ?? 0, origin: fold === undefined ? 0 : originOf(stream, fold) };
  }

  get stream() {
    const stream = this.state.streams.get(KEY);
    assert.ok(stream !== undefined);
    return stream;
  }

  /** Numbers of objects with references. */
  get objects(): number[] {
    const all = [...this.state.cold.objects.all()];
    return all.filter(({ references }) => references > 0).map(({ number }) => number);
  }

  get due(): string[] {
    return Array.from(this.state.folds.due, ({ key }) => key);
  }
}

export function brief(outcome: ReturnType<Log["do"]>): string {
  if ("refused" in outcome) return outcome.refused;
  if (outcome.ok === "folding") return outcome.created ? "created" : "the same";
  return outcome.ok === "published" && outcome.repeated ? "repeated" : outcome.ok;
}

/** A stream of 15 bytes whose first 5 are only in the state at 10, which is object 110. */
export function withOnlyCopy(bind: (log: Log) => unknown, version = 10): Log {
  const log = new Log();
  log.do({ type: "use_version", version });
  log.do({ type: "retain", key: KEY, retention: { maxBytes: 10 } });
  bind(log);
  for (const text of ["12345", "67890", "12345"]) log.do(appendOf(KEY, text));
  log.store(10);
  cut(log, 5);
  return log;
}

export function cut(log: Log, to: number): void {
  log.do({ type: "trim", cuts: [{ key: KEY, incarnation: log.stream.incarnation, to }] });
  assert.equal(log.stream.rare?.earliest, to);
}

/** The object that the fold of a stream begins with. */
export function storedOf(log: Log, key = KEY): number | undefined {
  return log.state.streams.get(key)?.rare?.folded?.stored?.number;
}
