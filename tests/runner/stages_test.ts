import assert from "node:assert/strict";
import { paths } from "../conventions/source.ts";
import { SLOW_FILES } from "./slow_files.ts";
import { folderStage, hasFile, stages, suiteOf, unsupported } from "./stages.ts";

Deno.test("suiteOf() puts each stage into one suite, and the quick one needs no other programs", () => {
  const all = stages(false), quick = suiteOf(all, "quick"), rest = suiteOf(all, "integration");
  assert.deepEqual(rest, all.filter((stage) => !quick.includes(stage)));
  assert.ok(quick.some(({ name }) => name === "conformance"));
  assert.deepEqual(quick.filter(({ needs }) => needs), []);
});

Deno.test("stages() runs every test exactly once", async () => {
  const folders = stages(true).flatMap(({ folders = [] }) => folders);
  assert.ok(folders.length > 10);
  for (const path of await paths("_test.ts")) {
    assert.equal(folders.filter((folder) => path.startsWith(`${folder}/`)).length, 1, path);
  }
});

Deno.test("CI runs every test once but those of the long run, and npm test no slow file", async () => {
  const files = await paths("_test.ts"), all = stages(false);
  for (const path of files.filter((path) => !/^tests\/(long|disasters)\//.test(path))) {
    assert.equal(all.filter((stage) => hasFile(stage, path)).length, 1, path);
  }
  for (const path of SLOW_FILES) {
    assert.ok(files.includes(path), path);
    assert.ok(!suiteOf(all, "quick").some((stage) => hasFile(stage, path)), path);
  }
});

Deno.test("folderStage() runs the tests of a folder like its stage", () => {
  const all = stages(false);
  const unit = all.find(({ name }) => name === "unit");
  assert.deepEqual(folderStage(all, "raft/log/"), {
    ...unit,
    name: "raft/log/",
    folders: ["raft/log"],
    modules: 2,
    isSlow: undefined,
  });
  assert.deepEqual(folderStage(all, "tests/ctl/")?.folders, ["tests/ctl"]);
  assert.equal(folderStage(all, "docs/"), undefined);
});

Deno.test("unsupported() skips integration tests outside Linux, and nothing of npm test", () => {
  const all = stages(false);
  assert.deepEqual(all.filter((stage) => unsupported(stage, "linux")), []);
  const skipped = all.filter((stage) => unsupported(stage, "windows"));
  assert.deepEqual(suiteOf(skipped, "quick"), []);
  assert.ok(skipped.some(({ name }) => name === "servers"));
});
