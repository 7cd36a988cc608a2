import assert from "node:assert/strict";
import { mergeBusy } from "./busy.ts";

Deno.test("mergeBusy() adds up nodes, and lists the busiest streams first", () => {
  const status = (stream: string, appends_per_second: number, live_readers: number) => {
    return { stream, appends_per_second, bytes_per_second: 0, live_readers };
  };
  const merged = mergeBusy([
    { streams: [status("demo/a", 3, 1), status("demo/b", 0, 2)], senders: [] },
    { streams: [status("demo/b", 5, 1), status("demo/c", 0, 9)], senders: [] },
  ]);
  assert.deepEqual(merged.streams, [
    status("demo/b", 5, 3),
    status("demo/a", 3, 1),
    status("demo/c", 0, 9),
  ]);
});
