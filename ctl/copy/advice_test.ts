import assert from "node:assert/strict";
import { repeatAdvice } from "./advice.ts";

Deno.test("repeatAdvice() only advises the same command if that can't discard writes", () => {
  assert.equal(repeatAdvice("repeat it", { overwrites: false }), "repeat it");
  assert.match(
    repeatAdvice("repeat it", { overwrites: true }),
    /^repeat it, but without --overwrite/,
  );
  for (const overwrites of [false, true]) {
    const advice = repeatAdvice("repeat it", { overwrites, mayHaveSwitched: true });
    assert.match(advice, /^everything was copied, .* do not run this again/);
  }
});
