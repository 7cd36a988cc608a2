/** `ursulactl tokens` with simulated nodes and a real one. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { TokenStatus } from "../../protocol/mod.ts";
import { GivenCluster } from "../fixtures/ctl_cluster.ts";
import { GivenPlanes } from "../fixtures/ctl_planes.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { SMALL } from "../server.ts";
import { ctl } from "./ctl.ts";

const OLD: TokenStatus = {
  name: "old",
  id: "87cbebfe",
  type: "token",
  since: "2020-01-31",
  last_used: null,
};

/** Two nodes. The second one may not respond. */
function given(second: readonly TokenStatus[] | undefined): GivenPlanes {
  const planes = new GivenPlanes(new GivenCluster(2));
  const first = [OLD, { ...OLD, name: "mail\x1b[2J", id: "0a" }];
  planes.intercept = (order) => {
    if (order.endsWith("/__ursula/nodes")) {
      return Response.json({ node_id: 1, nodes: [{ node_id: 1 }, { node_id: 2 }] });
    }
    if (order.endsWith("/nodes/1/tokens")) return Response.json({ tokens: first });
    if (order.endsWith("/nodes/2/tokens") && second !== undefined) {
      return Response.json({ tokens: second });
    }
  };
  return planes;
}

function run(planes: GivenPlanes, ...args: string[]) {
  return ctl(["tokens", ...args, "--config", "-"], { stdin: planes.manifest });
}

Deno.test("tokens shows the last use on any node", async () => {
  const today = new Date().toISOString().slice(0, 10);
  await using planes = given([{ ...OLD, since: "2019-12-31", last_used: today }]);
  const { stdout } = await run(planes);
  const [head, first, second] = stdout.split("\n");
  assert.match(head ?? "", /^NAME +HASH +SINCE +LAST USED$/);
  assert.match(first ?? "", new RegExp(`^old +87cbebfe +2019-12-31 +${today}$`));
  assert.match(second ?? "", /^mail\\x1b\[2J +0a +2020-01-31 +never$/);
  const unused = JSON.parse((await run(planes, "--unused", "--json")).stdout);
  assert.deepEqual(unused.tokens.map(({ id }: TokenStatus) => id), ["0a"]);
});

Deno.test("tokens reports no unused tokens while a node doesn't respond", async () => {
  await using planes = given(undefined);
  const all = await run(planes);
  assert.equal(all.code, 0);
  assert.match(all.stderr, /no response from node 2/);
  const unused = await run(planes, "--unused");
  assert.equal(unused.code, 1);
  assert.match(unused.stderr, /no response from node 2/);
});

Deno.test("tokens new has a note that also holds if a script writes other scopes", async () => {
  const { stderr } = await ctl(["tokens", "new", "backend"], {});
  assert.doesNotMatch(stderr, /only read/);
  assert.match(stderr, /a backend needs the scopes "read" and "write"/);
});

Deno.test("tokens new --shell prints only the variables for a token and its hash", async () => {
  const { stdout, stderr } = await ctl(["tokens", "new", "$(name)", "--shell"], {});
  const [, token = "", hash] = /^TOKEN=([\w-]{43}) HASH=(\w+)\n$/.exec(stdout) ?? [];
  assert.equal(hash, createHash("sha256").update(token).digest("hex"));
  assert.equal(stderr, "");
  for (const args of [["--shell"], ["new", "me", "--shell", "--json"]]) {
    const refused = await ctl(["tokens", ...args], {});
    assert.notEqual(refused.code, 0);
    assert.match(refused.stdout + refused.stderr, /--shell only works with tokens new/);
  }
});

Deno.test("tokens new creates a token that works, and tokens shows its use", async () => {
  const made = JSON.parse((await ctl(["tokens", "new", "me", "--json"], {})).stdout);
  assert.equal(made.entry.sha256, createHash("sha256").update(made.token).digest("hex"));
  const folder = await Deno.makeTempDir({ prefix: "ursula-tokens-" });
  const file = JSON.parse(authFileOf({ operator: { scopes: ["admin"], buckets: [] } }));
  file.tokens.push(made.entry);
  await Deno.writeTextFile(`${folder}/auth.json`, JSON.stringify(file));
  try {
    await using server = await start({
      env: SMALL,
      args: ["--auth-file", `${folder}/auth.json`],
    });
    const ask = (token: string) =>
      fetch(`${server.url}/`, { headers: { authorization: `Bearer ${token}` } })
        .then((response) => response.text().then(() => response.status));
    assert.equal(await ask(made.token), 200);
    const { url: http_url, adminUrl: admin_url } = server;
    const stdin = JSON.stringify({ nodes: [{ id: 1, http_url, admin_url, host: "host-1" }] });
    const args = ["tokens", "--json", "--config", "-", "--token", tokenOf("operator")];
    const { stdout, stderr } = await ctl(args, { stdin });
    assert.equal(stderr, "");
    const { tokens } = JSON.parse(stdout);
    const today = new Date().toISOString().slice(0, 10);
    assert.deepEqual(tokens.map(({ name }: TokenStatus) => name), ["operator", "me"]);
    for (const { last_used } of tokens) assert.equal(last_used, today);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
