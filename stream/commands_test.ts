import assert from "node:assert/strict";
import { COLD_COMMANDS } from "./cold/commands.ts";
import { COMMANDS } from "./commands.ts";
import { COPY_COMMANDS } from "./copies/commands.ts";
import { FOLD_COMMANDS } from "./folds/commands.ts";
import { SIZE_COMMANDS } from "./group_size.ts";
import { LATER_COMMANDS } from "./later/commands.ts";
import { PLACEMENT_COMMANDS } from "./placement.ts";
import { SUBSCRIPTION_COMMANDS } from "./subscriptions/commands.ts";
import { WRITE_COMMANDS } from "./write/commands.ts";

Deno.test("COMMANDS has the rows of all features, and no two have the same name", () => {
  const features = [
    WRITE_COMMANDS,
    COLD_COMMANDS,
    SUBSCRIPTION_COMMANDS,
    FOLD_COMMANDS,
    COPY_COMMANDS,
    LATER_COMMANDS,
    PLACEMENT_COMMANDS,
    SIZE_COMMANDS,
  ];
  assert.deepEqual([...features.flatMap(Object.keys), "use_version"], Object.keys(COMMANDS));
});

Deno.test("COMMANDS has each number from 1 on once", () => {
  const numbers = Object.values(COMMANDS).map(({ number }) => number).sort((a, b) => a - b);
  assert.deepEqual(numbers, numbers.map((_, i) => i + 1));
});
