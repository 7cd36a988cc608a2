import assert from "node:assert/strict";
import { paths } from "../conventions/source.ts";
import { folderStage, quickStages, stages } from "./stages.ts";

Deno.test("quickStages() are parts of stages with the same names", () => {
  for (const { name, folders = [] } of quickStages()) {
    const whole = stages(false).find((stage) => stage.name === name);
    assert.ok(folders.every((folder) => whole?.folders?.includes(folder)), name);
  }
});

Deno.test("stages() runs every test exactly once", async () => {
  const folders = stages(true).flatMap(({ folders = [] }) => folders);
  assert.ok(folders.length > 10);
  for (const path of await paths("_test.ts")) {
    assert.equal(folders.filter((folder) => path.startsWith(`${folder}/`)).length, 1, path);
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
  });
  assert.deepEqual(folderStage(all, "tests/ctl/")?.folders, ["tests/ctl"]);
  assert.equal(folderStage(all, "docs/"), undefined);
});
