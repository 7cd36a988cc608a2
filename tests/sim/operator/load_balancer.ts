/**
 * Checks that a load balancer finds a node that is ready, as long as all groups work.
 *
 * @module
 */

import { Violation } from "../violation.ts";
import { NOTICED_MS } from "./check_health.ts";
import type { Operator } from "./operator.ts";
import { clientUrl } from "./site.ts";

const CHECK_MS = 3_000;

/** Asks `/readyz` until the run is draining. @throws Violation */
export async function checkReadiness(operator: Operator): Promise<void> {
  const { site } = operator;
  for (let sinceMs = site.nowMs; !site.draining; await site.pause(CHECK_MS)) {
    const { members } = operator.checks;
    const works = members.groups.every((_, id) =>
      members.isServed(id) && members.ledMs(id) > CHECK_MS
    );
    const reasons = works ? await whyNoneIsReady(operator) : undefined;
    if (reasons === undefined) sinceMs = site.nowMs;
    else if (site.nowMs - sinceMs > NOTICED_MS) {
      throw new Violation("readiness", `all groups work, but no node is ready: ${reasons}`);
    }
  }
}

/** Undefined if a node is ready, or may be because its response was lost. */
async function whyNoneIsReady({ site }: Operator): Promise<string[] | undefined> {
  const reasons = [];
  for (const machine of site.inService.filter((machine) => site.isUp(machine))) {
    try {
      const signal = AbortSignal.timeout(CHECK_MS);
      const response = await fetch(`${clientUrl(machine)}/readyz`, { signal });
      reasons.push(await response.text());
      if (response.ok) return undefined;
    } catch {
      return undefined;
    }
  }
  return reasons;
}
