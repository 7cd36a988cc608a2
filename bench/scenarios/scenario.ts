/**
 * What a scenario is.
 *
 * @module
 */

import type { Rounds, Sample } from "../samples.ts";

/** The settings of a run. */
export interface Settings extends Rounds {
  /** Whole seconds of one measurement, after the warm-up. */
  seconds: number;
}

/** One workload, measured on all servers that take part in it. */
export interface Scenario {
  /** Its name on the command line. */
  name: string;
  /** What is measured, in a line. */
  about: string;
  /** Rounds that its figures need to be published, if the usual number would take too long. */
  roundsMin?: number;
  /** The published length of a round. @default 5 */
  seconds?: number;
  run(settings: Settings): Promise<Sample[]>;
}
