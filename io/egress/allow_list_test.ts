import assert from "node:assert/strict";
import { parseAddress } from "./addresses.ts";
import { AllowedTargets, webhookAllowList } from "./allow_list.ts";

Deno.test("webhookAllowList reads networks, addresses and hosts, and writes them back", () => {
  const { read, write } = webhookAllowList;
  const entries = ["10.0.0.0/8", "fd00::/8", "192.168.1.7", "worker.internal", "my_service"];
  assert.deepEqual(read(entries.join(",")), entries);
  assert.deepEqual(read(write(entries)), entries);
  assert.deepEqual(read(entries), entries);
  assert.deepEqual(read(" Worker.Internal , worker.internal"), ["worker.internal"]);
  assert.deepEqual(read(""), []);
});

Deno.test("webhookAllowList refuses what can't match any URL", () => {
  const wrong = [
    "10.0.0.0/33",
    "10.1",
    "0x7f.1",
    "https://worker.internal",
    "worker.internal:8443",
    "worker.internal/8",
    "[::1]",
    "*.internal",
    ["a b"],
    "a,,b",
    "münchen.example",
    7,
    undefined,
    [1],
  ];
  for (const raw of wrong) assert.equal(webhookAllowList.read(raw), undefined, String(raw));
});

Deno.test("AllowedTargets matches whole host names", () => {
  const allowed = new AllowedTargets(["worker.internal"]);
  assert.ok(allowed.hasHost("worker.internal") && allowed.hasHost("worker.internal."));
  assert.ok(!allowed.hasHost("a.worker.internal") && !allowed.hasHost("internal"));
});

Deno.test("AllowedTargets opens IPv6 addresses with an IPv4 address inside only if both are open", () => {
  const has = (list: string[], text: string) => {
    const address = parseAddress(text);
    assert.ok(address);
    return new AllowedTargets(list).hasAddress(address);
  };
  assert.ok(has(["64:ff9b::/96"], "64:ff9b::8.8.8.8"));
  assert.ok(!has(["64:ff9b::/96"], "64:ff9b::10.0.0.1"));
  assert.ok(has(["64:ff9b::/96", "10.0.0.0/8"], "64:ff9b::10.0.0.1"));
  assert.ok(!has(["10.0.0.0/8"], "::ffff:10.0.0.1"));
  assert.ok(has(["10.0.0.0/8"], "10.0.0.1") && has(["::1"], "::1"));
});
