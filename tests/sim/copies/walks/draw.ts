/**
 * Draws the steps of a walk.
 *
 * @module
 */

import { oneOf } from "../../plan.ts";
import type { SimRandom } from "../../random.ts";
import { parseSteps, type Step } from "./steps.ts";

const MOVES = 24;
const WEIGHTS = { add: 3, run: 4, backup: 3, recover: 2, restore: 4, copy: 3, delete: 2 };

type Move = keyof typeof WEIGHTS;

/** Returns steps that begin with a fresh standby, and end with a worker on each side. */
export function drawSteps(random: SimRandom): Step[] {
  const drawer = new Drawer(random);
  const moves = Object.entries(WEIGHTS).flatMap(([move, n]) => Array<Move>(n).fill(move as Move));
  const steps = [drawer.add(), "standby: copy all", drawer.backup("")];
  for (let left = MOVES; left > 0; left--) {
    const side = oneOf(random, ["", "", "standby: "]);
    steps.push(drawer[oneOf(random, moves)](side));
  }
  return parseSteps([...steps, "run", "standby: run"].join());
}

/** Each method returns the text of one or two steps. `side` is their prefix. */
class Drawer {
  readonly #random: SimRandom;
  /** The documented limits end a walk early, so only some walks have what leads to them. */
  readonly #hasOldWorkers: boolean;
  readonly #hasLimitedToken: boolean;
  readonly #hasTwins: boolean;
  readonly #backups: { readonly side: string; readonly folder: string }[] = [];
  #jobs = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#hasOldWorkers = random.chance(0.25);
    this.#hasLimitedToken = random.chance(0.25);
    this.#hasTwins = random.chance(0.5);
  }

  /** Jobs of different versions of the input can end at the same offset, or not. */
  add(side = ""): string {
    return `${side}add ${oneOf(this.#random, ["j", "j", "job"])}${10 + this.#jobs++}`;
  }

  run(side: string): string {
    const usual = this.#hasOldWorkers ? "run 0.7.0" : "run";
    return side + oneOf(this.#random, ["run", usual, usual, "run acked"]);
  }

  backup(side: string): string {
    const folder = `b${this.#backups.length}`;
    this.#backups.push({ side, folder });
    return `${side}backup ${folder}`;
  }

  recover(): string {
    const { folder } = oneOf(this.#random, this.#backups.filter(({ side }) => side === ""));
    const level = this.#hasTwins ? oneOf(this.#random, [" low", " low", " middle"]) : "";
    return `recover ${folder}${level}`;
  }

  restore(side: string): string {
    const { folder } = oneOf(this.#random, this.#backups);
    const parts = oneOf(this.#random, [["input"], ["output"], ["input", "output"]]);
    return parts.map((part) => `${side}restore ${part} ${folder}${this.#flags(part, 0.85)}`).join();
  }

  copy(side: string): string {
    const part = oneOf(this.#random, ["input", "output", "all", "all"]);
    return `${side}copy ${part}${this.#flags(part, 0.5)}`;
  }

  delete(side: string): string {
    const deletion = `${side}delete input`;
    const recreation = `${deletion}, ${this.add(side)}`;
    return oneOf(this.#random, [recreation, recreation, deletion, `${side}delete output`]);
  }

  #flags(part: string, overwriteChance: number): string {
    const overwrite = this.#random.chance(overwriteChance) ? " --overwrite" : "";
    return overwrite + (this.#hasLimitedToken && part === "output" ? " --token results" : "");
  }
}
