import assert from "node:assert/strict";
import { validate } from "dockerfile-utils";
import { requireRuntime } from "../../io/runtime.ts";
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
