import assert from "node:assert/strict";
import { PublicCallers } from "./public_callers.ts";

const [SERVED, REFUSED] = ["served", "address_forbidden"];
const STRANGER = "203.0.113.7";

function given(admitted: readonly string[] = []) {
  const machine = { nowMs: 0, addresses: [] as readonly string[] };
  const clock = { monotonicMs: () => machine.nowMs };
  const callers = new PublicCallers(admitted, clock, () => machine.addresses);
  const ask = (hostname: string | undefined, target = "/shop/a"): string =>
    callers.refusalOf(target, { remoteAddr: { hostname } })?.errorCode ?? SERVED;
  return { machine, callers, ask };
}

/** Adds the forms in which a dual-stack socket reports IPv4 addresses. */
function withMapped(...addresses: string[]): string[] {
  return addresses.flatMap((address) => [address, `::ffff:${address}`]);
}

Deno.test("PublicCallers serves private networks", () => {
  const { ask } = given();
  const nearby = withMapped("127.0.0.1", "10.0.0.1", "172.18.0.3", "192.168.1.5", "100.64.0.1");
  const others = withMapped("169.254.1.1", "198.18.0.0", "198.19.255.255", "240.0.0.1");
  for (const address of [...nearby, ...others, "::1", "fd00::1", "fe80::1%eth0", "::ffff:a00:1"]) {
    assert.equal(ask(address), SERVED, address);
  }
});

Deno.test("PublicCallers refuses all other addresses, and connections without one", () => {
  const { ask } = given();
  const outside = withMapped(STRANGER, "192.0.2.1", "172.32.0.1", "198.17.255.255", "198.20.0.0");
  // Tunnels and gateways, whose addresses contain a private one.
  const translated = ["2002:a00:1::1", "64:ff9b::a00:1", "::a00:1"];
  for (const address of [...outside, ...translated, "2606:4700::1", "2001:db8::1", "", undefined]) {
    assert.equal(ask("10.0.0.1"), SERVED);
    assert.equal(ask(address), REFUSED, address);
  }
});

Deno.test("PublicCallers serves the networks that it is given", () => {
  const { ask } = given(["203.0.113.0/28", "2001:db8::/64", "a.name"]);
  for (const address of [...withMapped(STRANGER), "2001:db8::7"]) {
    assert.equal(ask(address), SERVED, address);
  }
  assert.equal(ask("203.0.113.16"), REFUSED);
});

Deno.test("PublicCallers serves an address only while this machine has it", () => {
  const { ask, machine } = given();
  for (
    const [addresses, expected] of [[[], REFUSED], [[STRANGER], SERVED], [[], REFUSED]] as const
  ) {
    machine.addresses = addresses;
    machine.nowMs += 1_000;
    assert.equal(ask(`::ffff:${STRANGER}`), expected);
  }
});

Deno.test("PublicCallers leaves health checks and an embedding app alone", () => {
  const { ask, callers } = given();
  for (const target of ["/healthz", "/readyz", "/readyz?from=balancer"]) {
    assert.equal(ask(STRANGER, target), SERVED, target);
  }
  for (const target of ["/healthz/a", "/readyzz", "/shop/healthz", "/shop/a?/readyz", "/metrics"]) {
    assert.equal(ask(STRANGER, target), REFUSED, target);
  }
  const arrival = { remoteAddr: { hostname: STRANGER }, isEmbedded: true };
  assert.equal(callers.refusalOf("/shop/a", arrival), undefined);
});
