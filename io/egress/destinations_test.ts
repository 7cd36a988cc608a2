import assert from "node:assert/strict";
import * as fc from "fast-check";
import { SystemClock } from "../clock.ts";
import { parseAddress, specialAddress } from "./addresses.ts";
import { type DestinationOptions, Destinations, resolveHost } from "./destinations.ts";

const PUBLIC = "8.8.8.8";
const LOOPBACK = "a loopback address: add it to the server's --webhook-allow";

/** The failure of a check, as `kind: detail`. Nothing connects to the addresses. */
async function check(url: string, options: Partial<DestinationOptions> = {}) {
  const clock = new SystemClock();
  const problem = await new Destinations({
    allow: [],
    isDevelopment: false,
    resolve: () => Promise.resolve([PUBLIC]),
    clock,
    ...options,
  }).check(url);
  return problem && `${problem.failure}: ${problem.detail}`;
}

const resolvingTo = (...addresses: string[]) => ({ resolve: () => Promise.resolve(addresses) });

Deno.test("Destinations.check() accepts https URLs of public hosts", async () => {
  const urls = [
    "https://worker.example/hooks?a=1",
    "https://worker.example:8443/",
    "https://worker.example:443",
    "https://8.8.8.8/",
    "https://[2606:4700::1111]/",
    "HTTPS://WORKER.example./#fragment",
  ];
  for (const url of urls) assert.equal(await check(url), undefined, url);
});

Deno.test("Destinations.check() says what is wrong with a URL", async () => {
  const rows: [string, string][] = [
    ["", "the URL is not valid"],
    ["worker.example", "the URL is not valid"],
    ["https://", "the URL is not valid"],
    ["https://1.2.3.4.5/", "the URL is not valid"],
    ["http://worker.example/", "the URL must begin with https://"],
    ["http://127.0.0.1:3000/", `127.0.0.1 is ${LOOPBACK}`],
    ["ftp://worker.example/", "the URL must begin with https://"],
    ["file:///etc/passwd", "the URL must begin with https://"],
    ["https://a@worker.example/", "the URL must not contain a user name or password"],
    ["https://:b@worker.example/", "the URL must not contain a user name or password"],
    [
      "https://worker.example:25/",
      "port 25 is not allowed: use the default port, or one from 1024",
    ],
    [`https://worker.example/${"a".repeat(2048)}`, "the URL is longer than 2048 characters"],
  ];
  for (const [url, detail] of rows) assert.equal(await check(url), `refused: ${detail}`, url);
});

Deno.test("Destinations.check() refuses a host if any of its addresses isn't public", async () => {
  const url = "https://worker.example/";
  const refusal = "refused: worker.example resolves to";
  assert.equal(await check(url, resolvingTo(PUBLIC, "10.0.0.1")), `${refusal} a private address`);
  assert.equal(await check(url, resolvingTo("fe80::1%eth0")), `${refusal} a special address`);
  assert.equal(await check("https://[::1]/"), `refused: ::1 is ${LOOPBACK}`);
  assert.equal(
    await check("https://localhost/", resolvingTo("127.0.0.1")),
    `${refusal.replace("worker.example", "localhost")} ${LOOPBACK}`,
  );
});

Deno.test("Destinations.check() fails if a host has no address, or the name server doesn't respond", async () => {
  const unresolved = "unresolved: no address found for worker.example";
  assert.equal(await check("https://worker.example/", resolvingTo()), unresolved);
  const resolve = () => Promise.reject(new Error("ENOTFOUND"));
  assert.equal(await check("https://worker.example/", { resolve }), unresolved);
  const clock = { setTimer: (_: number, late: () => void) => new SystemClock().setTimer(1, late) };
  const silent = { resolve: () => new Promise<never>(() => {}), clock };
  assert.equal(
    await check("https://worker.example/", silent),
    "unresolved: the name server doesn't respond",
  );
});

Deno.test("Destinations.check() accepts what the operator allows", async () => {
  const inside = resolvingTo("10.0.0.9");
  const rows: [string, string[], boolean][] = [
    ["https://worker.internal/", ["worker.internal"], true],
    ["https://other.internal/", ["worker.internal"], false],
    ["https://other.internal/", ["10.0.0.0/24"], true],
    ["https://other.internal/", ["10.0.1.0/24"], false],
    ["https://10.0.0.9/", ["10.0.0.9"], true],
    ["http://worker.internal/", ["worker.internal", "10.0.0.0/8"], false],
  ];
  for (const [url, allow, isOpen] of rows) {
    assert.equal(await check(url, { allow, ...inside }) === undefined, isOpen, `${url} ${allow}`);
  }
});

Deno.test("Destinations accepts http:// for the loopback addresses that the operator allows", async () => {
  const both = resolvingTo("::1", "127.0.0.1");
  const rows: [string, string[], Partial<DestinationOptions>, boolean][] = [
    ["http://127.0.0.1:3000/", ["127.0.0.1"], {}, true],
    ["http://127.0.0.2:3000/", ["127.0.0.0/8"], {}, true],
    ["http://[::1]:3000/", ["::1"], {}, true],
    ["http://localhost:3000/", ["localhost"], both, true],
    ["http://127.0.0.2:3000/", ["127.0.0.1"], {}, false],
    ["http://localhost:3000/", ["10.0.0.0/8"], both, false],
    ["http://worker.example/", ["127.0.0.1"], resolvingTo("127.0.0.1", PUBLIC), false],
    ["http://worker.example/", ["127.0.0.1", "worker.example"], resolvingTo(), false],
  ];
  for (const [url, allow, options, isOpen] of rows) {
    const problem = await check(url, { allow, ...options });
    assert.equal(problem?.split(":")[0], isOpen ? undefined : "refused", `${url} ${allow}`);
  }
  const options = { allow: ["127.0.0.1"], isDevelopment: false, clock: new SystemClock(), ...both };
  const addresses = await new Destinations(options).addressesOf(new URL("http://localhost:3000"));
  assert.deepEqual(addresses.map(({ text }) => text), ["127.0.0.1"]);
});

Deno.test("Destinations.check() only accepts this machine in addition during development", async () => {
  const local = { isDevelopment: true, ...resolvingTo("::1", "127.0.0.1") };
  for (const url of ["http://localhost:3000/", "http://127.0.0.2/", "https://[::1]:3000/"]) {
    assert.equal(await check(url, local), undefined, url);
  }
  const open = { isDevelopment: true };
  const notHere = "refused: http:// only works for this machine: use https://";
  assert.equal(await check("http://worker.example/", open), notHere);
  assert.equal(await check("http://10.0.0.1/hook", open), notHere);
  assert.equal(await check("https://10.0.0.1/", open), "refused: 10.0.0.1 is a private address");
});

/** A spelling that URLs and the system take for an IPv4 address. */
const spelling = fc.record({
  value: fc.oneof(
    fc.nat(0xffff_ffff),
    // Many special addresses.
    fc.tuple(fc.constantFrom(0, 10, 100, 127, 169, 172, 192, 198), fc.nat(0xff_ffff)).map(
      ([first, rest]) => first * 2 ** 24 + rest,
    ),
  ),
  parts: fc.integer({ min: 1, max: 4 }),
  bases: fc.array(fc.constantFrom(8, 10, 16), { minLength: 4, maxLength: 4 }),
  write: fc.constantFrom(
    (text: string) => text,
    (text: string) => `${text}.`,
    (text: string) => text.replaceAll(".", "。"),
    (text: string) => text.replace(/\d/g, (digit) => String.fromCodePoint(0xff10 + Number(digit))),
    (text: string) => text.replace(/\d/g, (digit) => `%3${digit}`),
  ),
}).map(({ value, parts, bases, write }) => {
  const numbers: number[] = [];
  for (let at = 0; at < parts - 1; at++) numbers.push(Math.floor(value / 2 ** (24 - 8 * at)) % 256);
  numbers.push(value % 2 ** (8 * (5 - parts)));
  const text = numbers.map((number, at) => {
    const base = bases[at] ?? 10;
    return (base === 16 ? "0x" : base === 8 ? "0" : "") + number.toString(base);
  });
  return { value, text: write(text.join(".")) };
});

Deno.test("Destinations.check() decides by the address, however the URL spells it", async () => {
  const resolve = () => assert.fail("an address needs no name server");
  await fc.assert(fc.property(spelling, async ({ value, text }) => {
    const url = `https://${text}/`;
    const address = parseAddress(new URL(url).hostname);
    assert.equal(address?.value, BigInt(value), text);
    const what = specialAddress(address)?.what;
    const said = what === "a loopback address" ? LOOPBACK : what;
    const expected = said === undefined ? undefined : `refused: ${address.text} is ${said}`;
    assert.equal(await check(url, { resolve }), expected, text);
  }));
});

Deno.test("resolveHost() knows the names of this machine", async () => {
  const addresses = await resolveHost("localhost");
  assert.ok(addresses.length > 0);
  for (const address of addresses) assert.match(address, /^(?:127\.0\.0\.1|::1)$/);
});
