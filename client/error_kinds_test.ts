import assert from "node:assert/strict";
import { GiveUp, hasCode, isRetryable, RetryLater, UrsulaError } from "./mod.ts";
import { decisionOf, describe } from "./workers/failures.ts";

class Outage extends UrsulaError {
  override readonly name = "Outage";
}

class Declined extends GiveUp {
  constructor(order: number) {
    super(`order ${order}`, { cause: "no funds" });
    this.name = "Declined";
  }
}

Deno.test("a subclass with its own name keeps the meaning of its parent", () => {
  const outage = new Outage("unreachable", "down");
  assert.ok(hasCode(outage, "unreachable") && isRetryable(outage));
  assert.deepEqual(decisionOf(new Declined(7)), { give_up: true });
  assert.equal(describe(new Declined(7)), "Declined: order 7: no funds");
});

Deno.test("a subclass can have its name on its prototype", () => {
  for (const descriptor of [{ get: () => "Busy" }, { value: "Busy", writable: true }]) {
    class Busy extends RetryLater {}
    Object.defineProperty(Busy.prototype, "name", descriptor);
    assert.equal(new Busy(5).name, "Busy");
    assert.deepEqual(decisionOf(new Busy(5)), { retry_after_ms: 5, counts: true });
  }
});

Deno.test("instanceof tells a subclass from its parent", () => {
  assert.ok(new Declined(7) instanceof GiveUp && new Outage("a", "b") instanceof UrsulaError);
  assert.ok(!(new GiveUp() instanceof Declined || new UrsulaError("a", "b") instanceof Outage));
});

Deno.test("an error has the name of its class, which alone decides nothing", () => {
  assert.deepEqual(decisionOf(Object.assign(new Error(), { name: "GiveUp" })), decisionOf(1));
  const errors = [new GiveUp(), new RetryLater(1), new UrsulaError("a", "b")];
  assert.deepEqual(errors.map(({ name }) => name), ["GiveUp", "RetryLater", "UrsulaError"]);
});
