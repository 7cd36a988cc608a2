import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { type Credentials, S3Credentials } from "./s3_credentials.ts";

const MINUTE = 60_000;

/** A source that only responds when the test says so. Its credentials last for an hour. */
function given() {
  const clock = new SimClock(), lookups: ((found: Credentials) => void)[] = [];
  const credentials = new S3Credentials(() => new Promise((done) => lookups.push(done)), clock);
  const respond = (lookup: number) => {
    const expiration = new Date(clock.wallMs() + 60 * MINUTE);
    lookups[lookup]?.({ accessKeyId: `key ${lookup}`, secretAccessKey: "secret", expiration });
    return clock.run(1);
  };
  const key = async () => (await credentials.get()).accessKeyId;
  return { clock, credentials, lookups, respond, key };
}

Deno.test("S3Credentials.get() abandons a hung lookup, and shares the next one", async () => {
  const { clock, respond, key } = given();
  await clock.until(assert.rejects(key(), /didn't respond within 5000 ms/));
  const keys = Promise.all([key(), key()]);
  await respond(1);
  await respond(0);
  assert.deepEqual([...await keys, await key()], ["key 1", "key 1", "key 1"]);
});

Deno.test("S3Credentials.get() refreshes ahead of time, even after a refresh has hung", async () => {
  const { clock, lookups, respond, key } = given();
  await Promise.all([key(), respond(0)]);
  for (const [ms, count] of [[50 * MINUTE, 1], [6 * MINUTE, 2], [6_000, 2], [6_000, 3]] as const) {
    await clock.run(ms);
    assert.deepEqual([await key(), lookups.length], ["key 0", count]);
  }
  await respond(2);
  assert.equal(await key(), "key 2");
});

Deno.test("S3Credentials.renew() ends if the source is slow, and keeps its late result", async () => {
  const { clock, credentials, respond, key } = given();
  await Promise.all([key(), respond(0)]);
  assert.equal(await clock.until(credentials.renew()), false);
  await respond(1);
  assert.equal(await key(), "key 1");
});
