import assert from "node:assert/strict";
import { formatOffset, type StreamDescription } from "../../protocol/mod.ts";
import { formatProgress, originOf } from "./progress.ts";
import { Conflict, type SourceStream } from "./source.ts";
import { StreamCopy } from "./stream_copy.ts";
import type { Target } from "./target.ts";

const NAME = "demo/a";

function described(incarnation: string, tail: number, closed = false): StreamDescription {
  return {
    ...{ incarnation, closed, content_type: "text/plain" },
    ...{ first_position: 0, first_offset: formatOffset(0) },
    ...{ tail_position: tail, tail_offset: formatOffset(tail) },
    ...{ has_own_fold: false, has_forks: false, messages_for_later: 0 },
  };
}

Deno.test("plan() only replaces the copy of a replaced stream in a mirror, and if nobody has used it", () => {
  const progress = formatProgress({
    ...{ origin: originOf("source", NAME), incarnation: "old" },
    ...{ offset: formatOffset(3), skip: 0, tail: 3, closed: false },
  });
  const plan = (present: StreamDescription, { mirrors = true, cluster = "source" } = {}) => {
    // A plan only needs the descriptions.
    const stream = { description: described("new", 5) } as unknown as SourceStream;
    const rules = { mirrors, overwrites: false, compares: false, wakes: false };
    return new StreamCopy({ cluster, isExact: true, name: NAME, stream }, {} as Target, NAME, rules)
      .plan({ ...present, progress });
  };
  assert.equal(plan(described("copy", 3)), "replace");
  assert.throws(() => plan(described("copy", 4)), Conflict, "somebody has appended");
  assert.throws(() => plan(described("copy", 3, true)), Conflict, "somebody has closed it");
  assert.throws(() => plan(described("copy", 3), { mirrors: false }), Conflict);
  assert.throws(() => plan(described("copy", 3), { cluster: "other" }), Conflict);
});
