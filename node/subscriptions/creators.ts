/**
 * The stored `creator` of a subscription: the display name of a token or issuer. If several
 * callers share the name, a line with the owner follows, so that each has its own count.
 *
 * @module
 */

import { isUnavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import { allGroups } from "../routing/cluster.ts";
import { withDeadline } from "../routing/retry.ts";

/** How long groups can take to count subscriptions. */
const COUNT_MS_MAX = 1_000;

const OWNER_LINE = /\n[\w-]{22}$/;

/**
 * Encodes who has created a subscription, as the string that is stored with it.
 *
 * @param owner see `http/auth/owner.ts`
 */
export function storedCreator(name: string, owner: string | undefined): string {
  return owner === undefined ? name : `${name}\n${owner}`;
}

/** Returns the name of the token or issuer that created a subscription; null if none did. */
export function creatorName(stored: string | undefined): string | null {
  return stored?.replace(OWNER_LINE, "") || null;
}

/** Result of {@linkcode countSubscriptions}. */
export interface SubscriptionCounts {
  /** Whether there is a subscription with this id already. */
  readonly exists: boolean;
  /** Number of the creator's subscriptions. */
  readonly own: number;
  /** Total size of the creator's subscriptions and of the one with this id. */
  readonly bytes: number;
  /** Subscriptions in the id's home group: the creator's (`own`), and the total (`all`). */
  readonly home: { readonly own: number; readonly all: number };
}

/**
 * Counts the subscriptions of a creator, and those in the home of a new one. Groups that don't reply
 * soon count as empty, so that a limit never depends on all of them.
 *
 * @param isEverywhere whether `own` has to include other homes
 */
export async function countSubscriptions(
  access: GroupAccess,
  clock: Clock,
  id: string,
  creator: string,
  isEverywhere: boolean,
): Promise<SubscriptionCounts> {
  const deadlineMs = clock.monotonicMs() + COUNT_MS_MAX;
  const countIn = async (group: number) => {
    const asked = access.ask(group, "subscription_count", { id, creator });
    const found = await withDeadline(clock, deadlineMs, asked);
    return found === undefined || isUnavailable(found) ? undefined : found;
  };
  const group = groupOf(id, access.groupCount);
  const others = isEverywhere ? allGroups(access).filter((other) => other !== group) : [];
  const counts = await Promise.all([group, ...others].map(countIn));
  const { exists, ...home } = counts[0] ?? { exists: false, own: 0, all: 0 };
  const bytes = counts.reduce((sum, one) => sum + (one?.bytes ?? 0), 0);
  return { exists, home, bytes, own: counts.reduce((sum, one) => sum + (one?.own ?? 0), 0) };
}
