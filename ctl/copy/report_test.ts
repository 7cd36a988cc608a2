import assert from "node:assert/strict";
import { joinRemarks } from "./report.ts";

Deno.test("a stream keeps all its remarks, each once", () => {
  const remarks = [undefined, "state left out", "jobs run again", undefined, "jobs run again"];
  assert.equal(remarks.reduce(joinRemarks), "state left out; jobs run again");
});
