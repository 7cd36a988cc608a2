/** Starts the programs by the names that machines and manifests of earlier releases use. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { VERSION } from "../../server/embed.ts";
import { deployFile } from "./files.ts";

const DEPLOY = fileURLToPath(new URL("../../deploy/", import.meta.url));

Deno.test("deploy/ursula and deploy/ursulactl start a checkout on Deno, and a build on Node", async () => {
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

    // As in the image, which has no Deno.
    await Deno.mkdir(`${folder}/deploy`);
    await Deno.mkdir(`${folder}/bin`);
    for (const program of ["sh", "dirname", "readlink"]) {
      await Deno.symlink(`/bin/${program}`, `${folder}/bin/${program}`);
    }
    const echo = '#!/bin/sh\necho "$@"\n';
    await Deno.writeTextFile(`${folder}/bin/node`, echo, { mode: 0o755 });
    await Deno.copyFile(`${DEPLOY}ursula`, `${folder}/deploy/ursula`);
    const started = await run(`${folder}/deploy/ursula`, `${folder}/bin`);
    assert.match(started, /\/deploy\/\.\.\/dist\/npm\/mod\.js --version\n$/);
    assert.match(await deployFile("Dockerfile.dockerignore"), /^!deploy\/ursula$/m);
    assert.match(await deployFile("Dockerfile"), /ln -s \/usr\/bin\/tini \/tini/);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
