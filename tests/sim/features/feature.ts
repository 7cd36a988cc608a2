import type { ConfigInput } from "../../../node/config/mod.ts";
import type { GroupState } from "../../../stream/mod.ts";
import type { SimClock } from "../clock.ts";
import type { SimRandom } from "../random.ts";
import type { Trace } from "../trace.ts";

/** A run as the users of a feature see it. They reach the nodes with the global `fetch`. */
export interface FeatureWorld {
  readonly clock: SimClock;
  readonly trace: Trace;
  /** Client URLs of the machines that users know of now. Some may be down or wiped. */
  readonly urls: readonly string[];
  /** Whether the run is ending. Users complete what they do, and begin nothing new. */
  readonly draining: boolean;
  /** Whether no fault has happened or will. @default false */
  readonly isCalm?: boolean;
  /** Whether the clock of a machine has been wrong, which can delay limits of age. @default false */
  readonly hadWrongClock?: boolean;
  /** Set once a user has deleted a dead-letter stream, whose open letters are then lost. */
  mayLoseLetters?: boolean;
  /** The states of all replicas that run, for checks that no request can make. */
  readonly states?: readonly GroupState[];
  /** Ends the run with an error that can't be thrown. */
  fail(error: unknown): void;
  /** Replaces a file on all machines, also on later ones. Returns false if they don't have it. */
  replaceFile?(path: string, text: string): boolean;
  /** Returns a URL whose webhooks reach `handle`. Without this, users subscribe no webhooks. */
  receive?(handle: (request: Request) => Promise<Response>): string;
}

/** A feature that a seed can switch on: one row of `FEATURES`. */
export interface Feature {
  /** Options that all nodes need for it. */
  readonly options?: ConfigInput;
  /** Files that all nodes need for it, by their absolute paths. */
  readonly files?: Readonly<Record<string, string>>;
  /**
   * Creates its users. All features with the same `world` object share their streams, so create all
   * users before you run the first.
   */
  readonly users: (world: FeatureWorld, random: SimRandom) => FeatureUsers;
}

/** The users of a feature in one run. */
export interface FeatureUsers {
  /** Uses the feature, and resolves once the world is draining. Faults can last for many minutes. */
  run(): Promise<void>;
  /** Checks the result, after the faults have ended. It can be repeated. @throws Violation */
  audit(): Promise<void>;
}
