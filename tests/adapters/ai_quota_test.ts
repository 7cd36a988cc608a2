/** A chat whose user has no space left. */

import assert from "node:assert/strict";
import type { ChatSession } from "../../adapters/ai.ts";
import { eventually } from "../http/expect.ts";
import { App, textOf } from "./ai_app.ts";

const LONG = "tea".repeat(2_000);

/** Returns a chat in a folder of its own. */
function newApp(): App {
  return new App({ silenceMs: 400 }, crypto.randomUUID());
}

/** Sets the user's quota so that this many more bytes fit. */
async function leaveRoom({ ursula, user }: App, bytes: number): Promise<void> {
  const bucket = ursula.bucket("chats");
  await bucket.create();
  await bucket.setQuota(user, (await bucket.usage(user)).bytes + bytes);
}

function showsNoSpace(page: ChatSession): Promise<true> {
  return eventually(
    () => page.view.status === "error" && /no space left/.test(`${page.view.error}`),
    "the page says that there is no space",
  );
}

Deno.test("a question that doesn't fit is refused, leaves nothing, and can be sent again", async () => {
  await using app = newApp();
  await leaveRoom(app, 3_000);
  const page = await app.open();
  await page.sendMessage({ text: LONG });
  await showsNoSpace(page);
  const below = { prefix: `${app.stream.slice("chats/".length)}/` };
  assert.deepEqual(await Array.fromAsync(app.ursula.bucket("chats").streams(below)), []);
  assert.equal(app.calls.length, 0);

  await leaveRoom(app, 100_000);
  page.retry();
  (await app.call(1)).say("Yes").end();
  await app.shows(`${LONG} | Yes | ready`, page);
});

Deno.test("a question that doesn't fit stays when the next one is sent", async () => {
  await using app = newApp();
  await leaveRoom(app, 3_000);
  const page = await app.open();
  await page.sendMessage({ text: LONG });
  const sent = page.sendMessage({ text: "Tea?" });
  (await app.call(1)).say("Yes").end();
  await sent;
  assert.equal(textOf(page), `Tea? | Yes | ${LONG} | error`);
  page.clearError();
  await app.shows("Tea? | Yes | ready", page);
});

for (const room of [0, 3_000]) {
  Deno.test(`an answer that outgrows ${room} free bytes stops its model, and says why`, async () => {
    await using app = newApp();
    const errors: Error[] = [];
    const page = await app.open({ onError: (error) => void errors.push(error) });
    const sent = page.sendMessage({ text: "Tea?" });
    const call = (await app.call(1)).say("Green");
    await app.shows("Tea? | Green | streaming", page);
    await leaveRoom(app, room);
    call.say(LONG);
    await showsNoSpace(page);
    await sent;
    await showsNoSpace(await app.open());
    assert.match(errors.join(), /^Error: There is no space left[^,]*$/);
    assert.ok(call.signal?.aborted);

    await leaveRoom(app, 100_000);
    await app.shows("Tea? | Green (interrupted) | error", page);
    assert.equal(app.calls.length, 1);
    page.retry();
    (await app.call(2)).say("Black").end();
    await app.shows("Tea? | Black | ready", page);
  });
}

Deno.test("a complete answer that doesn't fit into its chat is stored when there is space", async () => {
  await using app = newApp();
  await leaveRoom(app, 1.9 * LONG.length);
  const page = await app.open();
  page.sendMessage({ text: "Tea?" });
  (await app.call(1)).say(LONG).end();
  await showsNoSpace(page);
  await leaveRoom(app, 100_000);
  await app.shows(`Tea? | ${LONG} | ready`, page);
  assert.equal(app.calls.length, 1);
});

Deno.test("a queued question that doesn't fit says why, and gets its turn when there is space", async () => {
  await using app = newApp();
  const page = await app.open();
  page.sendMessage({ text: "Tea?" });
  const call = await app.call(1);
  const sent = page.sendMessage({ text: LONG });
  await eventually(
    () => page.view.queued.size === 1 && page.view.pending.size === 0,
    "it is queued",
  );
  await leaveRoom(app, 3_000);
  call.say("Green").end();
  await showsNoSpace(page);
  await sent;
  assert.equal(app.calls.length, 1);

  await leaveRoom(app, 100_000);
  (await app.call(2)).say("Black");
  await app.shows(`Tea? | Green | ${LONG} | Black | streaming`, page);
  assert.equal(page.view.error, undefined);
});
