/**
 * `ok`: nothing to do. `ticket`: it can wait until the morning. `page`: somebody has to act now.
 * Alerts use the same words.
 */
export type Severity = "ok" | "ticket" | "page";

export interface CodeMeaning {
  readonly severity: Severity;
  /** What the code means, as shown in the documentation. */
  readonly meaning: string;
}

/** All codes of {@linkcode Health}, worst first. The documentation and the alerts use them, too. */
export const HEALTH_CODES = {
  confirmed_lost: {
    severity: "page",
    meaning:
      "Nodes have lost acknowledged data that another node still has: recover the cluster from it.",
  },
  majority_lost: {
    severity: "page",
    meaning: "Too many nodes have lost their data. Waiting doesn't help: recover the cluster.",
  },
  majority_down: {
    severity: "page",
    meaning: "There is no quorum, because too many nodes are down or unreachable. Writes resume " +
      "when enough are back.",
  },
  not_formed: {
    severity: "page",
    meaning: "A node without data waits for its cluster. The `sentence` field says why.",
  },
  no_leader: {
    severity: "page",
    meaning:
      "Enough nodes are running, but leader election fails because disks or connections hang.",
  },
  disks_full: {
    severity: "page",
    meaning: "The disks of too many nodes are almost full. Reads and deletes still work.",
  },
  directory_gone: {
    severity: "page",
    meaning:
      "The data directory of a running node has vanished, so it stores no writes. Don't restart it yet.",
  },
  data_lost: {
    severity: "page",
    meaning: "Writes continue, but a node runs without its data, so it doesn't vote.",
  },
  node_down: {
    severity: "page",
    meaning: "Writes continue, but a node is down, can't be reached, or is locked out.",
  },
  disk_full: {
    severity: "page",
    meaning: "Writes continue, but the disk of a node is almost full.",
  },
  stalled: {
    severity: "page",
    meaning: "A node runs, but doesn't catch up with the others. Another failure may stop writes.",
  },
  node_impaired: {
    severity: "page",
    meaning: "A node is out of file descriptors, or cold storage fails on it but not on others.",
  },
  requests_failing: {
    severity: "page",
    meaning: "Requests have been failing with the same server error for 15 seconds or more.",
  },
  cold_failing: {
    severity: "ticket",
    meaning: "Requests to cold storage have been failing for 30 seconds or more.",
  },
  too_few_copies: {
    severity: "ticket",
    meaning:
      "Writes continue, but groups have too few voters or replicas, and won't get more unaided.",
  },
  memory_full: {
    severity: "page",
    meaning: "The memory of a node is full, so new streams and subscriptions are rejected.",
  },
  memory_short: {
    severity: "ticket",
    meaning:
      "Writes continue, but the memory of a node is 80 % full. The `sentence` field says what uses it.",
  },
  catching_up: {
    severity: "ticket",
    meaning: "Writes continue while a node catches up on missed writes or newly assigned groups.",
  },
  not_joined: {
    severity: "ticket",
    meaning: "Writes continue, but a node can't join the cluster. The `sentence` field says why.",
  },
  spare_down: {
    severity: "ticket",
    meaning: "Writes continue, but a node that has no groups is down, although it wasn't removed.",
  },
  drained: {
    severity: "ticket",
    meaning: "Writes continue, but a node is drained, so the others lead its groups.",
  },
  backups_failing: {
    severity: "ticket",
    meaning: "The latest automatic backup failed, or the store's listing is incomplete.",
  },
  unknown: {
    severity: "page",
    meaning:
      "The nodes that respond don't report their state: check the token and the certificates.",
  },
  ok: {
    severity: "ok",
    meaning:
      "Everything works, or the `sentence` field says that only subscriptions or folds fail.",
  },
} as const satisfies Readonly<Record<string, CodeMeaning>>;

/** A row of {@linkcode HEALTH_CODES}. */
export type HealthCode = keyof typeof HEALTH_CODES;
