import assert from "node:assert/strict";
import type { FollowedStream } from "./followed.ts";
import { StreamSet } from "./stream_set.ts";

Deno.test("find() doesn't go through the named streams for each match", () => {
  let looks = 0;
  const named = Array.from({ length: 100 }, (_, at) => ({
    get key() {
      looks++;
      return `demo/${at % 50}`;
    },
  })) as FollowedStream[];
  const streams = new StreamSet(named, [], undefined, 1_000);
  for (let at = 0; at < 100; at++) assert.equal(streams.find(`other/${at}`), undefined);
  assert.equal(streams.find("demo/7"), named[7]);
  assert.ok(looks <= 200, `${looks} looks`);
});
