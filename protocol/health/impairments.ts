/**
 * Nodes that run and are connected, but leave some of their jobs to the others.
 *
 * @module
 */

import type { Impairment } from "../admin/api.ts";
import type { Health } from "../admin/schemas/monitoring.ts";
import type { NodeState } from "./health.ts";
import { is, named, say } from "./words.ts";

const TEXTS: Readonly<Record<Impairment, string>> = {
  directory_gone: "its data directory has vanished",
  network: "its connections to other nodes fail",
  file_handles: "it is out of file descriptors",
  slow_disk: "its disk is slow or hangs",
  damaged_table: "a table on its disk is damaged",
  full_disk: "its disk is almost full",
  cold_store: "cold storage fails on it",
};

/** Returns a node's impairments. For an unresponsive node, uses its peers' reports. */
export function impairmentsOf(nodes: readonly NodeState[], id: number): Impairment[] {
  const own = nodes.find((node) => node.id === id)?.metrics;
  const reports = own ? [own] : nodes.flatMap(({ metrics }) => metrics?.peers.nodes[id] ?? []);
  return [...new Set(reports.flatMap(({ impairments = [] }) => impairments))];
}

/** Returns the nodes with an impairment. */
export function impairedBy(nodes: readonly NodeState[], impairment: Impairment): number[] {
  return nodes.map(({ id }) => id).filter((id) => impairmentsOf(nodes, id).includes(impairment));
}

/** Describes a node's impairments, including those that only a newer release knows. */
export function impairmentsText(impairments: readonly Impairment[]): string {
  return impairments.map((impairment) => TEXTS[impairment] ?? impairment).join(", and ");
}

/** Adds the impaired nodes that a summary doesn't name, so that one fault can't hide another. */
export function withOtherImpairments(nodes: readonly NodeState[], health: Health): Health {
  if (health.severity === "ok") return health;
  const others = nodes.filter(({ id }) => !health.nodes.includes(id)).flatMap(({ id }) => {
    // A vanished directory gets a sentence of its own.
    const text = impairmentsText(
      impairmentsOf(nodes, id).filter((one) => one !== "directory_gone"),
    );
    return text === "" ? [] : `Also, node ${id} is impaired: ${text}.`;
  });
  return { ...health, sentence: [health.sentence, ...others].join(" ") };
}

/** Describes impairments that have no health code of their own; undefined without any. */
export function impaired(nodes: readonly NodeState[]): Health | undefined {
  const short = impairedBy(nodes, "file_handles");
  if (short.length > 0) {
    const sentence = `Requests may fail, because ${named(short)} ${is(short)} out of file ` +
      "descriptors or kernel memory. No data is damaged. Raise ulimit -n, or reduce the connections.";
    return say("node_impaired", sentence, short);
  }
  const ids = impairedBy(nodes, "cold_store");
  if (ids.length === 0) return undefined;
  const its = ids.length === 1 ? "its" : "their";
  const sentence = `Writes continue, but cold storage fails on ${named(ids)}, although it works ` +
    `on other nodes. Check ${its} route to the store, and ${its} credentials.`;
  return say("node_impaired", sentence, ids);
}
