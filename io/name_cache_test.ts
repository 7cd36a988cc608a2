import assert from "node:assert/strict";
import { SimClock } from "../tests/sim/clock.ts";
import { LOOKUP_WAIT_MS, NameCache } from "./name_cache.ts";
import { pause } from "./pause.ts";

/** A cache in front of a name server that the test controls. */
function given(staleMsMax?: number) {
  const clock = new SimClock();
  const dns = { addresses: ["old"] as string[] | undefined, delayMs: 1, lookups: 0 };
  const names = new NameCache(
    async () => {
      dns.lookups++;
      await pause(clock, dns.delayMs);
      return dns.addresses ?? Promise.reject(new Error("EAI_AGAIN"));
    },
    clock,
    staleMsMax,
  );
  const resolve = () =>
    clock.until(
      names.resolve("host").then(
        ({ addresses, isStale }) => `${addresses}${isStale ? " (stale)" : ""}`,
        ({ message }) => message,
      ),
    );
  return { clock, dns, resolve };
}

Deno.test("NameCache finds a host that has moved at once while DNS is fast", async () => {
  const { dns, resolve } = given();
  assert.equal(await resolve(), "old");
  dns.addresses = ["new"];
  assert.equal(await resolve(), "new");
});

Deno.test("NameCache serves the last address during a slow look-up, and the new one after it", async () => {
  const { clock, dns, resolve } = given();
  await resolve();
  Object.assign(dns, { addresses: ["new"], delayMs: 5_000, lookups: 0 });
  const beganMs = clock.monotonicMs();
  for (let count = 0; count < 10; count++) assert.equal(await resolve(), "old (stale)");
  assert.ok(clock.monotonicMs() - beganMs < 2 * LOOKUP_WAIT_MS);
  assert.equal(dns.lookups, 1);
  await clock.run(5_000);
  assert.equal(await resolve(), "new (stale)");
});

Deno.test("NameCache keeps an address while DNS fails, but not for ever, or once the name is gone", async () => {
  const { clock, dns, resolve } = given(60_000);
  await resolve();
  dns.addresses = undefined;
  assert.equal(await resolve(), "old (stale)");
  await clock.run(60_000);
  assert.equal(await resolve(), "DNS fails to resolve host: EAI_AGAIN");
  dns.addresses = ["old"];
  await resolve();
  dns.addresses = [];
  assert.equal(await resolve(), "DNS has no address for host");
  dns.addresses = undefined;
  assert.match(await resolve(), /^DNS fails/);
});
