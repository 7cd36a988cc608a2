/**
 * Determines how long it takes until deleted data is erased everywhere in the cluster.
 *
 * @module
 */

import type { NodeMetrics } from "../../protocol/mod.ts";
import type { NodeFacts } from "./context.ts";
import { askMetrics, type MetricsSources } from "./health.ts";
import { erasedWithinOf } from "./features/backups.ts";
import { warningsOf } from "./warnings.ts";

/** The codes of warnings about copies of data that a deletion doesn't erase. */
const OLD_DATA = new Set(["old_data", "cold_recovered", "cold_move", "cold_shared"]);
/** How long the result of querying the nodes is cached. */
const FRESH_MS = 1_000;

/** The cluster's guarantee for erasing deleted data. */
export interface Erasure {
  /**
   * The maximum time until deleted data is erased. Undefined if there is no bound, or if copies
   * remain that an operator must remove (`oldData`).
   */
  readonly withinMs: number | undefined;
  /**
   * Describes each copy of deleted data that stays until an operator removes it. The messages
   * can contain file paths.
   */
  readonly oldData: readonly string[];
}

type Report = Pick<NodeMetrics, "node_id" | "warnings" | "erased_within_ms">;

/** Computes how soon deleted data is erased. Asks all nodes: each has its own disks and options. */
export class Erasures {
  readonly #sources: MetricsSources;
  readonly #facts: () => Promise<NodeFacts>;
  /** The last report of each node. Kept while a node is down, since it still has its old data. */
  readonly #reports = new Map<number, Report>();
  #last: { readonly atMs: number; readonly erasure: Promise<Erasure> } | undefined;

  constructor(sources: MetricsSources, facts: () => Promise<NodeFacts>) {
    this.#sources = sources;
    this.#facts = facts;
  }

  /** Returns the current guarantee. Takes up to a second if a node doesn't respond. */
  ask(): Promise<Erasure> {
    const nowMs = this.#sources.clock.monotonicMs();
    if (this.#last === undefined || nowMs - this.#last.atMs >= FRESH_MS) {
      this.#last = { atMs: nowMs, erasure: this.#askAll() };
    }
    return this.#last.erasure;
  }

  async #askAll(): Promise<Erasure> {
    const facts = await this.#facts();
    const others = this.#sources.runtime.peers.filter(({ nodeId }) => nodeId !== facts.nodeId);
    const reports: Report[] = [{
      node_id: facts.nodeId,
      warnings: warningsOf(facts),
      erased_within_ms: erasedWithinOf(facts.shards),
    }];
    await Promise.all(others.map(async ({ nodeId: node_id, connected }) => {
      const metrics = connected ? await askMetrics(this.#sources, node_id) : undefined;
      if (metrics === undefined) return;
      const { warnings, erased_within_ms } = metrics;
      this.#reports.set(node_id, { node_id, warnings, erased_within_ms });
    }));
    reports.push(...others.flatMap(({ nodeId }) => this.#reports.get(nodeId) ?? []));
    const oldData = reports.sort((one, other) => one.node_id - other.node_id)
      .flatMap(({ warnings = [] }) => warnings).filter(({ code }) => OLD_DATA.has(code))
      .map(({ node_id, message }) => `node ${node_id}: ${message}`);
    // Null means unbounded.
    const longestMs = Math.max(...reports.map(({ erased_within_ms: ms }) => ms ?? Infinity));
    const isKnown = oldData.length === 0 && longestMs < Infinity;
    return { withinMs: isKnown ? longestMs : undefined, oldData };
  }
}
