import assert from "node:assert/strict";
import { ROOT, run } from "../install/commands.ts";
import { killTest } from "../install/kill.ts";
import { variants } from "../long.ts";
import { ON_DENO, onNode } from "./program.ts";

const PRELOAD = import.meta.resolve("./other_system.ts");
const SETUPS = [["win32", "Deno"], ["darwin", "Node"], ["win32", "Node"], ["darwin", "Deno"]];

for (const [platform, runtime] of variants(SETUPS, 2)) {
  Deno.test(`the code for ${platform} works on ${runtime}`, async () => {
    const start = runtime === "Deno" ? ON_DENO : await onNode();
    const command = [
      "env",
      `POSE_AS=${platform}`,
      ...start.toSpliced(-1, 0, "--import", PRELOAD),
    ];
    await killTest(command, command.map((word) => word.replace(/mod\.ts$/, "ctl/mod.ts")));
  });
}

Deno.test("scripts keep their LF in a checkout on Windows", async () => {
  const git = ["git", "-c", "core.autocrlf=true", "cat-file", "--filters", "HEAD:deploy/healthy"];
  assert.match(await run(ROOT, git), /^#![^\r]+$/);
});
