/**
 * The built-in folds.
 *
 * Reading a large state is most of the work if messages come one by one.
 * {@linkcode Builtins} therefore caches recent reducers. It looks them up by the bytes of their
 * states, so the cache never changes a result.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { LruCache } from "../../io/lru_cache.ts";
import { BYTES_PER_STATE_BYTE, workerMemoryOf } from "../memory.ts";
import type { Reducer } from "../reducer.ts";
import { type BuiltinReducer, isYjs } from "../types.ts";
import { CompactedChanges } from "./compacted_changes.ts";
import { JsonMergePatch } from "./json_merge_patch.ts";
import { LatestByKey } from "./latest_by_key.ts";
import { StateProtocol } from "./state_protocol.ts";
import { TotalsByKey } from "./totals_by_key.ts";
import { type Yjs, YjsReducer } from "./yjs.ts";

/**
 * The overhead that is counted for each cache entry, in addition to the size of its state. Without
 * it, the cache could hold a huge number of tiny states.
 */
const ENTRY_BYTES = 1024;
/** How many bytes of a state are used to compute the cache key of its reducer. */
const SAMPLES = 16;

interface CachedReducer {
  readonly state: Uint8Array;
  readonly reducer: Reducer;
}

/** The `yjs` package. Undefined until this thread first needs it. */
let yjs: Yjs | undefined;

/** Creates and caches the reducers of built-in folds. */
export class Builtins {
  readonly #cache: LruCache<CachedReducer>;

  /** @param keptBytes the cache's capacity; see `WorkerMemory` */
  constructor(keptBytes: number = workerMemoryOf().keptBytes) {
    this.#cache = new LruCache(keptBytes);
  }

  /** Loads what the fold needs. Call it before {@linkcode open}. */
  async load(fold: BuiltinReducer): Promise<void> {
    if (isYjs(fold)) yjs ??= await import("yjs");
  }

  /** Returns a reducer that starts with a state. */
  open(fold: BuiltinReducer, state: Uint8Array): Reducer {
    const key = keyOf(fold, state);
    const kept = this.#cache.get(key);
    if (kept !== undefined && Buffer.compare(kept.state, state) === 0) {
      this.#cache.delete(key);
      return kept.reducer;
    }
    switch (fold) {
      case "json-merge-patch":
        return new JsonMergePatch(state);
      case "latest-by-key":
      case "latest-by-key/numeric":
        return new LatestByKey(state, { numericKeys: fold !== "latest-by-key" });
      case "state-protocol":
        return new StateProtocol(state);
      case "state-protocol/compact":
        return new CompactedChanges(state);
      case "totals-by-key":
      case "totals-by-key/numeric":
      case "totals-by-key/decimal":
      case "totals-by-key/numeric/decimal":
        return new TotalsByKey(state, {
          numericKeys: fold.includes("/numeric"),
          decimalStrings: fold.includes("/decimal"),
        });
      case "yjs":
      case "yjs/trim":
        if (yjs === undefined) throw new Error("invariant: yjs is loaded");
        return new YjsReducer(yjs, state, { erases: fold === "yjs/trim" });
    }
  }

  /**
   * Caches a reducer that has just returned `state`. The cache keeps a copy of `state`, so the
   * caller can still transfer the original to another thread.
   */
  keep(fold: BuiltinReducer, state: Uint8Array, reducer: Reducer): void {
    const cached = { state: new Uint8Array(state), reducer };
    this.#cache.set(keyOf(fold, state), cached, sizeOf(state, reducer) + ENTRY_BYTES);
  }
}

/** Returns how much of the cache's capacity a reducer and the copy of its state take. */
function sizeOf({ length }: Uint8Array, reducer: Reducer): number {
  const bytes = reducer.heapBytes?.();
  return bytes === undefined ? length : Math.ceil((bytes + length) / BYTES_PER_STATE_BYTE);
}

function keyOf(fold: BuiltinReducer, state: Uint8Array): string {
  let key = `${fold} ${state.length}`;
  for (let sample = 1; sample <= SAMPLES; sample++) {
    key += ` ${state[Math.floor(state.length * sample / (SAMPLES + 1))]}`;
  }
  return key;
}
