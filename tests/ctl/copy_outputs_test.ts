/** A copied output still says which subscription its positions belong to. */

import assert from "node:assert/strict";
import { JSON_TYPE, must, startSmall } from "./copies.ts";
import { ctlJson } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

Deno.test("a copy brings the owners and recoveries of an output's positions along", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await must(from, "PUT", "/v1/stream/live/out", JSON_TYPE);
  for (const [step, owner] of [["-1 1~a", "/mails"], ["1~a 2~a", "live/caf%C3%A9"]] as const) {
    const input = {
      "stream-input": `live/in ${step}`,
      "stream-input-owner": owner,
      "stream-input-recovery": "a1 a1",
    };
    await must(from, "POST", "/live/out", { ...JSON_TYPE, ...input }, "1");
    await ctlJson(["copy", from.url, to.url]);
    const { headers } = await must(to, "HEAD", "/live/out?input=live/in");
    assert.match(headers.get("stream-input") ?? "", /^0+[12]~a$/);
    assert.equal(headers.get("stream-input-owner"), owner);
    assert.equal(headers.get("stream-input-recovery"), "a1");
  }
});
