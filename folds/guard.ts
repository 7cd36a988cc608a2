import { Script } from "node:vm";
import { MESSAGE_MS } from "./bounds.ts";
import { FoldError } from "./reducer.ts";

/** The key in `globalThis` of the function to run. The `vm` script has no other way to reach it. */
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
    // The error names the limit per message, although the real limit, `limitMs`, can be higher to
    // allow for several messages or a busy CPU core.
    throw new FoldError("timeout", tookLongerThan(MESSAGE_MS));
  } finally {
    // Release the function, because its closure may keep a large WebAssembly instance alive.
    delete scope[WORK];
  }
}

/** Returns the detail of a `timeout`. */
export function tookLongerThan(limitMs: number): string {
  return `it took longer than ${Math.floor(limitMs)} ms`;
}
