import assert from "node:assert/strict";
import * as fc from "fast-check";
import { objectsIn } from "./object_list.ts";
import { coldStep, takeColdStep } from "../testing/cold_steps_test.ts";
import { history } from "../testing/history_test.ts";
import { Script } from "../testing/script_test.ts";

Deno.test("objectsIn() returns the objects of an export, however it is split", async () => {
  const colds = fc.array(coldStep(), { minLength: 8, maxLength: 40 });
  const sizes = fc.constantFrom(8, 100, 2000);
  await fc.assert(fc.property(history(), colds, sizes, async (steps, cold, pieceBytes) => {
    const script = new Script();
    for (const [i, { waitMs, command }] of steps.entries()) {
      script.stampMs += waitMs;
      script.apply(command);
      takeColdStep(script, cold[i % cold.length] ?? { does: "nothing" });
    }
    const expected = [...script.state.cold.objects.all()]
      .filter(({ references, length }) => references > 0 && length > 0)
      .map(({ number, term, length }) => ({ number, term, length }));
    assert.deepEqual(await objectsIn(script.state.export(pieceBytes)), expected);
  }));
});

Deno.test("objectsIn() only reads the start of an export", async () => {
  const script = new Script();
  script.run(`
    set demo open 2
    put demo/a body=aaaa
    flush 1 len=4 demo/a:0-4@0 -> stored 0 bytes=4
    put demo/b body=bbbb
  `);
  const pieces = [...script.state.export(8)];
  const [, , ...rest] = pieces.reverse();
  assert.equal((await objectsIn(rest.reverse())).length, 1);
});

Deno.test("objectsIn() rejects other data", async () => {
  const script = new Script();
  script.run("set demo open 2");
  const [state = new Uint8Array()] = script.state.export();
  await assert.rejects(objectsIn([]), /its end is missing/);
  await assert.rejects(objectsIn([state.subarray(0, 20)]), /its end is missing/);
  await assert.rejects(objectsIn([state.subarray(1)]), /cannot read the state of a group/);
  await assert.rejects(objectsIn([new Uint8Array(100)]), /cannot read the state of a group/);
});
