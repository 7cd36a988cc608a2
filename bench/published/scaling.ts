/** The table of `scaling`. @module */

import { withTable } from "../../docs/generators/page_table.ts";
import type { Values } from "../results.ts";
import { type ServerKind, subjectOf } from "../scaling/choices.ts";
import { RAW_RATE } from "../scaling/figures.ts";
import type { Load } from "../scaling/loads.ts";
import { SHAPES } from "../scaling/shapes.ts";
import { cellOf } from "./figures.ts";

const COLUMNS: Readonly<Record<string, readonly [ServerKind, Load]>> = {
  "On Node": ["node", "append"],
  "On Node, to leaders": ["node", "leader"],
  "On Deno": ["deno", "append"],
  "Ursula in Rust, to leaders": ["rust", "leader"],
  "Bare HTTP server": ["bare", "append"],
};

/** Puts the rates into the page's table. Not every server is measured in every shape. */
export function withScalingTable(page: string, values: Values | undefined): string {
  const rows = SHAPES.map((shape) => [
    `${shape.nodes} × ${shape.shards}`,
    ...Object.values(COLUMNS).map(([kind, load]) => {
      const rounds = values?.[subjectOf({ shape, kind }, load)]?.[RAW_RATE];
      return rounds === undefined ? "–" : cellOf(rounds);
    }),
  ]);
  return withTable(page, "Scaling", ["Nodes × cores", ...Object.keys(COLUMNS)], rows);
}
