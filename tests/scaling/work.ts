/**
 * Counts the work of operations instead of measuring time, so that the result is the same on any
 * machine.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Buckets } from "../../node/streams/buckets.ts";
import { Folds } from "../../node/folds/folds.ts";
import { Listings } from "../../node/streams/listing.ts";
import type { Streams } from "../../node/streams/streams.ts";
import { Subscriptions } from "../../node/subscriptions/subscriptions.ts";
import { bodyOf, type Command, COMMAND_VERSION, encodeHeader } from "../../stream/mod.ts";
import { LossyAccess } from "../fixtures/access.ts";
import { streamsOf } from "../fixtures/streams.ts";
import { givenShard } from "../fixtures/shard.ts";
import { SimRandom } from "../sim/random.ts";
import { countSteps } from "./steps.ts";

/** The cost of an operation. */
export interface Work {
  /** Number of commands in logs. */
  readonly commits: number;
  /** Size of the commands. */
  readonly bytes: number;
  /** How often functions, loops and branches were entered. */
  readonly steps: number;
}

/** A node whose work can be counted. */
export interface CountedNode {
  readonly buckets: Buckets;
  readonly folds: Folds;
  readonly listings: Listings;
  readonly streams: Streams;
  readonly subscriptions: Subscriptions;
  submit(command: Command): Promise<object>;
  /** Has all groups follow the newest rules. */
  followNewRules(): Promise<void>;
  /** Waits for an operation. */
  until<T>(work: Promise<T>): Promise<T>;
  /** Waits for an operation, which must be successful, and counts its work. */
  count(work: () => Promise<object>): Promise<Work>;
}

/** Starts a node on a simulated machine. */
export async function givenNode(groupCount: number): Promise<CountedNode> {
  const { clock, shard } = await givenShard({ groupCount });
  const access = new LossyAccess(shard, clock);
  let commits = 0, bytes = 0;
  access.loses = (_group, command) => {
    const data = bodyOf(command)?.data;
    commits++;
    bytes += encodeHeader(command, 0).length + (data === undefined ? 0 : data.end - data.start);
    return false;
  };
  const buckets = new Buckets(access, clock);
  const streams = streamsOf(access, clock, buckets);
  return {
    buckets,
    folds: new Folds(access, clock, streams, { check: () => Promise.reject() }),
    listings: new Listings(access),
    streams,
    subscriptions: new Subscriptions(access, clock, new SimRandom(1), streams),
    submit: (command) => access.submit(0, command),
    async followNewRules() {
      for (const group of shard.groups) {
        const use = { version: COMMAND_VERSION, begins: true };
        await clock.until(Promise.resolve(access.ask(group, "command_version", use)));
      }
    },
    until: (work) => clock.until(work),
    async count(work) {
      commits = bytes = 0;
      const steps = await countSteps(async () => {
        const answer = await clock.until(work());
        const isDone = ["ok", "created", "items", "streams", "plan"].some((name) => name in answer);
        assert.ok(isDone, JSON.stringify(answer));
      });
      return { commits, bytes, steps };
    },
  };
}
