import assert from "node:assert/strict";
import { requireRuntime } from "./runtime.ts";

Deno.test("requireRuntime() refuses versions older than package.json asks for", async () => {
  const manifest = await Deno.readTextFile(new URL("../package.json", import.meta.url));
  const { node } = JSON.parse(manifest).engines;
  const oldest = node.replace(">=", "");
  requireRuntime();
  for (const version of [oldest, "26.10.0", "28.0.0"]) requireRuntime({ node: version });
  for (const deno of ["2.9.0", "2.10.0", "3.0.0"]) requireRuntime({ deno, node: "24.0.0" });
  const refused = (found: string, way: string) => ({
    message: `Ursula needs Node ${oldest} or Deno 2.9.0, or a later version of either, ` +
      `and this is ${found}. ${way}`,
  });
  assert.throws(
    () => requireRuntime({ deno: "2.8.9", node: "24.9.0" }),
    refused("Deno 2.8.9", '"deno upgrade" installs the latest Deno'),
  );
  assert.throws(
    () => requireRuntime({ node: "24.24.0" }),
    refused(
      "Node 24.24.0",
      '"npm pkg set allowScripts.node=true --json && npm install node@26" installs Node 26 for this folder',
    ),
  );
});

Deno.test("a server without permissions says what to do, and nothing of its packages", async () => {
  const { code, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "--no-prompt", new URL("../mod.ts", import.meta.url).href],
    stdin: "null",
  }).output();
  const said = new TextDecoder().decode(stderr);
  assert.equal(said, "ursula: the server needs permissions: start it with deno run -A\n");
  assert.equal(code, 1);
});
