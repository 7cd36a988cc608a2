/**
 * Finds out when the last copy of data that is deleted now will be gone from the whole cluster.
 *
 * @module
 */

import type { NodeMetrics } from "../../protocol/mod.ts";
import type { NodeFacts } from "./context.ts";
import { askMetrics, type MetricsSources } from "./health.ts";
import { erasedWithinOf } from "./features/backups.ts";
import { warningsOf } from "./warnings.ts";

/** Warnings about copies that a deletion doesn't reach. */
const OLD_DATA = new Set(["old_data", "cold_recovered", "cold_move", "cold_shared"]);
/** For this time, requests share what the nodes have said. */
const FRESH_MS = 1_000;

/** What the cluster can promise about deleted data. */
export interface Erasure {
  /** Undefined if there is no limit, or there is old data. */
  readonly withinMs: number | undefined;
  /** A sentence for each copy that stays until an operator removes it. They contain paths. */
  readonly oldData: readonly string[];
}

type Report = Pick<NodeMetrics, "node_id" | "warnings" | "erased_within_ms">;

/** Asks all nodes, because each has its own disks and options. */
export class Erasures {
  readonly #sources: MetricsSources;
  readonly #facts: () => Promise<NodeFacts>;
  /** What the nodes have said last. One that is down still has its old data. */
  readonly #reports = new Map<number, Report>();
  #last: { readonly atMs: number; readonly erasure: Promise<Erasure> } | undefined;

  constructor(sources: MetricsSources, facts: () => Promise<NodeFacts>) {
    this.#sources = sources;
    this.#facts = facts;
  }

  /** Takes up to a second if a node doesn't respond. */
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
    // Older releases don't say it.
    const longestMs = Math.max(...reports.map(({ erased_within_ms: ms = 0 }) => ms ?? Infinity));
    const isKnown = oldData.length === 0 && longestMs < Infinity;
    return { withinMs: isKnown ? longestMs : undefined, oldData };
  }
}
