/**
 * How a file in `verbs/` declares a command, and the options that many commands have.
 *
 * @module
 */

import { type Argument, Option } from "commander";
import type { Context } from "./context.ts";
import { parseCount, parseDuration, parseGroups, parseNodeId } from "./options.ts";

/** A command of `ursulactl`. `program.ts` lists all of them. */
export interface Verb {
  /** The name, and the arguments that need no description, such as `tail <stream>`. */
  readonly synopsis: string;
  readonly description: string;
  readonly options: readonly (Argument | Option)[];
  /** Gets the context, then each argument, then the options. */
  readonly run: (context: Context, ...rest: never[]) => Promise<void>;
}

export function flag(flags: string, description: string): Option {
  return new Option(flags, description);
}

export const NODE: Option = flag("--node <n>", "the node's id").argParser(parseNodeId)
  .makeOptionMandatory();
export const DRY_RUN: Option = flag(
  "--dry-run",
  "show what would happen without changing anything",
);
export const GROUPS: readonly Option[] = [
  flag("--group <g>", "a group's number; repeatable").argParser(parseGroups),
  flag("--all", "all groups"),
];

export function lagTolerance(entries: number): Option {
  return flag("--lag-tolerance <n>", "log entries that a node may be behind in a group")
    .argParser(parseCount).default(entries);
}

export function progressTimeout(seconds: number): Option {
  return flag("--timeout <s>", "give up after this long without progress")
    .argParser(parseDuration).default(seconds * 1_000, `${seconds}s`);
}
