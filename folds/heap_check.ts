import { getHeapStatistics } from "node:v8";
import { collector } from "./instance_memory.ts";
import { FoldError } from "./reducer.ts";

/** The heap can be this much larger with garbage, so that it isn't collected after each message. */
const WITH_GARBAGE = 1.25;

/**
 * Returns a function that throws a `FoldError` if this thread has more objects than it may have.
 * Undefined if V8 sees to that, which also works within a message. It doesn't if the process has the
 * flag `--max-old-space-size`, because that replaces the limits of all workers.
 */
export function heapCheck(
  heapBytes: number,
  statistics: () => { used_heap_size: number; heap_size_limit: number } = getHeapStatistics,
  collect: () => void = collector(),
): (() => void) | undefined {
  if (statistics().heap_size_limit <= heapBytes * WITH_GARBAGE) return undefined;
  return () => {
    if (statistics().used_heap_size <= heapBytes * WITH_GARBAGE) return;
    collect();
    if (statistics().used_heap_size > heapBytes) throw new FoldError("out_of_memory", "");
  };
}
