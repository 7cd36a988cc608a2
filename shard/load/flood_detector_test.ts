import assert from "node:assert/strict";
import { BURST_MIN, FLOOD_MS_MAX, FloodDetector } from "./flood_detector.ts";

/** Returns whether a flood begins within ten seconds, at these rates per 20 ms. */
function floods(successes: number, rejections: number, queued = 0): boolean {
  const detector = new FloodDetector();
  for (let nowMs = 0; nowMs < 10_000 && !detector.isFlooded; nowMs += 20) {
    detector.tick(nowMs, queued);
    for (let n = 0; n < (nowMs > 0 ? rejections : 0); n++) detector.countRejection();
    for (let n = 0; n < successes; n++) detector.countSuccess();
  }
  return detector.isFlooded;
}

function flooded(): FloodDetector {
  const detector = new FloodDetector();
  for (let n = 0; n < BURST_MIN; n++) detector.countRejection();
  detector.tick(0, 8_000);
  return detector;
}

Deno.test("a flood begins when rejections exceed twice the successes, unless they are few", () => {
  assert.deepEqual([floods(300, 600), floods(300, 650)], [false, true]);
  assert.deepEqual([floods(0, 4), floods(0, 10)], [false, true]);
});

Deno.test("while a queue drains, rejections can come in larger bursts", () => {
  assert.deepEqual([floods(1_000, 2_000, 1), floods(1_000, 2_000, 0)], [false, true]);
});

Deno.test("a flood ends when its queue shrinks", () => {
  const detector = flooded();
  const states = [6_000, 5_900].map((queued) => (detector.tick(20, queued), detector.isFlooded));
  assert.deepEqual(states, [true, false]);
});

Deno.test("a flood ends after a while even if its queue stands, and can begin again", () => {
  const detector = flooded();
  const states = [-1, 0].map((ms) => (detector.tick(FLOOD_MS_MAX + ms, 8_000), detector.isFlooded));
  assert.deepEqual(states, [true, false]);
  for (let n = 0; n < BURST_MIN; n++) detector.countRejection();
  assert.equal(detector.isFlooded, true);
});
