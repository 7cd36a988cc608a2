/** Limits hold for all nodes and shards together. */

import assert from "node:assert/strict";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Ursula, type UrsulaError } from "../../client/mod.ts";
import { ctl } from "../ctl/ctl.ts";
import { authFileOf, bearer, tokenOf } from "../fixtures/tokens.ts";
import { send } from "../http/client.ts";
import { assertError, assertStatus, eventually, pause } from "../http/expect.ts";
import { Cluster } from "./cluster.ts";
import { longTest } from "../long.ts";
import { simulate } from "./simulation.ts";

Deno.test("a token has its limits through all nodes together, at the first try", () =>
  simulate(async ({ writeFile }) => {
    const all = { scopes: ["read", "write"], buckets: ["*"] };
    const tokens = {
      admin: all,
      anna: { ...all, limits: { requests: "60/h" } },
      ben: { ...all, limits: { connections: 4 } },
      cleo: { ...all, limits: { bucket_bytes: 1_000 } },
    };
    writeFile("/auth", authFileOf(tokens));
    await using cluster = await Cluster.prepare({ groups: 4, args: ["--auth-file", "/auth"] });
    for (const node of cluster.nodes) await node.launch();
    const urlOf = (n: number, path = "demo/a") =>
      `${cluster.running[n % cluster.running.length]?.url}/v1/stream/${path}`;
    const isUp = (n: number) =>
      send(urlOf(n), "PUT", { headers: bearer("admin") }).then(
        ({ status }) => status < 300,
        () => false,
      );
    for (const n of [0, 1, 2]) await eventually(() => isUp(n), "the node is ready");
    await pause(2_000);

    let accepted = 0;
    for (let n = 0; n < 240; n++) {
      if ((await send(urlOf(n), "GET", { headers: bearer("anna") })).status === 200) accepted++;
    }
    // Each node alone would accept 60. The others learn of its requests a moment later.
    assert.ok(accepted >= 60 && accepted <= 90, `${accepted} requests`);

    const follow = async (n: number) =>
      (await fetch(`${urlOf(n)}?offset=-1&live=sse`, { headers: bearer("ben") })).status;
    for (const n of [0, 0, 1, 2]) assert.equal(await follow(n), 200);
    for (const n of [0, 1, 2]) assert.equal(await follow(n), 429);

    const write = async (n: number, method: string) => {
      const parts = { headers: bearer("cleo"), body: "x".repeat(300) };
      return await send(urlOf(n, `small/${n}`), method, parts);
    };
    for (const n of [0, 1, 2]) assertStatus(await write(n, "PUT"), 201);
    assertError(await write(0, "POST"), "bucket_full");

    // The two connections of the lost node stop counting, and the other two still do.
    await cluster.node(1).kill();
    await eventually(() => isUp(0), "the groups have leaders");
    for (const n of [0, 1]) await eventually(async () => await follow(n) === 200, "there is room");
    await pause(2_000);
    for (const n of [0, 1]) assert.equal(await follow(n), 429);
  }));

// The same with JWTs, which the simulator leaves out.
longTest("a user has the same limits through every node, also while one fails", async () => {
  const folder = await Deno.makeTempDir();
  await using stack = new AsyncDisposableStack();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const all = { scopes: ["read", "write"], buckets: ["*"] };
  const issuer = { name: "login", issuer: "login", audience: "ursula", jwks_file: "keys", ...all };
  const admin = { ...all, scopes: ["read", "write", "admin"] };
  await Deno.writeTextFile(
    `${folder}/keys`,
    JSON.stringify({ keys: [await exportJWK(publicKey)] }),
  );
  await Deno.writeTextFile(
    `${folder}/auth`,
    authFileOf({ admin }, [{ ...issuer, limits: { connections: 4 } }]),
  );
  const sign = (user: string, limits?: object) =>
    new SignJWT({ ursula_limits: limits }).setProtectedHeader({ alg: "ES256" }).setSubject(user)
      .setIssuer("login").setAudience("ursula").setExpirationTime("1h").sign(privateKey);
  const as = (token: string) => ({ headers: { authorization: `Bearer ${token}` } });

  const cluster = stack.use(
    await Cluster.prepare({ groups: 4, args: ["--auth-file", `${folder}/auth`] }),
  );
  for (const node of cluster.nodes) await node.launch();
  const urlOf = (n: number) =>
    `${cluster.running[n % cluster.running.length]?.url}/v1/stream/demo/a`;
  const isUp = (n: number) =>
    send(urlOf(n), "PUT", as(tokenOf("admin"))).then(({ status }) => status < 300, () => false);
  for (const n of [0, 1, 2]) await eventually(() => isUp(n), "the node is ready", 120_000);

  // A node decides alone while the cluster doesn't answer, as during an election or on a busy
  // machine. So the following checks can begin again, with a user or bucket that has used nothing.
  let tries = 0;
  let anna = "";
  let accepted = 0;
  await eventually(async () => {
    anna = `anna${tries++}`;
    const token = await sign(anna, { requests: "60/h" });
    accepted = 0;
    for (let n = 0; n < 240; n++) {
      if ((await send(urlOf(n), "GET", as(token))).status === 200) accepted++;
    }
    // Each node alone would accept 60.
    return accepted < 150;
  }, "the nodes count requests together");
  assert.ok(accepted >= 60, `${accepted} requests`);
  assert.equal((await send(urlOf(0), "GET", as(await sign("eve", { requests: 5 })))).status, 401);

  const open: Response[] = [];
  stack.defer(async () => void await Promise.allSettled(open.map(({ body }) => body?.cancel())));
  let ben = "";
  const follow = async (n: number) => {
    const response = await fetch(`${urlOf(n)}?offset=-1&live=sse`, as(await sign(ben)));
    open.push(response);
    return response.status;
  };
  await eventually(async () => {
    await Promise.all(open.splice(0).map(({ body }) => body?.cancel()));
    ben = `ben${tries++}`;
    for (const n of [0, 0, 1, 2]) assert.equal(await follow(n), 200);
    for (const n of [0, 1, 2]) if (await follow(n) !== 429) return false;
    return true;
  }, "every node refuses a fifth connection");

  const token = await sign("cleo", { bucket_bytes: 1_000 });
  let refusal: UrsulaError | undefined;
  await eventually(async () => {
    const bucket = `small${tries++}`;
    const stream = (n: number) =>
      new Ursula(cluster.node(n).url, { token }).stream<string>(`${bucket}/${n}`);
    for (const n of [1, 2, 3]) await stream(n).create();
    for (const n of [1, 2, 3]) await stream(n).append("x".repeat(300));
    await stream(1).append("x".repeat(300)).catch((error) => refusal = error);
    return refusal !== undefined;
  }, "a node counts what was written through others");
  assert.deepEqual([refusal?.code, refusal?.maybeApplied], ["bucket_full", false]);

  const nodes = cluster.nodes.map(({ id, url, adminUrl }) => ({
    id,
    http_url: url,
    admin_url: adminUrl,
  }));
  const { stdout } = await ctl(["busy", "--senders", "--config", "-"], {
    stdin: JSON.stringify({ nodes }),
    env: { URSULA_TOKEN: tokenOf("admin") },
  });
  assert.match(stdout, new RegExp(`^user ${anna} \\(login\\) .* \\d+ \\(requests\\)$`, "m"));
  assert.match(stdout, new RegExp(`^user ${ben} \\(login\\) +4 .* 3 \\(connections\\)$`, "m"));

  // The two connections of the lost node stop counting, and the other two still do.
  await cluster.node(1).kill();
  await eventually(() => isUp(0), "the groups have leaders", 120_000);
  for (const n of [0, 1]) await eventually(async () => await follow(n) === 200, "there is room");
  await eventually(async () => {
    const status = await follow(0);
    if (status === 200) await open.pop()?.body?.cancel();
    return status === 429;
  }, "the limit holds again");
});
