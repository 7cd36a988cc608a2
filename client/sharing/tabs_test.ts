import assert from "node:assert/strict";
import type { Connection } from "../transport/connection.ts";
import type { CreateFollower } from "./pools.ts";
import { acrossTabs } from "./tabs.ts";

/** Follows a stream for three responses, and returns the `authorization` of each. */
async function follow(token: () => string): Promise<(string | undefined)[]> {
  const connection = { urls: ["http://localhost:1"], options: { token } } as unknown as Connection; // the used parts
  const valid = () => `Bearer ${token()}`;
  const used: (string | undefined)[] = [];
  const create = acrossTabs(connection, (_, { headers } = {}): CreateFollower => () => ({
    next: (offset) => {
      const authorization = headers?.["authorization"];
      // The server ends responses whose token has expired.
      if (authorization !== undefined && authorization !== valid()) {
        return Promise.resolve(undefined);
      }
      used.push(authorization as string | undefined);
      return Promise.resolve(
        new Response(offset, { headers: { "stream-next-offset": `${offset}1` } }),
      );
    },
    leave: () => {},
  }));
  const follower = create("demo/a");
  try {
    for (let offset = "1"; offset.length < 4; offset += "1") {
      const response = await follower.next(offset, "a");
      assert.equal(await response?.text(), offset);
    }
    return used;
  } finally {
    follower.leave();
  }
}

Deno.test("acrossTabs() uses the next token as soon as one has expired", async () => {
  let calls = 0;
  const used = await follow(() => ++calls < 6 ? "one" : "two");
  assert.deepEqual([...new Set(used)], ["Bearer one", "Bearer two"]);
});

Deno.test("acrossTabs() leaves tabs alone whose token is new for each request", async () => {
  let calls = 0;
  assert.deepEqual(await follow(() => `${++calls}`), [undefined, undefined, undefined]);
});

Deno.test("a loop of acrossTabs() can leave again after its tab has left the others", async () => {
  const connection = { urls: ["http://localhost:1"], options: {} } as unknown as Connection; // the used parts
  const create = acrossTabs(connection, (): CreateFollower => () => ({
    next: () => Promise.resolve(new Response("news")),
    leave: () => {},
  }));
  const follower = create("demo/a");
  assert.equal(await (await follower.next("1", "a"))?.text(), "news");
  follower.leave();
  assert.doesNotThrow(follower.leave);
});
