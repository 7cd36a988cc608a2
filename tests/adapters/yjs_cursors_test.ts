/** The awareness of a document on simulated time. */

import assert from "node:assert/strict";
import { failure } from "../client/answers.ts";
import { offline, ROOM, Tabs } from "./tabs.ts";

// Yjs keeps the `Date.now` that it finds when it is loaded, so that one has to follow the simulation.
const realNow = Date.now;
const currentNow = (): number => Date.now === currentNow ? realNow() : Date.now();
Date.now = currentNow;
const { Awareness } = await import("y-protocols/awareness");
const { Doc } = await import("yjs");
const { shareCursors } = await import("../../adapters/yjs/cursors.ts");
Date.now = realNow;

const MINUTE_MS = 60_000;

/** Opens a tab that records the number of people after each change. */
function join(tabs: Tabs) {
  return tabs.open((ursula, signal) => {
    const awareness = new Awareness(new Doc());
    const counts: number[] = [];
    awareness.on("change", () => counts.push(awareness.getStates().size));
    const errors: Error[] = [];
    shareCursors(awareness, ursula.stream(ROOM), signal, (error) => errors.push(error));
    return { awareness, counts, errors };
  });
}

for (const throttles of [[0, 1_000], [0, MINUTE_MS], [1_000, MINUTE_MS], [MINUTE_MS, MINUTE_MS]]) {
  Deno.test(`the awareness keeps people whose timers run every ${throttles} ms`, async () => {
    await using tabs = new Tabs();
    const [kim, ada] = [join(tabs), join(tabs)];
    await tabs.pass(20_000);
    [kim.throttleMs = 0, ada.throttleMs = 0] = throttles;
    await tabs.pass(400_000);
    assert.ok(ada.requests < 60, `${ada.requests} requests`);
    const bob = join(tabs);
    await tabs.pass(2_000);
    assert.deepEqual(bob.counts, [2, 3]);
    bob.close();
    kim.throttleMs = 0;
    await tabs.pass(200_000);
    assert.deepEqual([kim.counts, ada.counts], [[2, 3, 2], [2, 3, 2]]);
    ada.failure = offline;
    await tabs.pass(36_000);
    assert.equal(kim.counts.at(-1), 1);
  });
}

Deno.test("a refused cursor isn't sent for each move, and appears once it is allowed", async () => {
  await using tabs = new Tabs();
  const [kim, ada] = [join(tabs), join(tabs)];
  await tabs.pass(2_000);
  Object.assign(kim, { requests: 0, failure: () => failure(403, "forbidden") });
  for (let x = 1; x <= 100; x++) {
    kim.awareness.setLocalState({ x });
    await tabs.pass(100);
  }
  assert.ok(kim.requests < 12, `${kim.requests} requests`);
  assert.deepEqual(kim.errors.map((error) => Object(error).code), ["forbidden"]);
  kim.failure = undefined;
  await tabs.pass(31_000);
  assert.deepEqual(ada.awareness.getStates().get(kim.awareness.clientID), { x: 100 });
});
