/**
 * A bucket with a default TTL, and with quotas for its folders.
 *
 * @module
 */

import { Violation } from "../violation.ts";
import { unless } from "./caller.ts";
import type { Scene, Trait } from "./scene.ts";

/** Longer than any run, also with a wrong clock. */
const TTL_SECONDS = 100_000_000;
const QUOTA = 4_000;
const USERS_MAX = 4;

/** The settings must reach every group, also one that joins the bucket later, and outlast all faults. */
export function bucketPolicy({ clerk: { ursula } }: Scene): Trait {
  const bucket = ursula.bucket("plans"), quotas: number[] = [];

  /** Every second user has a larger quota. */
  async function addUser(): Promise<void> {
    const user = quotas.length, quota = user % 2 === 0 ? QUOTA : 3 * QUOTA;
    if (user === USERS_MAX) return;
    if (user === 0) await bucket.create({ defaultTtlSeconds: TTL_SECONDS, folderQuota: QUOTA });
    if (quota !== QUOTA) await bucket.setQuota(`${user}`, quota);
    await ursula.stream(`plans/${user}/notes`).create();
    quotas.push(quota);
    await check(user, quota);
  }

  async function check(user: number, quota: number): Promise<void> {
    const stream = ursula.stream(`plans/${user}/notes`);
    await stream.append(1);
    const found = JSON.stringify({
      takesTooMuch: await unless(/bucket_full/, stream.append("x".repeat(quota))) !== undefined,
      quota: (await bucket.usage(`${user}`)).quota,
      ttl: (await stream.info())?.ttlSeconds,
    });
    const expected = JSON.stringify({ takesTooMuch: false, quota, ttl: TTL_SECONDS });
    if (found !== expected) {
      throw new Violation("policy", `${stream.name} has ${found}, not ${expected}`);
    }
  }

  return {
    actions: { "add a user with a quota": addUser },
    async audit() {
      for (const [user, quota] of quotas.entries()) await check(user, quota);
    },
  };
}
