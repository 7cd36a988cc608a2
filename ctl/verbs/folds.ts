import { type FoldStatus, formatSize } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { table } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import type { Verb } from "../verb.ts";

const HEAD = ["STREAMS", "FOLD", "STATE", " LAG", "FAILED AT", "REASON"];

/** How many digits of a module's digest are shown. These are enough to tell modules apart. */
const DIGITS = 12;

export const FOLDS_VERB: Verb = {
  synopsis: "folds",
  description: "show which streams are folded, and which folds failed",
  options: [],
  run: folds,
};

/** Lists folds of buckets and streams. */
async function folds(context: Context): Promise<void> {
  const { screen } = context;
  const { nodes } = await context.cluster();
  const list = await askInTurn(nodes, (node) => node.folds());
  await screen.result(list);
  for (const line of table(HEAD, list.folds.map(cellsOf))) await screen.line(line);
  if (list.has_more) await screen.line(`there are more than these ${list.folds.length}`);
}

function cellsOf(fold: FoldStatus): string[] {
  const { bucket, stream, builtin, module, state, lag_bytes, error } = fold;
  return [
    `/${bucket}/${stream ?? "*"}`,
    builtin ?? `module ${module?.slice(0, DIGITS)}`,
    state ?? "-",
    lag_bytes === null ? "-" : formatSize(lag_bytes),
    error?.offset ?? "-",
    error === null
      ? state === "unused" ? "the fold has skipped all messages, so none are trimmed" : "-"
      : [error.reason, error.message].filter(Boolean).join(": "),
  ];
}
