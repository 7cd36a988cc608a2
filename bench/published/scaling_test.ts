import assert from "node:assert/strict";
import { valuesOf } from "../results.ts";
import { medians, type Sample } from "../samples.ts";
import { choicesOf, setsOf, subjectOf } from "../scaling/choices.ts";
import { RAW_RATE } from "../scaling/figures.ts";
import { threadsOf } from "../scaling/shapes.ts";
import { withScalingTable } from "./scaling.ts";

/** The samples of a published run, with made-up rates. */
function madeUpSamples(): Sample[] {
  return setsOf(choicesOf({})).flat().flatMap((entrant) =>
    entrant.loads.map((load) => {
      const rate = threadsOf(entrant.shape) * (load === "leader" ? 20 : 10);
      const rounds = [rate, rate, 2 * rate].map((raw) => ({ [RAW_RATE]: raw, "charged/s": 1 }));
      return { subject: subjectOf(entrant, load), rounds, figures: medians(rounds), failures: [] };
    })
  );
}

Deno.test("withScalingTable() puts the raw rate of each published sample into the page", () => {
  const samples = madeUpSamples();
  const page = Deno.readTextFileSync(new URL("../README.md", import.meta.url));
  const rows = withScalingTable(page, valuesOf(samples)).match(/^\| \d × \d .*$/gm) ?? [];
  assert.equal(rows.length, 7);
  assert.equal(rows[0], "| 1 × 2 | 20 (20–40) | – | 20 (20–40) | – | 20 (20–40) |");
  assert.equal(
    rows[3],
    "| 3 × 2 | 60 (60–120) | 120 (120–240) | 60 (60–120) | 120 (120–240) | 60 (60–120) |",
  );
  assert.equal(rows.join().match(/\(/g)?.length, samples.length);
});
