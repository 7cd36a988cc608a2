import assert from "node:assert/strict";
import { tokenIn } from "./token.ts";

Deno.test("tokenIn() removes what was pasted with a token", () => {
  for (
    const text of [
      "a.B-1_~+/=",
      " a.B-1_~+/=\r\n",
      "a.B-1\n  _~+/=",
      "\ufeffa.B-1\u200b_~+/=\u00a0",
      "bearer a.B-1_~+/=",
      "Authorization: Bearer a.B-1_~+/=",
    ]
  ) assert.equal(tokenIn(text), "a.B-1_~+/=");
  assert.equal(tokenIn("Bearer1"), "Bearer1");
  assert.equal(tokenIn(" "), "");
});

Deno.test("tokenIn() names the first character that a token can't have", () => {
  for (const wrong of ["“", '"', "'", "ж", "é", "🔑"]) {
    assert.throws(() => tokenIn(`${wrong}abc”`), new RegExp(`character ${wrong} `));
  }
});
