/**
 * The scenarios of the contract, with one file for each rule.
 *
 * @module
 */

import type { Scenario } from "../scenario.ts";
import { AGGREGATES } from "./aggregates.ts";
import { ANSWERS } from "./answers.ts";
import { ARGUMENTS } from "./arguments.ts";
import { BUCKETS } from "./buckets.ts";
import { CACHES } from "./caches.ts";
import { CALLERS } from "./callers.ts";
import { CHECKPOINTS } from "./checkpoints.ts";
import { CONDITIONS } from "./conditions.ts";
import { CRASHES } from "./crashes.ts";
import { DEAD_LETTERS } from "./dead_letters.ts";
import { FIRST_MESSAGES } from "./first_messages.ts";
import { FOLDS } from "./folds.ts";
import { GAPS } from "./gaps.ts";
import { LINEAGE } from "./lineage.ts";
import { LOST_JOBS } from "./lost_jobs.ts";
import { MALFORMED } from "./malformed.ts";
import { MALFORMED_EVENTS } from "./malformed_events.ts";
import { MESSAGES } from "./messages.ts";
import { MULTI_WRITES } from "./multi_writes.ts";
import { NAMES } from "./names.ts";
import { ORIGINS } from "./origins.ts";
import { OUTAGES } from "./outages.ts";
import { OUTPUTS } from "./outputs.ts";
import { READS } from "./reads.ts";
import { RECREATED } from "./recreated.ts";
import { REPLAYS } from "./replays.ts";
import { SIDE_EFFECTS } from "./side_effects.ts";
import { SNAPSHOTS } from "./snapshots.ts";
import { SUSPECT_TURNS } from "./suspects.ts";
import { TOKEN_TROUBLE } from "./tokens.ts";
import { WEBHOOKS } from "./webhooks.ts";
import { WORKERS } from "./workers.ts";
import { WRITES } from "./writes.ts";

/** The slowest groups come first, so that no driver is idle at the end. */
const GROUPS = {
  crashes: CRASHES,
  suspects: SUSPECT_TURNS,
  tokens: TOKEN_TROUBLE,
  outages: OUTAGES,
  names: NAMES,
  "side effects": SIDE_EFFECTS,
  outputs: OUTPUTS,
  answers: ANSWERS,
  "lost jobs": LOST_JOBS,
  workers: WORKERS,
  "multi-writes": MULTI_WRITES,
  writes: WRITES,
  "dead letters": DEAD_LETTERS,
  replays: REPLAYS,
  lineage: LINEAGE,
  gaps: GAPS,
  snapshots: SNAPSHOTS,
  checkpoints: CHECKPOINTS,
  aggregates: AGGREGATES,
  origins: ORIGINS,
  conditions: CONDITIONS,
  reads: READS,
  callers: CALLERS,
  caches: CACHES,
  "malformed events": MALFORMED_EVENTS,
  malformed: MALFORMED,
  webhooks: WEBHOOKS,
  "recreated streams": RECREATED,
  arguments: ARGUMENTS,
  messages: MESSAGES,
  "first messages": FIRST_MESSAGES,
  buckets: BUCKETS,
  folds: FOLDS,
};

/** Each name begins with its group, such as `gaps: `. */
export const SCENARIOS: readonly Scenario[] = Object.entries(GROUPS).flatMap(([group, scenarios]) =>
  scenarios.map((scenario) => ({ ...scenario, name: `${group}: ${scenario.name}` }))
);
