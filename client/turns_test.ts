import assert from "node:assert/strict";
import { cutOff } from "../tests/client/cut_off.ts";
import { VirtualTime } from "../tests/client/virtual_time.ts";
import { Turns } from "./turns.ts";

Deno.test("a turn waits for slow work, but not for an invocation that was cut off", async () => {
  using time = new VirtualTime();
  const turns = new Turns();
  const never = () => new Promise<void>(() => {});
  const startMs = Date.now();
  turns.run("a", () => new Promise((resolve) => setTimeout(resolve, 100_000)));
  cutOff(() => turns.run("a", never));
  assert.equal(await time.until(turns.run("a", () => Date.now() - startMs)), 100_000);

  cutOff(() => turns.run("a", never));
  assert.equal(await time.until(turns.run("a", () => Date.now() - startMs)), 103_000);
});
