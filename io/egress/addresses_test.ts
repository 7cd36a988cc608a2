import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isIn, parseAddress, parseRange, specialAddress } from "./addresses.ts";

function whatIs(text: string): string | undefined {
  const address = parseAddress(text);
  assert.ok(address, text);
  return specialAddress(address)?.what;
}

Deno.test("specialAddress() knows what isn't public", () => {
  const rows: Readonly<Record<string, readonly string[]>> = {
    "a loopback address": ["127.0.0.1", "127.255.255.255", "::1"],
    "a private address": [
      "10.0.0.0",
      "10.255.255.255",
      "172.16.0.1",
      "172.31.255.255",
      "192.168.0.1",
      "fc00::1",
      "fd00:ec2::254",
      "fec0::1",
    ],
    "a link-local address": ["169.254.0.1", "fe80::1", "febf::1"],
    "a cloud metadata address": ["169.254.169.254", "168.63.129.16"],
    "a shared address": ["100.64.0.0", "100.100.100.200", "100.127.255.255"],
    "a benchmarking address": ["198.18.0.1", "198.19.255.255", "2001:2::1"],
    "a documentation address": [
      "192.0.2.1",
      "198.51.100.1",
      "203.0.113.1",
      "2001:db8::1",
      "3fff::1",
    ],
    "a multicast address": ["224.0.0.1", "239.255.255.255", "ff02::1"],
    "a reserved address": [
      "192.0.0.192",
      "192.88.99.1",
      "240.0.0.1",
      "255.255.255.255",
      "100::1",
      "2001:1::1",
      "4000::1",
    ],
    "an unspecified address": ["0.0.0.0", "0.1.2.3", "::"],
    "an IPv4 address inside an IPv6 address": [
      "::ffff:8.8.8.8",
      "::ffff:127.0.0.1",
      "::8.8.8.8",
      "64:ff9b::8.8.8.8",
      "64:ff9b:1::8.8.8.8",
      "2002:808:808::1",
      "2001:0:4136:e378:8000:63bf:3fff:fdd2",
    ],
  };
  for (const [what, addresses] of Object.entries(rows)) {
    for (const address of addresses) assert.equal(whatIs(address), what, address);
  }
});

Deno.test("specialAddress() lets public addresses through, up to their neighbors", () => {
  const addresses = [
    "1.1.1.1",
    "9.255.255.255",
    "11.0.0.0",
    "100.63.255.255",
    "100.128.0.0",
    "126.255.255.255",
    "128.0.0.0",
    "168.63.129.17",
    "169.253.255.255",
    "169.255.0.0",
    "172.15.255.255",
    "172.32.0.0",
    "192.0.1.0",
    "192.167.255.255",
    "192.169.0.0",
    "198.17.255.255",
    "198.20.0.0",
    "223.255.255.255",
    "2001:200::1",
    "2001:4860:4860::8888",
    "2606:4700::1111",
    "2a00::1",
  ];
  for (const address of addresses) assert.equal(whatIs(address), undefined, address);
});

Deno.test("specialAddress() finds the IPv4 address inside", () => {
  const innerOf = (text: string) => {
    const address = parseAddress(text);
    return address && specialAddress(address)?.inner?.text;
  };
  assert.equal(innerOf("::ffff:10.1.2.3"), "10.1.2.3");
  assert.equal(innerOf("64:ff9b::a9fe:a9fe"), "169.254.169.254");
  assert.equal(innerOf("2002:c0a8:101::5"), "192.168.1.1");
  assert.equal(innerOf("::1"), undefined);
});

Deno.test("parseAddress() reads every spelling of an IPv6 address", async () => {
  const group = fc.oneof(fc.constant(0), fc.integer({ min: 0, max: 0xffff }));
  const groups = fc.array(group, { minLength: 8, maxLength: 8 });
  await fc.assert(
    fc.property(groups, fc.boolean(), fc.boolean(), fc.nat(8), (all, padded, dotted, at) => {
      const hex = (from: number, to?: number) =>
        all.slice(from, to).map((one) => one.toString(16).padStart(padded ? 4 : 1, "0"));
      const [high = 0, low = 0] = all.slice(6);
      const last = dotted ? [[high >> 8, high & 255, low >> 8, low & 255].join(".")] : hex(6);
      let text = [...hex(0, 6), ...last].join(":");
      // Leaves out the zeros from a place on.
      const end = all.findIndex((one, i) => i >= at && one !== 0);
      if (end > at && end <= 6) {
        text = `${hex(0, at).join(":")}::${[...hex(end, 6), ...last].join(":")}`;
      }
      const value = all.reduce((sum, one) => sum << 16n | BigInt(one), 0n);
      const found = parseAddress(padded ? text.toUpperCase() : text);
      assert.equal(found?.value, value, text);
      assert.equal(found?.text, URL.parse(`http://[${text}]/`)?.hostname.slice(1, -1));
    }),
  );
});

Deno.test("parseAddress() refuses names, zones and odd spellings", () => {
  const texts = ["", "a", "127.1", "0x7f.0.0.1", "0177.0.0.1", "1.2.3", "1.2.3.4.", "[::1]"];
  for (const text of [...texts, "fe80::1%eth0", "1.2.3.256", "::1 "]) {
    assert.equal(parseAddress(text), undefined, text);
  }
});

Deno.test("parseRange() reads networks and single addresses", () => {
  const has = (range: string, address: string) => {
    const [found, one] = [parseRange(range), parseAddress(address)];
    assert.ok(found && one);
    return isIn(found, one);
  };
  assert.ok(has("10.1.2.3/8", "10.200.0.1"));
  assert.ok(!has("10.0.0.0/8", "11.0.0.1"));
  assert.ok(has("10.0.0.5", "10.0.0.5") && !has("10.0.0.5", "10.0.0.4"));
  assert.ok(has("fd00::/8", "fd12::1") && !has("fd00::/8", "fc00::1"));
  assert.ok(has("0.0.0.0/0", "1.2.3.4") && !has("0.0.0.0/0", "::1") && !has("::/0", "1.2.3.4"));
  const wrong = ["10.0.0.0/33", "::/129", "10.0.0.0/", "10.0.0.0/8/8", "/8", "10.0.0.0/-1", "a/8"];
  for (const text of wrong) assert.equal(parseRange(text), undefined, text);
});
