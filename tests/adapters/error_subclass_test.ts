import assert from "node:assert/strict";
import { UrsulaError } from "@ursula/client";
import { asUrsulaError } from "../../adapters/errors.ts";

Deno.test("adapters recognize a subclass of UrsulaError that has its own name", () => {
  class LoggedOut extends UrsulaError {}
  const error = Object.assign(new LoggedOut("unauthorized", "log in"), { name: "LoggedOut" });
  assert.equal(asUrsulaError(error), error);
  for (const other of [undefined, new Error("offline"), { code: "unauthorized" }]) {
    assert.equal(asUrsulaError(other).code, "unreachable");
  }
});
