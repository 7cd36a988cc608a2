import assert from "node:assert/strict";
import { Addresses } from "./address.ts";

const PROXY = "10.0.0.1";

function networkOf(hostname: string, headers: Record<string, string> = {}): string {
  const addresses = new Addresses(["10.0.0.0/8", "fd00::/8"]);
  return addresses.networkOf(new Headers(headers), { remoteAddr: { hostname, port: 1 } });
}

Deno.test("Addresses only believes the headers of proxies that are named", () => {
  const headers = { "x-forwarded-for": "192.0.2.7", "forwarded": "for=192.0.2.7" };
  assert.equal(networkOf("198.51.100.1", headers), "198.51.100.1");
  assert.equal(
    new Addresses().networkOf(new Headers(headers), { remoteAddr: { hostname: PROXY } }),
    PROXY,
  );
  for (const proxy of [PROXY, `::ffff:${PROXY}`, "fd00::1"]) {
    assert.equal(networkOf(proxy, headers), "192.0.2.7");
  }
});

Deno.test("Addresses takes the last address that isn't a proxy, whatever the client wrote", () => {
  for (
    const [list, found] of [
      ["203.0.113.9, 192.0.2.7", "192.0.2.7"],
      ["10.1.1.1,192.0.2.7 , 10.0.0.2", "192.0.2.7"],
      ["192.0.2.7:4711", "192.0.2.7"],
      ["10.0.0.3, 10.0.0.2", "10.0.0.3"],
      ["192.0.2.7, unknown", PROXY],
      ["", PROXY],
      [",,", PROXY],
      ["9".repeat(9_999), PROXY],
    ] as const
  ) assert.equal(networkOf(PROXY, { "x-forwarded-for": list }), found, list);
});

Deno.test("Addresses reads Forwarded as in RFC 7239", () => {
  for (
    const [forwarded, found] of [
      ["for=203.0.113.9, proto=https;For=192.0.2.7;by=10.0.0.1", "192.0.2.7"],
      ['for="192.0.2.7:80"', "192.0.2.7"],
      ['for="[2001:db8:cafe::17]:4711"', "2001:db8:cafe::/64"],
      ["for=_hidden", PROXY],
      ["for=192.0.2.7, proto=https", PROXY],
    ] as const
  ) assert.equal(networkOf(PROXY, { forwarded }), found, forwarded);
});

Deno.test("Addresses believes neither header if they differ, since one may be made up", () => {
  const headers = { "x-forwarded-for": "192.0.2.7", "forwarded": "for=192.0.2.8" };
  assert.equal(networkOf(PROXY, headers), PROXY);
});

Deno.test("Addresses believes one header if the other only names proxies", () => {
  for (
    const [usual, forwarded, found] of [
      ["192.0.2.7, 10.0.0.2", "for=10.0.0.2;proto=https", "192.0.2.7"],
      ["10.0.0.2", "for=192.0.2.7", "192.0.2.7"],
      ["192.0.2.7", "proto=https", "192.0.2.7"],
      ["192.0.2.7, 10.0.0.2", "for=192.0.2.8, for=10.0.0.2", PROXY],
      ["192.0.2.7, 10.0.0.2", "for=_hidden, for=10.0.0.2", PROXY],
    ] as const
  ) assert.equal(networkOf(PROXY, { "x-forwarded-for": usual, forwarded }), found, forwarded);
});

Deno.test("Addresses treats an IPv6 network as one client, and mapped addresses as IPv4", () => {
  assert.equal(networkOf("2001:db8:0:1:aaaa::1"), networkOf("2001:DB8:0:1:bbbb::2"));
  assert.notEqual(networkOf("2001:db8:0:1::1"), networkOf("2001:db8:0:2::1"));
  assert.equal(networkOf("::ffff:192.0.2.7"), "192.0.2.7");
});
