/** Only a server whose users are all local sends webhooks to its own machine without being told to. */

import assert from "node:assert/strict";
import { authFileOf, bearer } from "../../fixtures/tokens.ts";
import { send, start } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";
import { startExposed } from "../exposed_node.ts";

const HOOK = "/v1/stream/__ds/subscriptions/hook";
const REFUSAL = /WEBHOOK_URL_REJECTED.*--webhook-allow/;
const headers = { ...bearer("backend"), "content-type": "application/json" };

function subscribe(server: { readonly url: string }, url: string) {
  const attempts = { concurrency: 1, max_attempts: 1, dead_letter_stream: "failed/jobs" };
  const body = JSON.stringify({
    type: "webhook",
    pattern: "jobs/*",
    webhook: { url },
    ...attempts,
  });
  return send(server.url + HOOK, "PUT", { headers, body });
}

Deno.test("with tokens or a proxy, jobs of a local webhook wait for --webhook-allow", async () => {
  const jobs: string[] = [];
  await using worker = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    async (sent) => {
      jobs.push((await sent.json()).streams[0].path);
      return Response.json({ done: true });
    },
  );
  const url = `http://127.0.0.1:${worker.addr.port}/`;
  await using server = await start({});
  assertStatus(await subscribe(server, url), 201);
  const authFile = `${server.dataDir}/auth.json`;
  const backend = { scopes: ["read", "write"], buckets: ["*"] };
  await Deno.writeTextFile(authFile, authFileOf({ backend }));
  for (const args of [["--trusted-proxy", "127.0.0.1"], ["--auth-file", authFile]]) {
    await server.restart(args);
    assert.match((await subscribe(server, url)).text, REFUSAL);
  }
  assertStatus(await send(`${server.url}/v1/stream/jobs/1`, "PUT", { headers, body: "1" }), 201);
  await eventually(async () => {
    const { text } = await send(server.url + HOOK, "GET", { headers });
    return /"last_error":[^}]*--webhook-allow/.test(text);
  }, "the subscription names the option");
  assert.equal(jobs.length, 0);
  await server.restart(["--auth-file", authFile, "--webhook-allow", "127.0.0.1"]);
  await eventually(() => jobs.includes("jobs/1"), "the job arrives");
});

Deno.test("a node that listen() has exposed refuses webhooks to its own machine", async () => {
  await using exposed = await startExposed();
  assert.match((await subscribe(exposed, "http://127.0.0.1:8000/")).text, REFUSAL);
});
