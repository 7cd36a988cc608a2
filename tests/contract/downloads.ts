/**
 * States, faults and checks for the scenarios that download a snapshot or a checkpoint.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { bodyOf, type Handler, type ProxyRequest, withBody } from "../proxy.ts";
import { pass } from "./faults.ts";
import type { Injection, Match } from "./network.ts";
import type { Context } from "./scenario.ts";

/** Returns records of about 100 bytes, which compress to a third. */
export function records(count: number, seed = ""): object[] {
  const keys = createHash("shake256", { outputLength: 16 * count }).update(seed).digest("hex");
  return Array.from({ length: count }, (_, id) => {
    const key = keys.slice(32 * id, 32 * (id + 1));
    return { id, key, column: "doing", labels: ["finance"], archived: false };
  });
}

/** Breaks the connection after this many bytes of a longer body. */
export function breakAfter(bytes: number, fault = pass): Handler {
  return async (request, forward) => {
    const response = await fault(request, forward), body = await bodyOf(response);
    async function* start() {
      yield body.subarray(0, bytes);
      if (body.length <= bytes) return;
      // A runtime drops what its program hasn't read when the connection breaks.
      await new Promise((resolve) => setTimeout(resolve, 50));
      throw new Error("cut");
    }
    return { ...response, body: start() };
  };
}

/** Ends a longer body after this many bytes, and frames it correctly. */
export function endAfter(bytes: number): Handler {
  return async (request, forward) => {
    const response = await forward(request);
    return withBody(response, [(await bodyOf(response)).subarray(0, bytes)]);
  };
}

/** Injects a fault that gets compressed responses. */
export function injectEncoded({ network }: Context, match: Match, fault: Handler): Injection {
  return Object.assign(network.inject(match, fault), { keepsEncoding: true });
}

/** Watches the responses to some requests. `bytes()` returns the size of their encoded bodies. */
export function meter(context: Context, match: Match): { link: Injection; bytes(): number } {
  const sizes = new Map<ProxyRequest, number>();
  const link = injectEncoded(context, match, async (request, forward) => {
    const response = await forward(request), body = await bodyOf(response);
    sizes.set(request, body.length);
    return { ...response, body: [body] };
  });
  const bytes = () => link.withoutTimeouts.reduce((sum, one) => sum + (sizes.get(one) ?? 0), 0);
  return { link, bytes };
}

/** Reads to the end, and compares the states and messages. */
export async function assertLoads(
  { client, stream }: Context,
  expected: unknown[],
  from?: string,
): Promise<void> {
  const call = client.start({ op: "read", stream, from, snapshots: true, live: false });
  await call.succeeds();
  const loaded = call.batches.flatMap(({ snapshot, messages }) =>
    snapshot ? [snapshot, ...messages] : messages
  );
  // The difference of two large values would take minutes to print.
  assert.ok(isDeepStrictEqual(loaded, expected), "the reader has other data");
}
