import { getHeapStatistics } from "node:v8";
import { collector } from "./instance_memory.ts";
import { FoldError } from "./reducer.ts";

/** The heap can be this much larger with garbage, so that it isn't collected after each message. */
const WITH_GARBAGE = 1.25;

/**
 * Returns a function that throws a `FoldError` if this thread has more objects than it may have.
 * V8 usually ends the worker before that, even within a message. But the flag `--max-old-space-size`
 * replaces the limits of all workers. And Deno raises the limit while it ends a worker, which goes on
 * if a message times out in that moment.
 */
export function heapCheck(
  heapBytes: number,
  statistics: () => { used_heap_size: number } = getHeapStatistics,
  collect: () => void = collector(),
): () => void {
  return () => {
    if (statistics().used_heap_size <= heapBytes * WITH_GARBAGE) return;
    collect();
    if (statistics().used_heap_size > heapBytes) throw new FoldError("out_of_memory", "");
  };
}
