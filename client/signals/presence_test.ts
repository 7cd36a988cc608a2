import assert from "node:assert/strict";
import { offline, ROOM, Tabs } from "../../tests/adapters/tabs.ts";
import { failure } from "../../tests/client/answers.ts";
import type { ConnectOptions, UrsulaError } from "../mod.ts";

const MINUTE_MS = 60_000;
/** Enough for the longest backoffs of the listener and of the heartbeats. */
const REJOIN_MS = 20_000;

/** Opens a tab that records each list of names, each reason to wait, and its error. */
function join(tabs: Tabs, name: unknown, connect: ConnectOptions = {}) {
  return tabs.open((ursula, signal) => {
    const lists: string[] = [], waits: (string | undefined)[] = [], errors: string[] = [];
    const onWait = (reason: UrsulaError | undefined) => waits.push(reason?.code);
    const options = { signal, onWait };
    (async () => {
      for await (const others of ursula.stream(ROOM).signals().presence(name, options)) {
        lists.push(others.sort().join());
      }
    })().catch((error) => errors.push(error.code ?? error.name));
    return { lists, waits, errors };
  }, connect);
}

for (const throttles of [[0, 1_000], [0, MINUTE_MS], [1_000, MINUTE_MS], [MINUTE_MS, MINUTE_MS]]) {
  Deno.test(`presence() keeps people whose timers run every ${throttles} ms`, async () => {
    await using tabs = new Tabs();
    const [kim, ada] = [join(tabs, "Kim"), join(tabs, "Ada")];
    await tabs.pass(5_000);
    [kim.throttleMs = 0, ada.throttleMs = 0] = throttles;
    await tabs.pass(200_000);
    assert.ok(ada.requests < 50, `${ada.requests} requests`);
    const bob = join(tabs, "Bob");
    await tabs.pass(1_500);
    assert.equal(bob.lists.at(-1), "Ada,Kim");
    bob.close();
    await tabs.pass(500);
    assert.equal(ada.lists.at(-1), "Kim");
    kim.throttleMs = 0;
    await tabs.pass(90_000);
    assert.deepEqual(kim.lists, ["", "Ada", "Ada,Bob", "Ada"]);
    assert.deepEqual(ada.lists, ["", "Kim", "Bob,Kim", "Kim"]);
    assert.deepEqual([kim.waits, ada.waits], [[], []]);
    ada.failure = offline;
    await tabs.pass(12_500);
    assert.equal(kim.lists.at(-1), "");
  });
}

Deno.test("presence() in a hidden tab meets the 12 s timeout of release 0.5.0", async () => {
  await using tabs = new Tabs();
  const kim = join(tabs, "Kim");
  const times: number[] = [];
  tabs.open((ursula, signal) => {
    const channel = ursula.stream(ROOM).signals<{ id: string; state: string }>();
    setInterval(() => channel.send({ id: "old", state: "Old" }), 5_250);
    (async () => {
      for await (const { state } of channel.open({ signal })) {
        if (state === "Kim") times.push(Date.now());
      }
    })().catch(() => {});
    return {};
  });
  await tabs.pass(3_000);
  kim.throttleMs = MINUTE_MS;
  await tabs.pass(150_000);
  assert.ok(Math.max(...times.map((ms, at) => (times[at + 1] ?? Date.now()) - ms)) < 12_000);
  assert.deepEqual(kim.lists, ["", "Old"]);
});

const html = (status: number) => () =>
  new Response("<html>", { status, headers: { "content-type": "text/html" } });

for (
  const [name, code, respond] of [
    ["an outage", "unreachable", offline],
    ["a proxy's 502", "unexpected_response", html(502)],
    ["a login page", "unexpected_response", html(200)],
    ["an expired token", "unauthorized", () => failure(401, "unauthorized")],
    ["a missing stream", "stream_not_found", () => failure(404, "stream_not_found")],
    ["a token function that throws", "unreachable", undefined],
  ] as const
) {
  Deno.test(`presence() recovers from ${name} at its start`, async () => {
    await using tabs = new Tabs();
    let hasToken = respond !== undefined;
    const kim = join(tabs, "Kim", { token: () => hasToken ? "token" : assert.fail() });
    kim.failure = respond;
    await tabs.pass(40_000);
    assert.deepEqual(kim.errors, []);
    assert.ok(kim.waits.includes(code), `${kim.waits}`);
    const ada = join(tabs, "Ada");
    kim.failure = undefined;
    hasToken = true;
    await tabs.pass(REJOIN_MS);
    assert.deepEqual([kim.lists, ada.lists], [["", "Ada"], ["", "Kim"]]);
    assert.equal(kim.waits.at(-1), undefined);
  });
}

Deno.test("presence() reports a lost connection, and joins again", async () => {
  await using tabs = new Tabs();
  const [kim] = [join(tabs, "Kim"), join(tabs, "Ada")];
  await tabs.pass(3_000);
  kim.failure = offline;
  await tabs.pass(30_000);
  kim.failure = undefined;
  await tabs.pass(REJOIN_MS);
  assert.deepEqual([kim.lists, kim.waits], [["", "Ada", "", "Ada"], ["unreachable", undefined]]);
});

Deno.test("presence() ends after a refusal, a deletion, or a state that isn't JSON", async () => {
  await using tabs = new Tabs();
  const [kim, ada, bob] = [join(tabs, "K", { token: "old" }), join(tabs, "A"), join(tabs, "B")];
  const map = join(tabs, new Map());
  kim.failure = () => failure(401, "unauthorized");
  ada.failure = () => failure(403, "forbidden");
  await tabs.pass(3_000);
  bob.failure = () => failure(404, "stream_not_found");
  await tabs.pass(6_000);
  assert.deepEqual(
    [kim, ada, bob, map].flatMap(({ errors }) => errors),
    ["unauthorized", "forbidden", "stream_not_found", "TypeError"],
  );
});

Deno.test("presence() works without crypto.randomUUID, as on a plain http page", async () => {
  await using tabs = new Tabs();
  Object.defineProperty(crypto, "randomUUID", { value: undefined, configurable: true });
  const [kim] = [join(tabs, "Kim"), join(tabs, "Ada")];
  await tabs.pass(3_000).finally(() => Reflect.deleteProperty(crypto, "randomUUID"));
  assert.deepEqual(kim.lists, ["", "Ada"]);
});
