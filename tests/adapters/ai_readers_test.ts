/** A shared chat whose backend refuses the automatic checks of a page, on simulated time. */

import assert from "node:assert/strict";
import type { ChatSession } from "../../adapters/ai.ts";
import { SimulatedChat } from "./ai_simulated.ts";

const BEAT_MS = 1_000;
const REFUSAL = "You can't use this chat.";

function jwtOf(sub: string): string {
  const part = (value: object) => btoa(JSON.stringify(value)).replaceAll("=", "");
  return `${part({ alg: "ES256" })}.${part({ iss: "login", sub })}.signature`;
}

/** Returns a user's page after its checks of Kim's silent answer have got this status. */
async function checkedBy(chat: SimulatedChat, user: string, status: number): Promise<ChatSession> {
  // Pages measure silence with this clock, which the simulation leaves alone.
  using clock = new DisposableStack();
  clock.adopt(performance.now, (now) => performance.now = now);
  performance.now = () => Date.now();
  const kim = await chat.open({ ursula: chat.client(jwtOf("kim")) });
  kim.sendMessage({ text: "Hello" });
  await chat.pass(100);
  await chat.store(0, BEAT_MS);
  let checks = 0;
  const fetch = () => (checks++, Promise.resolve(new Response(REFUSAL, { status })));
  const page = await chat.open({ ursula: chat.client(jwtOf(user)), fetch });
  await chat.pass(10 * BEAT_MS);
  assert.ok(checks > 0, "the page has checked the answer");
  return page;
}

Deno.test("a reader doesn't see the 403 for a check of another user's answer", async () => {
  await using chat = new SimulatedChat();
  const lee = await checkedBy(chat, "lee", 403);
  assert.equal(lee.view.error, undefined);
  assert.deepEqual(chat.errors, []);

  lee.sendMessage({ text: "Me too" });
  await chat.pass(100);
  assert.equal(Object(lee.view.error).message, REFUSAL);
});

Deno.test("a user sees the 403 for a check of their own answer, also in a new tab", async () => {
  await using chat = new SimulatedChat();
  assert.equal((await checkedBy(chat, "kim", 403)).view.error?.message, REFUSAL);
});

Deno.test("a reader sees other failures of a check", async () => {
  await using chat = new SimulatedChat();
  assert.equal((await checkedBy(chat, "lee", 500)).view.error?.message, REFUSAL);
});
