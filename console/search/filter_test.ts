import assert from "node:assert/strict";
import { filterOf } from "./filter.ts";

Deno.test("filterOf() recognizes expressions", () => {
  const expressions = [
    'm.user === "u7"',
    "!m.done",
    'm["a b"] > 3',
    "m?.id",
    "/x/.test(m.text)",
    'm === "a"',
    "m > 7",
    'JSON.stringify(m).includes("a")',
  ];
  for (const expression of expressions) assert.deepEqual(filterOf(expression), { expression });
  const places = ["https://m.example.com", "C:\\m.txt", "kim@m.example", "5 m. Then", "Ström.se"];
  for (const text of ["m", "hello", "team.users", "1 m", '"m.id"', "I'm here", "$m.x", ...places]) {
    assert.deepEqual(filterOf(text), { text });
  }
});
