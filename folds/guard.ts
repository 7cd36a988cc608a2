import { Script } from "node:vm";
import { MESSAGE_MS } from "./bounds.ts";
import { FoldError } from "./reducer.ts";

/** The function that runs under the time limit. A script can only reach it through the global scope. */
const WORK = Symbol.for("ursula.folds.work");
const scope = globalThis as unknown as Record<symbol, () => void>;
const script = new Script(`globalThis[Symbol.for("ursula.folds.work")]()`);

/**
 * Runs `work`, and stops it after `limitMs`, even in an endless loop. It takes 30 µs to set the limit.
 *
 * If `work` ends in the very moment of the limit, the whole worker can end. `FoldExecutor` replaces it.
 *
 * @throws FoldError with the reason `timeout`, or whatever `work` throws
 */
export function guarded(work: () => void, limitMs: number): void {
  scope[WORK] = work;
  try {
    script.runInThisContext({ timeout: Math.ceil(limitMs) });
  } catch (error) {
    if ((error as { code?: unknown } | undefined)?.code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") {
      throw error;
    }
    // The limit can be higher: it is for a whole turn, or the core was busy.
    throw new FoldError("timeout", `it took longer than ${MESSAGE_MS} ms`);
  } finally {
    // It may refer to an instance with much memory.
    delete scope[WORK];
  }
}
