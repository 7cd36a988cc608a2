/**
 * Lets a node look at the source of `--recover` before it has opened its data directory.
 *
 * @module
 */

import type { LogLine } from "../../io/mod.ts";
import { type ColdStore, openColdStore } from "../../storage/cold/mod.ts";
import type { FormationRecord } from "../../storage/identity.ts";
import { coldBackendOf } from "../cold/cold.ts";
import type { Config } from "../config/mod.ts";
import type { Io } from "../runtime.ts";
import { Recovery } from "./recovery.ts";

/** A {@linkcode Recovery} that can only look, with the store that it needs for that. */
export class EarlyRecovery {
  /** Undefined without `--recover`. */
  readonly recovery: Recovery | undefined;
  readonly #shared: ColdStore | undefined;

  private constructor(recovery: Recovery | undefined, shared: ColdStore | undefined) {
    this.recovery = recovery;
    this.#shared = shared;
  }

  /** @param record the formation of an earlier attempt, which isn't taken for another cluster */
  static async open(
    config: Config,
    io: Io,
    log: LogLine,
    record?: FormationRecord,
  ): Promise<EarlyRecovery> {
    const backend = coldBackendOf(config);
    const shared = backend?.kind === "s3" ? await openColdStore(backend, io) : undefined;
    const nodeData = { record, directory: undefined, journalCount: 0, hasStarted: false };
    return new EarlyRecovery(Recovery.of({ config, nodeData, shared, io, log }), shared);
  }

  /** Closes the source and the store. */
  close(): void {
    this.recovery?.close();
    this.#shared?.close();
  }
}
