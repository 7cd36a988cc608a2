/**
 * Access to a shard's groups for tests, which can lose commands on the way.
 *
 * @module
 */

import assert from "node:assert/strict";
import type {
  CommandResult,
  ReadRequest,
  ReadResult,
  Unavailable,
  Watcher,
} from "../../group/mod.ts";
import {
  type FieldsOf,
  type GroupAccess,
  type MaybePromise,
  NodeGroups,
  type QuestionName,
  type ResultOf,
  type RunningShard,
  Shard,
} from "../../shard/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { Command, StreamFacts, StreamKey } from "../../stream/mod.ts";
import { shardFacts } from "./node_facts.ts";
import { UsageLedger } from "../../shard/usage.ts";

/** Returns a shard without other services. */
export function runningOf(shard: Shard): RunningShard {
  return {
    shard,
    usage: new UsageLedger({ monotonicMs: () => 0 }),
    plane: undefined,
    stateOf: () => Promise.resolve({ unavailable: "stopping" }),
    forNode: () => Promise.resolve(new Uint8Array(0)),
    report: () => shardFacts(shard.report()),
  };
}

/** Returns access to the groups of one shard. */
export function accessTo(groups: GroupAccess | Shard): GroupAccess {
  if (!(groups instanceof Shard)) return groups;
  return new NodeGroups(runningOf(groups), (group) => {
    throw new Error(`no shard has group ${group}`);
  });
}

/** Forwards everything to `inner`, but can lose or reject commands. */
export class LossyAccess implements GroupAccess {
  readonly clock?: Clock;
  /** The proposed commands, as `<group> <type>`. */
  readonly sent: string[] = [];
  /** Whether a command gets lost before it arrives, without a response. */
  loses: (group: number, command: Command) => boolean = () => false;

  /** Whether a command is applied, but its response gets lost. */
  forgets: (group: number, command: Command) => boolean = () => false;
  /** Whether no leader is found for a command. */
  refuses: (group: number, command: Command) => boolean = () => false;
  /** How long a command takes to arrive. undefined for no delay. */
  delayMs: ((group: number, command: Command) => number) | undefined;

  readonly inner: GroupAccess;

  /** @param clock only needed for delays */
  constructor(inner: GroupAccess | Shard, clock?: Clock) {
    this.clock = clock;
    this.inner = accessTo(inner);
  }

  get groupCount(): number {
    return this.inner.groupCount;
  }

  propose(group: number, command: Command, done: (result: CommandResult) => void): void {
    if (this.loses(group, command)) return;
    this.sent.push(`${group} ${command.type}`);
    if (this.refuses(group, command)) return done({ unavailable: "no_leader" });
    const forgotten = this.forgets(group, command);
    const propose = () => {
      this.inner.propose(group, command, (result) => {
        done(forgotten ? { unavailable: "outcome_unknown" } : result);
      });
    };
    const delayMs = this.delayMs?.(group, command);
    if (delayMs === undefined) propose();
    else this.clock?.setTimer(delayMs, propose);
  }

  submit(group: number, command: Command): Promise<CommandResult> {
    return new Promise((resolve) => this.propose(group, command, resolve));
  }

  read(group: number, request: ReadRequest): MaybePromise<ReadResult> {
    return this.inner.read(group, request);
  }

  ask<Q extends QuestionName>(
    group: number,
    question: Q,
    fields: FieldsOf<Q>,
  ): MaybePromise<ResultOf<Q> | Unavailable> {
    return this.inner.ask(group, question, fields);
  }

  watch(
    group: number,
    key: StreamKey,
    incarnation: string,
    watcher: Watcher,
    touch?: boolean,
  ): MaybePromise<StreamFacts | undefined> {
    return this.inner.watch(group, key, incarnation, watcher, touch);
  }

  unwatch(group: number, key: StreamKey, watcher: Watcher): void {
    this.inner.unwatch(group, key, watcher);
  }
}

/** Returns the result of a question. The leader must have a lease to answer immediately. */
export function askNow<Q extends QuestionName>(
  access: GroupAccess | Shard,
  group: number,
  question: Q,
  fields: FieldsOf<Q>,
): ResultOf<Q> {
  const result = accessTo(access).ask(group, question, fields);
  assert.ok(!(result instanceof Promise) && !isUnavailable(result));
  return result;
}

function isUnavailable(result: unknown): result is Unavailable {
  return typeof result === "object" && result !== null && "unavailable" in result;
}
