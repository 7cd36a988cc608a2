import assert from "node:assert/strict";
import { connect } from "../transport/connection.ts";
import type { Update } from "./pools.ts";
import { PoolAcrossTabs } from "./tabs.ts";

function updateWith(data: string, offset: string): Promise<Update> {
  return Promise.resolve({ payload: { isJson: false, data }, offset, closed: false });
}

/** Follows a stream for three updates, and returns the token that tabs have shared for each. */
async function follow(token: () => string): Promise<(string | undefined)[]> {
  const used: (string | undefined)[] = [];
  const pool = new PoolAcrossTabs(connect("http://localhost:1", { token }), ({ options }) => ({
    join: () => ({
      next(offset) {
        const shared = typeof options.token === "string" ? options.token : undefined;
        // The server ends responses whose token has expired.
        if (shared !== undefined && shared !== token()) return Promise.resolve(undefined);
        used.push(shared);
        return updateWith(offset, `${offset}1`);
      },
      leave() {},
    }),
  }));
  const follower = pool.join("demo/a");
  try {
    for (let offset = "1"; offset.length < 4; offset += "1") {
      const response = await follower.next(offset, "a");
      assert.equal(response?.payload.data, offset);
    }
    return used;
  } finally {
    follower.leave();
  }
}

Deno.test("PoolAcrossTabs uses the next token as soon as one has expired", async () => {
  let calls = 0;
  const used = await follow(() => ++calls < 6 ? "one" : "two");
  assert.deepEqual([...new Set(used)], ["one", "two"]);
});

Deno.test("PoolAcrossTabs leaves tabs alone whose token is new for each request", async () => {
  let calls = 0;
  assert.deepEqual(await follow(() => `${++calls}`), [undefined, undefined, undefined]);
});

Deno.test("a loop of PoolAcrossTabs can leave again after its tab has left the others", async () => {
  const pool = new PoolAcrossTabs(connect("http://localhost:1", {}), () => ({
    join: () => ({ next: () => updateWith("news", "2"), leave() {} }),
  }));
  const follower = pool.join("demo/a");
  assert.equal((await follower.next("1", "a"))?.payload.data, "news");
  follower.leave();
  assert.doesNotThrow(follower.leave);
});
