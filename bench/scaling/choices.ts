/** What `scaling` measures: the published table, unless the command line says otherwise. @module */

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { NODES } from "../peers/nodes.ts";
import { type Load, LOADS } from "./loads.ts";
import { nameOf, parseShape, type Shape, SHAPES, slowdownOf } from "./shapes.ts";

/** This server on each runtime, Ursula in Rust, and a bare HTTP server. */
export const SERVERS = ["node", "deno", "rust", "bare"] as const;
/** One of {@linkcode SERVERS}. */
export type ServerKind = typeof SERVERS[number];

/** Each thread compiles its own code, and is only fast after so many requests. */
const WARM_UP = 15_000;

/** The options of `scaling`, for `parseArgs()`. */
export const SCALING_OPTIONS = {
  "shapes": { type: "string" },
  "servers": { type: "string" },
  "loads": { type: "string" },
  "beside": { type: "string" },
  "warm-up": { type: "string" },
} as const;

/** Their help text. */
export const SCALING_USAGE = `options of scaling, not with --save (lists have commas):
  --shapes LIST   nodes x shards (${SHAPES.map(nameOf)})
  --servers LIST  some of ${SERVERS}
  --loads LIST    some of ${LOADS} (append, and on Node also leader)
  --beside LIST   other checkouts, with node_modules, that take turns with this one
  --warm-up N     requests for each thread before the first round (${WARM_UP})`;

/** The parsed options. */
export interface Choices {
  readonly shapes: readonly Shape[];
  readonly servers: readonly ServerKind[];
  /** Undefined for those of the published table. */
  readonly loads: readonly Load[] | undefined;
  /** Absolute paths of other checkouts. */
  readonly beside: readonly string[];
  readonly warmUp: number;
}

/** A server to measure. */
export interface Entrant {
  readonly kind: ServerKind;
  readonly shape: Shape;
  /** Undefined for this checkout, and for other programs. */
  readonly checkout?: string | undefined;
  readonly loads: readonly Load[];
  /** How many times slower than a real core each of its cores is. */
  readonly slowdown: number;
}

/** @throws {Error} if an option has an invalid value */
export function choicesOf(options: { [name in keyof typeof SCALING_OPTIONS]?: string }): Choices {
  const warmUp = Number(options["warm-up"] ?? WARM_UP);
  if (!Number.isInteger(warmUp) || warmUp < 1) {
    throw new Error(`--warm-up wants a number from 1, not ${options["warm-up"]}`);
  }
  return {
    shapes: listOf(options.shapes, parseShape) ?? SHAPES,
    servers: listOf(options.servers, (name) => oneOf(SERVERS, name)) ?? SERVERS,
    loads: listOf(options.loads, (name) => oneOf(LOADS, name)),
    beside: listOf(options.beside, checkoutAt) ?? [],
    warmUp,
  };
}

/** Returns the servers of a shape, each with those of the chosen loads that it can take. */
function entrantsOf(shape: Shape, choices: Choices): Entrant[] {
  return choices.servers.flatMap((kind) => {
    const wanted: readonly Load[] = choices.loads ??
      (kind === "node" ? ["append", "leader"] : ["append"]);
    const loads = [...new Set(wanted.flatMap((load) => equivalentOf(load, kind, shape) ?? []))];
    if (loads.length === 0) return [];
    const others = kind === "node" || kind === "deno" ? choices.beside : [];
    // A request costs the bare server little more than the load generator, which needs room, too.
    const slowdown = slowdownOf(shape) * (kind === "bare" ? 2 : 1);
    return [undefined, ...others].map((checkout) => ({ kind, shape, checkout, loads, slowdown }));
  });
}

/** Returns the sets of servers that take turns. Those of a set have one shape and one slowdown. */
export function setsOf(choices: Choices): Entrant[][] {
  return choices.shapes.flatMap((shape) => [
    ...Map.groupBy(entrantsOf(shape, choices), ({ slowdown }) => slowdown).values(),
  ]);
}

/** The name of a sample, such as `3x4 node, append`. */
export function subjectOf(
  { shape, kind, checkout }: Pick<Entrant, "shape" | "kind" | "checkout">,
  load: Load,
): string {
  return `${nameOf(shape)} ${kind}${checkout === undefined ? "" : ` in ${checkout}`}, ${load}`;
}

/** Returns the load that a server gets in place of `load`, if any. */
function equivalentOf(load: Load, kind: ServerKind, { nodes }: Shape): Load | undefined {
  if (kind === "bare") return load === "append" || load === "leader" ? "append" : undefined;
  if (kind === "rust") {
    if (nodes !== NODES || load === "multi") return undefined;
    // Its other nodes would only redirect.
    return load === "append" ? "leader" : load;
  }
  return nodes === 1 && load === "leader" ? "append" : load;
}

function listOf<T>(text: string | undefined, parse: (item: string) => T): T[] | undefined {
  return text === undefined ? undefined : [...new Set(text.split(","))].map(parse);
}

function oneOf<T extends string>(names: readonly T[], name: string): T {
  const found = names.find((known) => known === name);
  if (found === undefined) throw new Error(`${name} is none of ${names.join(", ")}`);
  return found;
}

function checkoutAt(path: string): string {
  if (!existsSync(`${path}/mod.ts`)) throw new Error(`${path} is no checkout: it has no mod.ts`);
  return resolve(path);
}
