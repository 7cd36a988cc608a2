/** Connections that hang without an error. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { Link } from "../cluster/link.ts";
import { longTest } from "../long.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();

/** Creates a client whose connections can hang. */
function given() {
  const link = Link.open(() => server.address);
  return { link, ursula: new Ursula(`http://127.0.0.1:${link.address.port}`) };
}

Deno.test("append() repeats its request if the connection hangs", async () => {
  const { link, ursula } = given();
  await using _ = link;
  const stream = ursula.stream<number>("silence/append");
  await stream.create();
  await stream.append(1);
  link.forget();
  await stream.append(2);
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), [1, 2]);
});

// `timing_test.ts` checks this on simulated time.
longTest("a reader continues at the right place if a response hangs", async () => {
  const { link, ursula } = given();
  await using _ = link;
  const stream = ursula.stream<string>("silence/page");
  await stream.create();
  // Random text that can't be compressed much.
  const messages = [1, 2, 3].map(() => {
    const bytes = crypto.getRandomValues(new Uint8Array(60_000));
    return btoa(String.fromCharCode(...bytes));
  });
  for (const message of messages) await stream.append(message);
  link.forget(100_000);
  assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), messages);
});
