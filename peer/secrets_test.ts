import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { SimRandom } from "../tests/sim/random.ts";
import { matchSecrets, proveSecrets, secretMatchesIn } from "./secrets.ts";
import { bytesOf } from "./testing/planes_test.ts";

function secretsOf(text: string) {
  const [secret, otherSecret] = text.split(" ").filter(Boolean).map(bytesOf);
  return { secret, otherSecret };
}

Deno.test("matchSecrets() says what each secret of the caller is to this node", () => {
  const rows = [
    ["old new", "old new", ["secret", "other_secret"]],
    ["old new", "new old", ["other_secret", "secret"]],
    ["old new", "old nwe", ["secret", "none"]],
    ["old", "new old", ["other_secret", "none"]],
    ["", "", ["none", "none"]],
  ] as const;
  for (const [caller, own, expected] of rows) {
    const call = Buffer.concat(proveSecrets(secretsOf(caller), new SimRandom(1)));
    assert.deepEqual(secretMatchesIn(matchSecrets(secretsOf(own), call)), expected);
  }
});

Deno.test("matchSecrets() matches nothing if a call is too short", () => {
  for (const length of [0, 16, 20]) {
    const reply = matchSecrets(secretsOf("old new"), new Uint8Array(length));
    assert.deepEqual(secretMatchesIn(reply), ["none", "none"]);
  }
});
