/** A fork keeps the name of its source taken. `read_only_forks` decides who can cause that. */

import assert from "node:assert/strict";
import { bearer } from "../../tests/fixtures/tokens.ts";
import { GuardedNode } from "../../tests/http/guarded_node.ts";
import { parseAuthFile } from "./auth_file.ts";

const SOURCE = "/v1/stream/docs/plan", FORK = "/v1/stream/users/17/plan";

/** Forks with a request of its own and in a multi-write, and returns the status of both. */
async function fork(node: GuardedNode, token: Record<string, string>): Promise<number> {
  const forking = { method: "PUT", path: FORK, headers: { "stream-forked-from": SOURCE } };
  await node.prepare("PUT", SOURCE);
  const { status, text } = await node.read({
    ...forking,
    headers: { ...forking.headers, ...token },
  });
  if (text.includes("permission delete")) assert.match(text, /read_only_forks .* set it to true/);
  await node.prepare("DELETE", FORK);
  const body = `${JSON.stringify([{ ...forking, length: 0 }])}\n`;
  const many = await node.read({ method: "POST", path: "/__ursula/writes", headers: token, body });
  assert.equal(JSON.parse(many.text).status, status, many.text);
  await node.prepare("DELETE", FORK);
  return status;
}

Deno.test("without read_only_forks, a token only forks streams that it can delete", async () => {
  await using node = await GuardedNode.start();
  const cases: [boolean | undefined, string[], status: number, ofIssuer?: number][] = [
    [undefined, ["read"], 201, 403],
    [undefined, ["read", "delete"], 201],
    [true, ["read"], 201],
    [false, ["read"], 403],
    [false, ["read", "append", "create", "close"], 403],
    [false, ["delete"], 403],
    [false, ["read", "delete"], 201],
  ];
  for (const [read_only_forks, permissions, status, ofIssuer = status] of cases) {
    const streams = { "users/17/**": ["create", "delete"], "docs/*": permissions };
    const entry = { scopes: ["read", "write"], buckets: ["*"], read_only_forks };
    node.allow({ kim: { ...entry, streams }, backend: entry }, entry);
    const jwt = await node.sign({ sub: "17", ursula_streams: streams });
    assert.equal(await fork(node, bearer("kim")), status);
    assert.equal(await fork(node, { authorization: `Bearer ${jwt}` }), ofIssuer);
    assert.equal(await fork(node, bearer("backend")), 201);
  }
});

Deno.test("parseAuthFile() refuses a read_only_forks that is no boolean", () => {
  const token = { name: "a", sha256: "0".repeat(64), streams: {}, read_only_forks: "false" };
  const text = JSON.stringify({ tokens: [token] });
  assert.throws(() => parseAuthFile(text), /read_only_forks: expected true or false/);
});
