/**
 * Parses `deploy/grafana-dashboard.json`: its panels and their queries.
 *
 * @module
 */

import assert from "node:assert/strict";
import { parser } from "@prometheus-io/lezer-promql";
import type { Metric } from "../../http/metrics/metric.ts";
import { readProjectFile } from "../conventions/source.ts";

/** Path of the dashboard. */
export const DASHBOARD = "deploy/grafana-dashboard.json";

/** The fields of a panel that tests need. */
export interface Panel {
  readonly id: number;
  readonly type: string;
  readonly title: string;
  readonly description?: string;
  readonly gridPos: {
    readonly x: number;
    readonly y: number;
    readonly w: number;
    readonly h: number;
  };
  readonly targets?: readonly { readonly expr: string }[];
}

/** The fields of the dashboard that tests need. */
export interface Dashboard {
  readonly panels: readonly Panel[];
  readonly templating: { readonly list: readonly { readonly query: string }[] };
}

/** Reads the dashboard. */
export async function readDashboard(): Promise<Dashboard> {
  return JSON.parse(await readProjectFile(DASHBOARD));
}

/** A metric in a query. */
export interface Selection {
  /** The name in the query, with the suffix of a histogram. */
  readonly name: string;
  /** Labels in the selector. */
  readonly labels: readonly string[];
  /** The surrounding function, if any. */
  readonly within: string | undefined;
}

/** The metrics and labels of a query. */
export interface Asked {
  readonly selections: readonly Selection[];
  /** Labels for grouping. */
  readonly groups: readonly string[];
}

/** Parses a query with the grammar of Prometheus. @throws an error if it isn't valid */
export function readQuery(query: string): Asked {
  // Grafana replaces this variable.
  const text = query.replaceAll("$__rate_interval", "1m");
  const selections: { name: string; labels: string[]; within: string | undefined }[] = [];
  const groups: string[] = [];
  const functions: string[] = [];
  parser.parse(text).iterate({
    enter({ name, from, to, type, node }) {
      const said = text.slice(from, to);
      assert.ok(!type.isError, `no query: ${query}, at ${from}`);
      if (name === "FunctionCall") functions.push(text.slice(from, node.firstChild?.to));
      if (name === "Identifier") {
        selections.push({ name: said, labels: [], within: functions.at(-1) });
      }
      if (name !== "LabelName") return;
      if (node.parent?.name === "GroupingLabels") groups.push(said);
      else selections.at(-1)?.labels.push(said);
    },
    leave({ name }) {
      if (name === "FunctionCall") functions.pop();
    },
  });
  return { selections, groups };
}

/** Returns the problems of a query. `all` are the existing metrics. */
export function wrongIn(query: string, all: readonly Metric[]): string[] {
  const complaints: string[] = [];
  const { selections, groups } = readQuery(query);
  const labels = new Set(["job", "instance"]);
  for (const { name, labels: picked, within } of selections) {
    const metric = all.find((one) => namesOf(one).includes(name));
    if (metric === undefined) {
      complaints.push(`there is no ${name}`);
      continue;
    }
    const own = ["job", "instance", ...metric.labels];
    const isBucket = name.endsWith("_bucket");
    for (const label of isBucket ? [...own, "le"] : own) labels.add(label);
    const strange = picked.filter((label) => !own.includes(label));
    complaints.push(...strange.map((label) => `${name} has no ${label}`));
    const grows = metric.type !== "gauge";
    if (grows !== ["rate", "increase"].includes(within ?? "")) {
      complaints.push(`${name} is a ${metric.type}, within ${within}`);
    }
    if (isBucket && !groups.includes("le")) complaints.push(`${name} is asked for without le`);
  }
  complaints.push(
    ...groups.filter((label) => !labels.has(label)).map((label) => `nothing has ${label}`),
  );
  return complaints;
}

function namesOf({ name, type }: Metric): string[] {
  return type === "histogram" ? [`${name}_bucket`, `${name}_sum`, `${name}_count`] : [name];
}
