import { coversBucket, type Credentials } from "../auth/mod.ts";
import type { NodeFacts } from "./context.ts";
import { backupsReport, erasedWithinOf } from "./features/backups.ts";
import { boundsReport, limitsReport } from "./features/bounds.ts";
import { coldReport } from "./features/cold.ts";
import { coreReport, loadOf } from "./features/cores.ts";
import { foldsReport } from "./features/folds.ts";
import { groupsReport } from "./features/groups.ts";
import { journalReport } from "./features/journal.ts";
import { laterReport } from "./features/later.ts";
import { memoryReport } from "./features/memory.ts";
import { nodeReport } from "./features/node.ts";
import { failuresReport, requestsReport } from "./features/requests.ts";
import { subscriptionsReport } from "./features/subscriptions.ts";
import type { JsonObject } from "./json.ts";

/**
 * Shown to callers with limited access instead of a message that quotes a file or an error,
 * because such a message can name other callers' buckets or tokens.
 */
const FOR_OPERATORS = "the details need a token with the scope admin, or for all buckets";

/** Whether the caller may see a bucket. An empty name means all buckets. */
function maySee(credentials: Credentials | undefined, bucket: string): boolean {
  return credentials === undefined || credentials.scopes.has("admin") ||
    coversBucket(credentials, "") || coversBucket(credentials, bucket);
}

/** Returns `text` if the caller may see all buckets, and a placeholder otherwise. */
export function shownTo(credentials: Credentials | undefined, text: string): string {
  return maySee(credentials, "") ? text : FOR_OPERATORS;
}

/**
 * Creates the body of `GET /__ursula/metrics`. Parts that the node doesn't have are null.
 *
 * @param credentials the caller's. Buckets that they don't cover are hidden, except from admins
 */
export function reportOf(facts: NodeFacts, credentials?: Credentials): JsonObject {
  const shown = (text: string): string => shownTo(credentials, text);
  const { shards, groups } = facts;
  const memory = memoryReport(shards);
  return {
    ...nodeReport(facts, shown),
    near_capacity: loadOf(shards)?.warning !== undefined,
    cores: shards.map((shard) => coreReport(shard, shards)),
    ...groupsReport(facts, (bucket) => maySee(credentials, bucket)),
    bounds: boundsReport(shards, groups),
    memory: memory && { ...memory },
    limits: limitsReport(shards),
    journal: journalReport(shards),
    cold: coldReport(shards),
    backups: backupsReport(shards, shown),
    erased_within_ms: erasedWithinOf(shards),
    subscriptions: subscriptionsReport(shards),
    later: laterReport(shards),
    folds: foldsReport(shards),
    http: requestsReport(shards),
    recent_failures: failuresReport(shards),
  };
}
