import { fileURLToPath } from "node:url";
import { run } from "../install/commands.ts";
import { assertPassesOnNode } from "./program.ts";

const CHECK = "not_sent_check.ts";

Deno.test("the client and ursulactl know whether a request may have arrived, on Deno", async () => {
  await run(fileURLToPath(new URL(".", import.meta.url)), [Deno.execPath(), "run", "-A", CHECK]);
});

Deno.test("the client and ursulactl know whether a request may have arrived, on Node", async () => {
  await assertPassesOnNode(CHECK, []);
});
