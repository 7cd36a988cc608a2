/** Runs `run.ts` with each version of the AI SDK. */

import assert from "node:assert/strict";
import { sharedServer } from "../../client/server.ts";
import { isLong } from "../../long.ts";

const api = await sharedServer();

for (const [version, config] of [[6, "ai6.json"], [7, "../../deno.json"]] as const) {
  Deno.test(`random conversations equal those of the AI SDK ${version}`, async () => {
    const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", "--config", config, "run.ts", api.url, "1", isLong ? "300" : "10"],
      cwd: import.meta.dirname,
    }).output();
    assert.ok(success, new TextDecoder().decode(stderr));
    assert.match(new TextDecoder().decode(stdout), new RegExp(`version ${version}`));
  });
}
