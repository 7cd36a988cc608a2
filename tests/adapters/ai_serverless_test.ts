/** A chat on a platform that cancels invocations, or limits their requests. */

import type { UIMessage } from "ai";
import assert from "node:assert/strict";
import { mock } from "node:test";
import { readChat } from "../../adapters/ai/backend/store.ts";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { api, App } from "./ai_app.ts";

const QUESTION: UIMessage = { id: "q", role: "user", parts: [{ type: "text", text: "Hi" }] };

Deno.test("an answer without beats lives for as long as a timer of its invocation fires", async () => {
  using cleanup = new DisposableStack();
  cleanup.defer(() => mock.restoreAll());
  const refusingBeats: typeof fetch = async (url, init) => {
    const body = await new Response(init?.body).text();
    return body.includes('"beat"') ? new Response(null, { status: 503 }) : await fetch(url, init);
  };
  const ticks: (() => void)[] = [];
  const realNow = Date.now;
  let skippedMs = 0;
  mock.method(Date, "now", () => realNow() + skippedMs);
  cleanup.adopt(setInterval, (original) => Reflect.set(globalThis, "setInterval", original));
  Reflect.set(globalThis, "setInterval", (tick: () => void) => void ticks.push(tick));
  const ursula = new Ursula(api.url, { fetch: refusingBeats });
  await using app = new App({ ursula, silenceMs: 400 });
  const page = await app.open();
  page.sendMessage(QUESTION);
  const call = await app.call(1);
  app.leave(page);
  const seen = (await readChat(app.ursula, app.stream)).attempt?.id;
  const check = async () =>
    (await (await app.post({ type: "check", id: "c", seen })).json()).result;

  skippedMs += 30_000;
  for (const tick of ticks) tick();
  assert.equal(await check(), "outdated");

  skippedMs += 30_000;
  await eventually(async () => await check() === "stored", "the answer is interrupted");
  assert.equal((await readChat(app.ursula, app.stream)).isRunning, false);
  assert.equal(call.signal?.aborted, true);
});

Deno.test("an invocation without subrequests stops its model, and logs the limit", async () => {
  using cleanup = new DisposableStack();
  cleanup.defer(() => mock.restoreAll());
  const logged: unknown[] = [];
  mock.method(console, "error", (error: unknown) => logged.push(error));
  let isUsedUp = false;
  const limited: typeof fetch = (url, init) =>
    isUsedUp ? Promise.reject(new Error("Too many subrequests.")) : fetch(url, init);
  await using app = new App({ ursula: new Ursula(api.url, { fetch: limited }) });
  (await app.open()).sendMessage(QUESTION);
  const call = await app.call(1);
  isUsedUp = true;
  call.say("Hello");
  await eventually(() => call.signal?.aborted, "the model is stopped");
  await eventually(() => /Too many subrequests/.test(`${logged}`), "the limit is logged");
});
