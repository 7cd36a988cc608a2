import assert from "node:assert/strict";
import { ITEMS, type LoadPlan, MESSAGE, readersOf, requestsOf, STREAMS } from "./loads.ts";

const FIRST = { port: 1, streams: [0, 2] }, SECOND = { port: 2, streams: [1] };
const PLAN: LoadPlan = {
  load: "append",
  targets: [FIRST, SECOND],
  shards: 2,
  prefix: "/b/",
  toLeaders: false,
};

function pathsOf(requests: string[]): (string | undefined)[] {
  return requests.map((request) => request.split(" ")[1]);
}

Deno.test("requestsOf() gives a node all streams, or only those that it leads", () => {
  assert.equal(requestsOf(PLAN, SECOND).length, STREAMS);
  assert.deepEqual(pathsOf(requestsOf({ ...PLAN, toLeaders: true }, FIRST)), ["/b/s0", "/b/s2"]);
});

Deno.test("requestsOf() has one stream for a hot load", () => {
  assert.deepEqual(pathsOf(requestsOf({ ...PLAN, load: "hot" }, SECOND)), ["/b/s0"]);
  assert.deepEqual(requestsOf({ ...PLAN, load: "hot", toLeaders: true }, SECOND), []);
});

Deno.test("requestsOf() makes multi-writes to different streams that all exist", () => {
  const request = requestsOf({ ...PLAN, load: "multi" }, FIRST).at(-1) ?? "";
  const [items = "", bodies] = request.split("\n").slice(-2);
  const paths: string[] = JSON.parse(items).map(({ path }: { path: string }) => path);
  assert.deepEqual(paths.slice(0, 2), [`/b/s${STREAMS - 1}`, "/b/s0"]);
  assert.equal(new Set(paths).size, ITEMS);
  assert.equal(bodies, MESSAGE.repeat(ITEMS));
});

Deno.test("readersOf() only has readers for deliveries", () => {
  assert.deepEqual(readersOf(PLAN), []);
  assert.equal(readersOf({ ...PLAN, load: "sse" }).length, 4 * STREAMS);
});
