/** Readers during outages of their app, and under limits. */

import assert from "node:assert/strict";
import { type OpenOptions, Ursula, type UrsulaError } from "../../client/mod.ts";
import { failure, JSON_STREAM } from "./answers.ts";
import { VirtualTime } from "./virtual_time.ts";

const PLACE = { ...JSON_STREAM, "stream-incarnation": "i", "stream-up-to-date": "true" };
const UP_TO_DATE = 'event:control\ndata:{"upToDate":true}\n\n';

/** A server whose streams never have messages, and whose open responses last two seconds. */
function given(fixedToken?: string) {
  const state = { token: (): string => "good", valid: "good", isLimited: false, requests: 0 };
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const { url, headers } = new Request(input, init);
    if (headers.get("authorization") !== `Bearer ${state.valid}`) {
      return failure(401, "unauthorized");
    }
    if (state.isLimited) return failure(429, "too_many_connections");
    state.requests++;
    if (url.includes("/signals/")) return new Response(null, { status: 204 });
    if (url.endsWith("/live")) {
      const body = new ReadableStream({
        start(controller) {
          controller.enqueue(new TextEncoder().encode(UP_TO_DATE));
          setTimeout(() => controller.error(new TypeError("old")), 2_000);
        },
      });
      return new Response(body, { headers: { "content-type": "text/event-stream" } });
    }
    if (/timeout_ms=[1-9]/.test(url)) await new Promise((resolve) => setTimeout(resolve, 2_000));
    return new Response("[]", { headers: { ...PLACE, "stream-cursor": `${state.requests}` } });
  };
  const ursula = new Ursula("http://one", {
    token: fixedToken ?? (() => state.token()),
    fetch,
    collect: true,
    retryMs: 1_000,
  });
  return { ursula, state };
}

type Options = Pick<OpenOptions, "signal" | "onWait">;
type Open = (ursula: Ursula, options: Options) => AsyncIterable<unknown>[];

const STREAMS: Record<string, Open> = {
  "a reader": (ursula, options) => [ursula.stream("a/1").open(options)],
  "readers that share a response": (ursula, options) =>
    [1, 2, 3, 4].map((n) => ursula.stream(`a/${n}`).open(options)),
  "follow()": (ursula, options) => [ursula.follow("a/*", options)],
};
const SIGNALS: Record<string, Open> = {
  "signals": (ursula, options) => [ursula.stream("a/1").signals().open(options)],
  "presence()": (ursula, options) => [ursula.stream("a/1").signals().presence({}, options)],
};

/** Runs readers through trouble that outlasts `retryMs`. Returns why they have ended, and why they waited. */
async function outcomeOf(
  open: Open,
  trouble: Partial<ReturnType<typeof given>["state"]>,
  fixedToken?: string,
) {
  using time = new VirtualTime();
  const pass = (ms: number) => time.until(new Promise((resolve) => setTimeout(resolve, ms)));
  const { ursula, state } = given(fixedToken);
  const stop = new AbortController();
  const errors: string[] = [], waits: (string | undefined)[] = [];
  const onWait = (reason: UrsulaError | undefined) => waits.push(reason?.code);
  const loops = open(ursula, { signal: stop.signal, onWait }).map((reader) =>
    Array.fromAsync(reader).catch((error) => errors.push(error.code ?? error.message))
  );
  await pass(1_500);
  const before = { ...state };
  Object.assign(state, trouble);
  await pass(14_000);
  Object.assign(state, before, { requests: 0 });
  await pass(8_000);
  const outcome = { errors: [...errors], waits, goesOn: state.requests > 0, count: loops.length };
  stop.abort();
  await time.until(Promise.all(loops));
  await pass(8_000);
  return outcome;
}

const broken = () => assert.fail("the backend is being deployed");

for (const [name, open] of Object.entries({ ...STREAMS, ...SIGNALS })) {
  Deno.test(`${name}: reading outlasts an outage of the function for tokens`, async () => {
    for (const token of [broken, () => "Bad Gateway", () => "expired"]) {
      const { errors, goesOn } = await outcomeOf(open, { token });
      assert.deepEqual({ errors, goesOn }, { errors: [], goesOn: true });
    }
  });

  Deno.test(`${name}: reading ends if the server refuses a fixed token`, async () => {
    const { errors, count } = await outcomeOf(open, { valid: "other" }, "good");
    assert.deepEqual(errors, Array(count).fill("unauthorized"));
  });
}

for (const [name, open] of Object.entries(STREAMS)) {
  Deno.test(`${name}: onWait tells when a limit begins and ends`, async () => {
    const { errors, waits, count } = await outcomeOf(open, { isLimited: true });
    assert.deepEqual(errors, []);
    assert.deepEqual(
      waits,
      ["too_many_connections", undefined].flatMap((code) => Array(count).fill(code)),
    );
  });
}

Deno.test("writes and new readers fail at once with the error of the function for tokens", async () => {
  const { ursula, state } = given();
  state.token = broken;
  await assert.rejects(ursula.stream("a/1").create(), /deployed/);
  await assert.rejects(Array.fromAsync(ursula.stream("a/1").open()), /deployed/);
});
