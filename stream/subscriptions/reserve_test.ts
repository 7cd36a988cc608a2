import assert from "node:assert/strict";
import { GroupState } from "../state.ts";

Deno.test("from command version 11 on, a group has a reserve of places for subscriptions", () => {
  for (const [version, most] of [[10, 10_000], [11, 12_500]] as const) {
    const state = new GroupState({ group: 0, formation: "f0000000" });
    state.apply({ type: "use_version", version }, 1, 0);
    const settings = { digest: "d", leaseMs: 1_000, origin: "http://h", links: [] };
    const subscribe = (n: number) =>
      state.apply({ type: "subscribe", id: `/${n}`, delivery: "webhook", ...settings }, n + 2, 0);
    for (let n = 0; n < most; n++) assert.ok("ok" in subscribe(n));
    assert.deepEqual(subscribe(most), { refused: "subscription_limit" });
  }
});
