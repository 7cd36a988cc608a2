import assert from "node:assert/strict";
import { posix, win32 } from "node:path";
import { absolutePath } from "./absolute_path.ts";

Deno.test("absolutePath() only replaces backslashes where they are separators", () => {
  assert.equal(absolutePath("C:\\my data\\old\\..\\a/cold\\", win32), "C:/my data/a/cold");
  assert.equal(absolutePath("\\\\host\\share\\data", win32), "//host/share/data");
  assert.equal(absolutePath("/data/a\\b/", posix), "/data/a\\b");
});
