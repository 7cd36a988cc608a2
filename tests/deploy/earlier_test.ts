/** Starts the programs by the names that machines and manifests of earlier releases use. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { VERSION } from "../../server/embed.ts";

const DEPLOY = fileURLToPath(new URL("../../deploy/", import.meta.url));

Deno.test("deploy/ursula and deploy/ursulactl start a checkout on Deno", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-earlier-" });
  const run = async (program: string, path: string): Promise<string> => {
    const { stdout, stderr } = await new Deno.Command(program, {
      args: ["--version"],
      env: { PATH: path },
      stdin: "null",
    }).output();
    const text = new TextDecoder();
    return text.decode(stdout) + text.decode(stderr);
  };
  try {
    const path = Deno.env.get("PATH") ?? "";
    const deno = `${folder}/deno-only`;
    await Deno.mkdir(deno);
    await Deno.symlink(Deno.execPath(), `${deno}/deno`);
    assert.equal(await run(`${DEPLOY}ursula`, `${deno}:${path}`), `ursula ${VERSION}\n`);
    assert.match(await run(`${DEPLOY}ursulactl`, `${deno}:${path}`), /^ursulactl .*\d/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
