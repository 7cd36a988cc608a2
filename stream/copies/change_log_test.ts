import assert from "node:assert/strict";
import { Script } from "../testing/script_test.ts";
import { ChangeLog, CHANGES_MIN } from "./change_log.ts";

Deno.test("ChangeLog.after() returns all changes or none, also if one entry makes many", () => {
  const log = new ChangeLog(), names = Array.from({ length: 3 * CHANGES_MIN }, (_, n) => `a/${n}`);
  for (const [n, name] of names.entries()) log.note(name, 1 + Math.floor(n / 100));
  for (let index = 0; index < 33; index++) {
    const found = log.after(index, "a/"), expected = names.slice(100 * index);
    if (found !== undefined || expected.length < CHANGES_MIN) assert.deepEqual(found, expected);
  }
  assert.equal(log.after(0, ""), undefined);
  assert.deepEqual(log.after(30, "b/"), []);
});

Deno.test("a group notes the commands that succeed, and knows nothing from before an import", async () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a\nput demo/b\nput demo/c");
  const { index } = script;
  script.run("post demo/a body=x\npost demo/b body=x match=9\ndelete demo/c\nput demo/d");
  assert.deepEqual(script.state.changes.streams.after(index, ""), ["demo/a", "demo/c", "demo/d"]);
  await script.reload();
  assert.equal(script.state.changes.streams.after(script.index - 1, ""), undefined);
  assert.deepEqual(script.state.changes.streams.after(script.index, ""), []);
});
