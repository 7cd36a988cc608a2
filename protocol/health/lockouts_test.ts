import assert from "node:assert/strict";
import type { LockoutCause, SettingStages } from "../admin/api.ts";
import { lockoutOf } from "./lockouts.ts";

/** @param broken by node: the peers to which it can't connect */
function nodesWith(
  broken: Readonly<Record<number, readonly number[]>>,
  cause: LockoutCause | null,
  modes: readonly SettingStages["tls"][] = [],
) {
  return [1, 2, 3].map((id) => {
    const peers = (broken[id] ?? []).map((peer) => [peer, { connected: false, cause }]);
    const stages = { secret: "one", tls: modes[id - 1] ?? "off", cold_storage: "fs" } as const;
    const metrics = { peers: { nodes: Object.fromEntries(peers) }, stages, uptime_ms: 9 - id };
    return { id, metrics };
  });
}

Deno.test("lockoutOf() blames the node that disagrees with most, or else has started last", () => {
  const one = { cause: "secret", ids: [1], others: [2, 3] };
  assert.deepEqual(lockoutOf(nodesWith({ 1: [2, 3] }, "secret")), one);
  assert.deepEqual(lockoutOf(nodesWith({ 2: [1], 3: [1] }, "secret")), one);
  assert.deepEqual(lockoutOf(nodesWith({ 1: [2], 2: [1] }, "secret"))?.ids, [2]);
  assert.equal(lockoutOf(nodesWith({ 1: [2, 3] }, null)), undefined);
});

Deno.test("lockoutOf() recognizes modes of TLS that are two rounds apart", () => {
  const causeWith = (...modes: SettingStages["tls"][]) =>
    lockoutOf(nodesWith({ 1: [2] }, null, modes))?.cause;
  assert.equal(causeWith("prefer", "off"), "tls");
  assert.equal(causeWith("accept", "require"), "tls");
  assert.equal(causeWith("prefer", "accept"), undefined);
  assert.equal(causeWith("off", "prefer"), undefined);
});
