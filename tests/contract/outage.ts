/**
 * The outages that connected readers and workers have to outlast.
 *
 * @module
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Handler } from "../proxy.ts";
import type { Call } from "./call.ts";
import { dropRequest, loginPage, refuse, withToken } from "./faults.ts";
import { anyRequest, type Match } from "./network.ts";
import { type Context, SHORT_RETRY_MS } from "./scenario.ts";
import { TOKENS } from "./server.ts";

/** An outage that has begun. */
export interface Outage {
  /** How often the client has run into it. */
  attempts(): number | Promise<number>;
  end(): unknown;
}

/** A kind of outage. */
export interface OutageKind {
  /** The code of the reason that a reader reports. */
  readonly code: string;
  /** Whether the client needs a token function. */
  readonly tokenFunction: boolean;
  begin(context: Context): Outage | Promise<Outage>;
}

/** More attempts of one caller within a second are a busy loop. */
const ATTEMPTS_PER_SECOND_MAX = 25;

/** Matches the token that a client starts with, and not a later one or that of a lease. */
export const withFirstToken: Match = ({ headers }) =>
  headers.authorization === `Bearer ${TOKENS.valid}`;

function ofNetwork(code: string, fault: Handler): OutageKind {
  return {
    code,
    tokenFunction: false,
    begin({ network }) {
      const injection = network.inject(anyRequest, fault);
      network.disconnect();
      return { attempts: () => injection.count, end: () => injection.end() };
    },
  };
}

function ofTokenFunction(token: "throw" | "hang"): OutageKind {
  return {
    code: "unreachable",
    tokenFunction: true,
    async begin({ client, network }) {
      await client.run({ op: "setToken", token });
      // A client that still has the first token could otherwise do without the function.
      network.inject(withFirstToken, withToken(TOKENS.expired)).isOptional = true;
      network.disconnect();
      const attempts = () => client.run({ op: "tokenCalls" }) as Promise<number>;
      return { attempts, end: () => client.run({ op: "setToken", token: TOKENS.fresh }) };
    },
  };
}

export const OUTAGE_KINDS: Readonly<Record<string, OutageKind>> = {
  "a token function that hangs": ofTokenFunction("hang"),
  "a token function that throws": ofTokenFunction("throw"),
  "an expired token from a function": {
    code: "unauthorized",
    tokenFunction: true,
    begin({ client, network }) {
      const injection = network.inject(withFirstToken, withToken(TOKENS.expired));
      network.disconnect();
      return {
        attempts: () => injection.count,
        end: () => client.run({ op: "setToken", token: TOKENS.fresh }),
      };
    },
  },
  "broken connections": ofNetwork("unreachable", dropRequest),
  "503": ofNetwork("overloaded", refuse(503, "overloaded")),
  "a login page": ofNetwork("unexpected_response", loginPage),
};

/** Fails if a caller has made this many attempts since `startMs` of `performance.now()`. */
export function assertNoBusyLoop(attempts: number, startMs: number): void {
  const seconds = Math.max(1, (performance.now() - startMs) / 1000);
  const message = `a busy loop: ${attempts} attempts in ${seconds.toFixed(1)} s`;
  assert.ok(attempts <= ATTEMPTS_PER_SECOND_MAX * seconds, message);
}

/**
 * Waits until a client with {@linkcode SHORT_RETRY_MS} has tried again after that limit.
 *
 * @param callers how many calls, including this one, run into the outage
 */
export async function assertKeepsTrying(
  call: Call,
  outage: Pick<Outage, "attempts">,
  callers = 1,
): Promise<void> {
  const startMs = performance.now();
  await call.runsUntil("the outage has an effect", () => outage.attempts());
  await sleep(2 * SHORT_RETRY_MS);
  const before = await outage.attempts();
  await call.runsUntil("it tries again", async () => await outage.attempts() > before);
  assertNoBusyLoop(before / callers, startMs);
}
