import assert from "node:assert/strict";
import { SystemClock } from "../io/clock.ts";
import { configFromInput } from "../node/config/mod.ts";
import { createUnformedHandler } from "./unformed.ts";

Deno.test("a node without a cluster and tokens only serves health checks to public addresses", async () => {
  const handle = createUnformedHandler({
    config: configFromInput({ raftMemory: true }, { cores: 1 }),
    clock: new SystemClock(),
    gate: undefined,
    problem: () => undefined,
  });
  const statusesOf = (hostname: string): Promise<number[]> =>
    Promise.all(["/healthz", "/readyz", "/shop/a"].map(async (path) => {
      const reply = await handle(new Request(`http://node${path}`), { remoteAddr: { hostname } });
      return reply.status;
    }));
  assert.deepEqual(await statusesOf("10.0.0.1"), [200, 503, 503]);
  assert.deepEqual(await statusesOf("203.0.113.7"), [200, 503, 403]);
});
