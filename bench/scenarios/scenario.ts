/**
 * What a scenario is.
 *
 * @module
 */

import type { Rounds, Sample } from "../samples.ts";
import type { Choices } from "../scaling/choices.ts";

/** The settings of a run. */
export interface Settings extends Rounds {
  /** Whole seconds of one measurement, after the warm-up. */
  seconds: number;
  /** The options that only `scaling` has. */
  scaling: Choices;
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
  /** Whether it can run if wrk isn't installed. */
  withoutWrk?: boolean;
  run(settings: Settings): Promise<Sample[]>;
}
