import assert from "node:assert/strict";
import { ColdGroup } from "../../tests/fixtures/cold_group.ts";
import { SizeSurvey } from "./object_sizes.ts";

Deno.test("a group with many objects is measured rarely, but within a minute", async () => {
  const all = await ColdGroup.open({ isShared: true });
  const survey = new SizeSurvey(all.parts), { sizes } = all.tier;
  const addObject = async (): Promise<void> => {
    await all.append("demo/a", "x");
    await all.flush();
  };
  for (let count = 0; count < 600; count++) await addObject();
  await all.poll(survey);
  const first = sizes.totalOf(0), totals = new Set([first]);
  for (let second = 0; second < 60; second++) {
    await addObject();
    await all.runJobsFor(1_000, 1_000, survey);
    totals.add(sizes.totalOf(0));
  }
  assert.ok(first > 0);
  assert.equal(totals.size, 2);
  await survey.stop();
});
