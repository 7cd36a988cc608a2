import type { JWK } from "jose";
import assert from "node:assert/strict";
import { LOGIN, NOW_MS, type Signer, signer } from "../../tests/fixtures/signer.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { REFRESH_MS } from "./fetched_keys.ts";
import { Gate } from "./gate.ts";
import type { KeySet } from "./key_sets.ts";
import { refusalOf } from "./refusals.ts";
import type { AuthTexts } from "./texts.ts";

const URL = "https://login.example/keys";
const HOUR_MS = 3_600_000;
const LASTING = { exp: NOW_MS / 1000 + 86_400 };
const [first, second, never] = await Promise.all([signer("1"), signer("2"), signer("3")]);

function textsOf(issuer: object = {}): AuthTexts {
  const issuers = [{ ...LOGIN, jwks_url: URL, ...issuer }];
  const text = authFileOf({ reader: { scopes: ["read"], buckets: ["*"] } }, issuers);
  return { text, keyFiles: new Map() };
}

/** A gate with simulated time, and the provider that it fetches its keys from. */
class Site {
  readonly clock = new SimClock();
  readonly lines: string[] = [];
  readonly gate: Gate;
  keys: JWK[];
  isDown: boolean;
  /** Responses have the keys of the time of their request, but wait for this. */
  responding: Promise<void> = Promise.resolve();
  fetches = 0;
  #onFetch = () => {};

  private constructor(keys: JWK[], isDown: boolean) {
    this.keys = keys;
    this.isDown = isDown;
    const log = (line: string) => void this.lines.push(line);
    this.gate = new Gate(textsOf(), this.clock, log, () => this.#respond());
  }

  static async start(keys: JWK[] = [first.jwk], isDown = false): Promise<Site> {
    const site = new Site(keys, isDown);
    await site.clock.run(0);
    return site;
  }

  /** Returns the status of a read with this token, or with a new one of this key. */
  async status(token: string | Signer): Promise<number> {
    const text = typeof token === "string" ? token : await token.sign(LASTING);
    const visitor = await this.gate.identify(new Headers({ authorization: `Bearer ${text}` }));
    return refusalOf(visitor, [{ scopes: ["read"], permissions: [] }])?.status ?? 200;
  }

  /** Resolves when the provider gets its next request. */
  nextFetch(): Promise<void> {
    return new Promise((resolve) => this.#onFetch = resolve);
  }

  async #respond(): Promise<KeySet> {
    this.fetches++;
    this.#onFetch();
    const keys = structuredClone(this.keys);
    await this.responding;
    if (this.isDown) throw new Error("the response status is 500");
    return { keys };
  }
}

Deno.test("keys are fetched at the start, so the first user needs no provider", async () => {
  const site = await Site.start();
  assert.equal(site.fetches, 1);
  site.isDown = true;
  await site.clock.run(8 * HOUR_MS);
  assert.equal(await site.status(first), 200);
  assert.equal(site.gate.problem, `cannot get the keys at ${URL}: the response status is 500`);
  assert.ok(site.fetches < 8 * 60 + 10, `${site.fetches} fetches`);
  site.isDown = false;
  await site.clock.run(60_000);
  assert.equal(site.gate.problem, undefined);
  assert.deepEqual(site.lines, [
    `cannot get the keys at ${URL}: the response status is 500`,
    `the keys at ${URL} are available again`,
  ]);
});

Deno.test("an idle gate only wakes up to refresh its keys, and not at all once it is closed", async () => {
  const site = await Site.start();
  for (let time = 1; time <= 3; time++) {
    assert.ok(await site.clock.step());
    assert.equal(site.clock.monotonicMs(), time * REFRESH_MS);
  }
  site.gate.close();
  assert.equal(await site.clock.step(), false);
  assert.equal(site.fetches, 4);
});

Deno.test("a removed key ends its tokens and their open reads, also after a quiet time", async () => {
  const site = await Site.start([first.jwk, second.jwk]);
  const token = await first.sign(LASTING);
  const visitor = await site.gate.identify(new Headers({ authorization: `Bearer ${token}` }));
  assert.ok(typeof visitor !== "string");
  const reader = await site.gate.identify(new Headers(bearer("reader")));
  assert.ok(typeof reader !== "string");
  let renewals = 0;
  site.gate.onRenew = () => renewals++;
  // Neither a new key nor another order is a removal.
  const reversed = (jwk: JWK) => Object.fromEntries(Object.entries(jwk).reverse());
  site.keys = [never.jwk, second.jwk, first.jwk].map(reversed);
  await site.clock.run(REFRESH_MS);
  assert.deepEqual([renewals, visitor.source.isRemoved], [0, false]);
  site.keys = [second.jwk];
  await site.clock.run(REFRESH_MS);
  assert.deepEqual([renewals, visitor.source.isRemoved, reader.source.isRemoved], [1, true, false]);
  assert.deepEqual([await site.status(token), await site.status(second)], [401, 200]);
});

Deno.test("a new key works with its first token, however fresh the keys are", async () => {
  // Providers can leave out the `kid`, or keep it for the next key.
  for (const [oldKid, newKid] of [["1", "2"], ["same", "same"], [undefined, undefined]]) {
    const site = await Site.start([{ ...first.jwk, kid: oldKid }]);
    assert.equal(await site.status(await first.sign({}, { kid: oldKid })), 200);
    site.keys = [{ ...second.jwk, kid: newKid }];
    const token = await second.sign({}, { kid: newKid });
    const visitor = await site.gate.identify(new Headers({ authorization: `Bearer ${token}` }));
    assert.ok(typeof visitor !== "string" && !visitor.source.isRemoved);
    assert.equal(site.fetches, 2);
    assert.equal(await site.status(await first.sign({}, { kid: oldKid })), 401);
  }
});

Deno.test("a fetch that began before a token arrived doesn't reject it", async () => {
  const site = await Site.start();
  const response = Promise.withResolvers<void>();
  site.responding = response.promise;
  await site.clock.run(REFRESH_MS);
  site.keys = [first.jwk, second.jwk];
  const tokens = await Promise.all(Array.from({ length: 20 }, () => second.sign()));
  const statuses = Promise.all(tokens.map((token) => site.status(token)));
  assert.equal(await site.status(first), 200, "known keys don't wait");
  response.resolve();
  assert.deepEqual(new Set(await statuses), new Set([200]));
  assert.equal(site.fetches, 3);
});

Deno.test("wrong tokens cause few fetches, and never a 401 for a new key", async () => {
  const site = await Site.start();
  const wrong = await never.sign();
  for (let time = 0; time < 10; time++) assert.equal(await site.status(wrong), 401);
  assert.equal(site.fetches, 2, "a token that is known to be wrong causes none");
  const statuses: number[] = [];
  for (let time = 0; time < 20; time++) statuses.push(await site.status(never));
  assert.deepEqual(statuses, [401, 401, 401, ...Array(17).fill(503)]);
  assert.equal(site.fetches, 5);
  site.keys.push(second.jwk);
  const [valid, forged] = [await second.sign(), await never.sign()];
  assert.deepEqual([await site.status(valid), await site.status(forged)], [503, 503]);
  await site.clock.run(5_000);
  // Even if a stranger's token causes the next fetch, it decides about the earlier ones.
  assert.equal(await site.status(never), 401);
  assert.deepEqual([await site.status(valid), await site.status(forged)], [200, 401]);
  assert.equal(site.fetches, 6);
});

Deno.test("a token whose key is published late works within half a minute", async () => {
  const site = await Site.start();
  const token = await second.sign();
  assert.equal(await site.status(token), 401);
  site.keys.push(second.jwk);
  await site.clock.run(30_000);
  assert.equal(await site.status(token), 200);
});

Deno.test("without keys, only tokens that a key could make valid get 503", async () => {
  const site = await Site.start([first.jwk], true);
  const bad = [
    await first.sign({ exp: NOW_MS / 1000 - 31 }),
    await first.sign({ exp: undefined }),
    await first.sign({ nbf: NOW_MS / 1000 + 60 }),
    await first.sign({ aud: "other" }),
    await first.sign({ aud: undefined }),
    await first.sign({ iss: "https://other.example" }),
    await (await signer("1", "ES384")).sign(),
    "a.b.c",
  ];
  for (const token of bad) assert.equal(await site.status(token), 401);
  assert.equal(site.fetches, 1);
  assert.equal(await site.status(first), 503);
  site.isDown = false;
  assert.equal(await site.status(first), 200);
  assert.equal(site.gate.problem, undefined);
  // The issuer has a new key that can't be fetched yet.
  site.keys.push(second.jwk);
  site.isDown = true;
  assert.deepEqual([await site.status(second), await site.status(first)], [503, 200]);
  site.isDown = false;
  await site.clock.run(2_000);
  site.isDown = true;
  assert.equal(await site.status(second), 200, "the retry has fetched it");
});

Deno.test("keys that take longer than a request can wait are there for the next one", async () => {
  const site = await Site.start();
  const response = Promise.withResolvers<void>();
  site.responding = response.promise;
  site.keys.push(second.jwk);
  const [fetch, status] = [site.nextFetch(), site.status(second)];
  await fetch;
  await site.clock.run(5_000);
  assert.deepEqual([await status, await site.status(second)], [503, 503]);
  assert.match(site.gate.problem ?? "", /no response from DNS or the server/);
  response.resolve();
  await site.clock.run(0);
  assert.deepEqual([await site.status(second), site.fetches], [200, 2]);
  assert.equal(site.gate.problem, undefined);
});

Deno.test("a reload keeps the keys of a URL, and stops fetching those that are gone", async () => {
  const site = await Site.start();
  site.isDown = true;
  site.gate.reload(textsOf({ name: "renamed" }));
  assert.deepEqual([await site.status(first), site.fetches], [200, 1]);
  site.gate.reload(textsOf({ jwks_url: `${URL}/other` }));
  assert.equal(await site.status(first), 503);
  site.gate.reload({ text: "{}", keyFiles: new Map() });
  assert.equal(site.gate.problem, undefined);
  assert.equal(await site.clock.step(), false);
});

Deno.test("a token that waits for keys is judged by the auth file at the end of its wait", async () => {
  const site = await Site.start();
  const response = Promise.withResolvers<void>();
  site.responding = response.promise;
  site.keys.push(second.jwk);
  const [fetch, status] = [site.nextFetch(), site.status(second)];
  await fetch;
  site.gate.reload(textsOf({ audience: "other" }));
  response.resolve();
  assert.equal(await status, 401);
});
