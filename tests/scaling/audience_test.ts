/** An append must cost its writer the same, however many readers its stream has. */

import assert from "node:assert/strict";
import { countSteps } from "./steps.ts";
import { givenPlane } from "../fixtures/plane.ts";

const STREAM = "/v1/stream/demo/news";

/** For each kind of reader: its request, and where the writer sends. */
const KINDS = {
  "SSE readers": [`${STREAM}?offset=now&live=sse`, STREAM],
  "long-polls": [`${STREAM}?offset=now&live=long-poll`, STREAM],
  "multiplexed readers": ["/__ursula/live?stream=demo/news&from=now", STREAM],
  "listeners": ["/demo/news/signals/typing", "/demo/news/signals/typing"],
} as const;

/** Returns the steps from a write's request to its response. */
async function stepsOfWrite(kind: keyof typeof KINDS, readers: number): Promise<number> {
  const [read, path] = KINDS[kind];
  const { clock, ask, begin, close } = await givenPlane({ liveReadersMax: 100_000 });
  await ask("PUT", STREAM);
  await ask("POST", path, "warm-up");
  const texts = Array.from(
    { length: readers },
    async () => await (await begin("GET", read)).text(),
  );
  // Ends between two checks of the live readers.
  await clock.run(2_100);
  const steps = await countSteps(async () => assert.ok((await ask("POST", path, "news!")).ok));
  await close();
  const received = (await clock.until(Promise.all(texts))).filter((text) => text.includes("news!"));
  assert.equal(received.length, readers);
  return steps;
}

for (const kind of Object.keys(KINDS) as (keyof typeof KINDS)[]) {
  Deno.test(`a write takes the same steps with 10 and 10,000 ${kind}`, async () => {
    const [few, many] = [await stepsOfWrite(kind, 10), await stepsOfWrite(kind, 10_000)];
    assert.ok(many <= 1.1 * few, `${few} steps with 10, and ${many} with 10,000`);
  });
}
