import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { startServer } from "../server.ts";
import { assertPassesOnNode, onNode } from "./program.ts";

Deno.test("on Node, threads lose no wake-up", () => assertPassesOnNode("doorbell_check.ts", []));

Deno.test("on Deno, threads lose no wake-up", async () => {
  const args = ["run", "-A", fileURLToPath(new URL("doorbell_check.ts", import.meta.url))];
  const { success, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
});

Deno.test("on Node, each further owner adds threads for files, unless their number is set", async () => {
  await using after = new AsyncDisposableStack();
  const config = await Deno.makeTempFile({ prefix: "ursula-threads-", suffix: ".json" });
  after.defer(() => Deno.remove(config));
  await Deno.writeTextFile(config, '{"core_count": 5, "raft_group_count": 2}');
  const poolSizeWith = async (env: Record<string, string>): Promise<number> => {
    await using server = await startServer({
      command: await onNode(),
      args: ["--config", config],
      env,
    });
    const tasks = `/proc/${server.pid}/task`;
    const names = readdirSync(tasks).map((id) => readFileSync(`${tasks}/${id}/comm`, "utf8"));
    return names.filter((name) => name.startsWith("libuv-worker")).length;
  };
  assert.deepEqual(
    [await poolSizeWith({}), await poolSizeWith({ UV_THREADPOOL_SIZE: "3" })],
    [6, 3],
  );
});
