import assert from "node:assert/strict";
import { narrowPatternWarnings } from "./narrow_patterns.ts";

const NONE = { corsOrigin: "*", proxyAllow: [], trustedProxies: [], webhookAllow: [] } as const;

Deno.test("narrowPatternWarnings() names the flag, the pattern and the spelling that works", () => {
  const lines = narrowPatternWarnings({
    corsOrigin: ["https://*.app.example"],
    proxyAllow: ["https://api.model.example/"],
    trustedProxies: ["::ffff:127.0.0.1", "::ffff:10.0.0.0/104", "0.0.0.0"],
    webhookAllow: ["::FFFF:10.1.2.3"],
  });
  assert.deepEqual(lines, [
    "--cors-origin https://*.app.example matches no page: name each origin, or use * alone",
    "--proxy-allow https://api.model.example/ allows no URL below it: write https://api.model.example/*",
    "--trusted-proxy ::ffff:127.0.0.1 matches no IPv4 address: write 127.0.0.1",
    "--trusted-proxy ::ffff:10.0.0.0/104 matches no IPv4 address: write 10.0.0.0/8",
    "--trusted-proxy 0.0.0.0 is a single address that no machine has: name a network, such as 10.0.0.0/8",
    "--webhook-allow ::FFFF:10.1.2.3 matches no IPv4 address: write 10.1.2.3",
  ]);
});

Deno.test("narrowPatternWarnings() has nothing to say about usual patterns", () => {
  assert.deepEqual(narrowPatternWarnings(NONE), []);
  const usual = {
    corsOrigin: ["https://app.example"],
    proxyAllow: ["https://api.model.example/*"],
    trustedProxies: ["10.0.0.0/8", "::1", "0.0.0.0/0"],
    webhookAllow: ["worker.internal"],
  };
  assert.deepEqual(narrowPatternWarnings(usual), []);
});
