import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { responseOf } from "../../http/transport/mod.ts";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import type { SimClock } from "./clock.ts";
import { ClusterStage } from "./cluster_stage.ts";
import { ADMIN_PORT, CLIENT_PORT } from "./host.ts";
import { PEER_PORT } from "./node_setup.ts";
import type { SimNode } from "./sim_node.ts";
import { Stage } from "./stage.ts";

/** Sends a request to a port of a node, and returns the status and the body. */
async function send(
  clock: SimClock,
  node: SimNode,
  path: string,
  { port = CLIENT_PORT, ...init }: RequestInit & { port?: number } = {},
): Promise<[number, string]> {
  const server = node.serverAt(port);
  assert.ok(server, `nothing listens on port ${port}`);
  const host = `${node.hostname}:${port}`;
  const request = new Request(`http://${host}${path}`, init);
  request.headers.set("host", host);
  const response = responseOf(await clock.until(server.handle(request)));
  return [response.status, await clock.until(response.text())];
}

Deno.test("SimNode answers on both ports before its cluster has formed, until it stops", async () => {
  const stage = new ClusterStage();
  const { clock } = stage;
  const node = stage.node(1);
  const starting = node.start();
  await stage.until(() => node.serverAt(ADMIN_PORT) !== undefined);
  assert.equal((await send(clock, node, "/healthz"))[0], 200);
  assert.equal((await send(clock, node, "/readyz"))[0], 503);
  assert.match((await send(clock, node, ADMIN_PATHS.health, { port: ADMIN_PORT }))[1], /form/);
  const closed = node.serverAt(CLIENT_PORT)?.closed;
  await clock.until(Promise.all([node.stop(), starting, closed]));
  assert.equal(node.serverAt(CLIENT_PORT), undefined);
});

Deno.test("SimNode joins a single server, and gets its node id from it", async () => {
  const stage = new ClusterStage(1, { nodes: 1 });
  await stage.start();
  const first = stage.node(1);
  await stage.create(first, "bucket/a");
  await stage.append(first, "bucket/a", "one");
  stage.addMachine();
  const third = stage.addMachine({ join: [`${first.hostname}:${PEER_PORT}`] });
  await stage.clock.until(third.start());
  assert.deepEqual([third.id, third.nodeId], [3, 2]);
  assert.deepEqual(await send(stage.clock, third, "/bucket/a?offset=-1"), [200, "one"]);
  assert.equal((await send(stage.clock, third, ADMIN_PATHS.metrics, { port: ADMIN_PORT }))[0], 200);
});

Deno.test("SimNode moves its objects to a bucket, and recovers from a backup there", async () => {
  const stage = new ClusterStage(1, { nodes: 1 });
  const { clock } = stage;
  const node = stage.node(1);
  const there = { coldBackend: "s3", coldS3Bucket: "other", coldRoot: "prod" } as const;
  node.options = { coldBackend: "fs" };
  await stage.start();
  await stage.create(node, "bucket/a");
  await stage.append(node, "bucket/a", "one");
  for (const options of [{ ...node.options, coldMoveTo: "s3://other/prod" }, there]) {
    await clock.until(node.stop());
    node.options = options;
    await stage.start();
    await clock.run(20_000);
  }
  node.kill();
  node.wipe();
  node.options = { ...there, recover: "latest" };
  await stage.start();
  assert.deepEqual(await send(clock, node, "/bucket/a?offset=-1"), [200, "one"]);
});

Deno.test("SimNode reads its auth file from the simulated machine, also after a change", async () => {
  const stage = new Stage();
  const { clock, node } = stage;
  const allow = (token: string) => {
    const sha256 = createHash("sha256").update(token).digest("hex");
    const tokens = [{ name: token, sha256, scopes: ["read", "write"], buckets: ["*"] }];
    node.files.set("/auth.json", JSON.stringify({ tokens }));
  };
  const statusWith = async (token: string) => {
    const headers = { authorization: `Bearer ${token}` };
    return (await send(clock, node, "/bucket/a", { headers }))[0];
  };
  allow("first");
  node.options = { authFile: "/auth.json" };
  await stage.start();
  await stage.create("bucket/a");
  assert.deepEqual([await statusWith("first"), await statusWith("second")], [200, 401]);
  allow("second");
  await clock.run(1_000);
  assert.deepEqual([await statusWith("first"), await statusWith("second")], [401, 200]);
});

Deno.test("SimNode runs the built-in folds on simulated time", async () => {
  const stage = new Stage();
  const { clock, node } = stage;
  await stage.start();
  await stage.create("bucket/other");
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify([{ a: 1 }, { b: 2 }]);
  assert.equal((await send(clock, node, "/bucket/a", { method: "PUT", headers, body }))[0], 201);
  const fold = { method: "PUT", headers, body: '{"builtin":"json-merge-patch"}' };
  await send(clock, node, "/bucket/a/fold", fold);
  assert.deepEqual(await send(clock, node, "/bucket/a/state"), [200, '{"a":1,"b":2}']);
});
