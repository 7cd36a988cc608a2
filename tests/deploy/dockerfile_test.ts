import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { validate } from "dockerfile-utils";
import { requireRuntime } from "../../io/runtime.ts";
import { longTest } from "../long.ts";
import { withNode24 } from "../nodejs/install.ts";
import { configOf, deployFile, imageEnvironment } from "./files.ts";

Deno.test("deploy/Dockerfile is valid, and works with an orchestrator", async () => {
  const dockerfile = await deployFile("Dockerfile");
  assert.deepEqual(validate(dockerfile).map(({ message }) => message), []);
  assert.match(dockerfile, /^USER [1-9]\d*:[1-9]\d*$/m, "no root, and by number");
  assert.match(dockerfile, /^STOPSIGNAL SIGTERM$/m);
  assert.match(dockerfile, /^HEALTHCHECK .*CMD \["\/opt\/ursula\/deploy\/healthy"\]$/m);
  assert.match(dockerfile, /^ENTRYPOINT \["tini", "--", "ursula"\]$/m);
  const { config, warnings } = await configOf(await imageEnvironment());
  assert.deepEqual(warnings, []);
  assert.match(dockerfile, new RegExp(`^VOLUME ${config.dataDir}$`, "m"));
  assert.match(dockerfile, new RegExp(`^EXPOSE ${config.listen.port} `, "m"));
});

Deno.test("deploy/Dockerfile has a Node that can run the server", async () => {
  const major = /^FROM node:(\d+)-slim$/m.exec(await deployFile("Dockerfile"))?.[1];
  requireRuntime({ node: `${major}.99.0` });
});

longTest(
  "deploy/Dockerfile installs the server from the files that .dockerignore selects",
  async () => {
    const lines = (await deployFile("Dockerfile.dockerignore")).trim().split("\n");
    assert.equal(lines[0], "*");
    assert.ok(lines.includes("**/*_test.ts"));
    const names = lines.filter((line) => /^![^.]/.test(line)).map((line) => line.slice(1));
    const dockerfile = await deployFile("Dockerfile");
    const install = /^RUN (npm ci(?:.*\\\n)*.*)$/m.exec(dockerfile)?.[1];
    assert.ok(install);
    const programs = Array.from(
      dockerfile.matchAll(/ln -s \/opt\/ursula\/(\S+) \/usr\/local\/bin/g),
      ([, path]) => path,
    );
    const folder = await Deno.makeTempDir({ prefix: "ursula-image-" });
    try {
      const versions = programs.map((path) => `${path} --version`).join(" && ");
      const script = 'tar -cf - --exclude=*_test.ts "$@" | tar -xf - -C "$0" && cd "$0" && ' +
        `${install} && ${versions}`;
      const { success, stdout, stderr } = await new Deno.Command("sh", {
        args: ["-c", script, folder, ...names],
        cwd: fileURLToPath(new URL("../..", import.meta.url)),
        env: await withNode24(),
      }).output();
      const text = new TextDecoder();
      assert.ok(success, text.decode(stderr));
      assert.match(text.decode(stdout), /^ursula \d.*\nursulactl \d.*\n$/m);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);
