import assert from "node:assert/strict";
import { raceWithTimeout } from "./abort.ts";

Deno.test("the return of the network ends all waits, but none that begins because of it", async () => {
  const told: string[] = [];
  const later = Promise.withResolvers<string>();
  const wait = (onReturn: () => void) =>
    raceWithTimeout(60_000, [later.promise], undefined, onReturn);
  let next: Promise<unknown> | undefined;
  const waits = [wait(() => next = wait(() => told.push("next"))), wait(() => told.push("other"))];
  dispatchEvent(new Event("online"));
  assert.deepEqual(await Promise.all(waits), [undefined, undefined]);
  later.resolve("result");
  assert.equal(await next, "result");
  dispatchEvent(new Event("online"));
  assert.deepEqual(told, ["other"]);
});
