/**
 * The steps of a walk, and their text form: `add a, backup early, standby: copy all, run -> a`.
 *
 * Commas or line breaks separate steps. A step acts on the primary unless it begins with `standby:`.
 * After `->` comes its expected outcome, optionally with `: PATTERN` for the output of a command.
 *
 * @module
 */

const PART = "(input|output)";
const FLAGS = "( --overwrite)?( --dry-run)?( --token results)?";

/** The arguments of each verb. */
const VERBS = {
  /** Appends a job, and creates the input if it is missing. No two jobs may have the same name. */
  add: "\\w+",
  /** Runs a worker whose acknowledgements get lost. One of 0.7.0 stores no ids of recoveries. */
  run: "(acked|0\\.7\\.0)?",
  /** Lists the jobs in the input. */
  list: "",
  /** Sets the output's position to the input's tail by hand. */
  release: "",
  close: "input",
  delete: PART,
  /** Waits for longer than clocks differ. */
  pause: "",
  backup: "\\w+",
  /** Replaces the primary. Recoveries of one backup with the same level get the same offsets. */
  recover: "\\w+( low| middle| high)?",
  /** Restores from a backup. The token `results` can't see the input. */
  restore: `${PART} \\w+${FLAGS}`,
  /** Copies from the other cluster. */
  copy: `(input|output|all)${FLAGS}`,
};

export type Verb = keyof typeof VERBS;
export type Side = "primary" | "standby";

export interface Step {
  readonly side: Side;
  readonly verb: Verb;
  readonly args: readonly string[];
  /** Undefined if any legal outcome will do. */
  readonly expected?: string | undefined;
}

/** @throws Error if a step is malformed */
export function parseSteps(text: string): Step[] {
  return text.split(/[,\n]/).map((step) => step.trim()).filter(Boolean).map(parseStep);
}

/** Leaves out the expected outcome. */
export function formatStep({ side, verb, args }: Step): string {
  return [...side === "standby" ? ["standby:"] : [], verb, ...args].join(" ");
}

function parseStep(text: string): Step {
  const [action = "", expected] = text.split(" -> ");
  const side = action.startsWith("standby: ") ? "standby" : "primary";
  const [verb = "", ...args] = action.replace(/^standby: /, "").split(" ");
  if (!isVerb(verb) || !new RegExp(`^${VERBS[verb]}$`).test(args.join(" "))) {
    throw new Error(`"${text}" isn't a step; see tests/sim/copies/walks/steps.ts`);
  }
  if (verb === "recover" && side === "standby") throw new Error("only the primary is recovered");
  return { side, verb, args, expected };
}

function isVerb(word: string): word is Verb {
  return Object.hasOwn(VERBS, word);
}
