/** What handlers decide after a failure, jobs that are cancelled, and settings that change. */

import assert from "node:assert/strict";
import {
  type Events,
  GiveUp,
  type Handler,
  type ProcessOptions,
  RetryLater,
  type SubscribeOptions,
  Ursula,
} from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { FEW_GROUPS, NodeWithin } from "../http/node.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);

let count = 0;

/** Creates a subscription of the streams below a new bucket, and one of them with these events. */
async function given(events: readonly string[], more: SubscribeOptions = {}, client = ursula) {
  const name = `jobs-${count++}`;
  const subscription = client.subscription(name);
  const settings = { pattern: `${name}/*/in`, wakeStream: `wakes/${name}`, ...more };
  await subscription.create(settings);
  const input = ursula.stream<string>(`${name}/kim/in`);
  await input.create();
  for (const event of events) await input.append(event);
  /** Processes the next claim, as soon as there is one. */
  async function process(handler: Handler<string>, options?: ProcessOptions): Promise<void> {
    let wake = await subscription.claim();
    await eventually(async () => !!(wake ??= await subscription.claim()), "there are events");
    await wake?.process(handler, options);
  }
  const names = async () =>
    (await Array.fromAsync(ursula.bucket(name).streams())).map((stream) => stream.name);
  return { name, settings, subscription, input, output: `${name}/kim/out`, process, names };
}

/** Lets a handler have something done that isn't part of its own work. */
function outsider(action: () => Promise<unknown>): () => Promise<unknown> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const done = promise.then(action);
  return () => (resolve(), done);
}

const all = (name: string) => Array.fromAsync(ursula.stream(name).open({ live: false }));
const aborted = (signal: AbortSignal) =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));

Deno.test("a handler gets its events again when it says, and knows its attempt", async () => {
  const { subscription } = await given(["a", "b", "c"]);
  const calls: [messages: string, attempt: number][] = [], times: number[] = [];
  const errors: string[] = [];
  const stop = new AbortController();
  await subscription.work<string>(async ({ messages, attempt }) => {
    times.push(Date.now());
    const number = calls.push([messages.join(""), attempt]);
    if (number === 1) throw new RetryLater(1_500, { counts: false, cause: "the model is busy" });
    if (number === 2) {
      assert.match((await subscription.info())?.lastError ?? "", /1500 ms: the model is busy/);
      throw new RetryLater(0);
    }
    if (messages.includes("c")) stop.abort();
  }, { signal: stop.signal, onError: (error) => errors.push(`${error}`) });
  assert.deepEqual(calls, [["abc", 1], ["a", 1], ["a", 2], ["b", 1], ["c", 1]]);
  assert.ok((times[1] ?? 0) - (times[0] ?? 0) >= 1_400);
  assert.deepEqual(errors, ["RetryLater: after 0 ms"]);
});

Deno.test("a handler gives up only the event that it can't process, also while its worker stops", async () => {
  const { subscription, process } = await given(["a", "bad", "c"], { deadLetterStream: "dead/1" });
  const done: string[] = [];
  const stop = new AbortController();
  const handler = ({ messages }: Events<string>) => {
    if (messages.join() === "bad") stop.abort();
    if (messages.includes("bad")) throw new GiveUp("no such item");
    done.push(...messages);
  };
  await subscription.work(handler, { signal: stop.signal, onError() {} });
  await process(handler);
  assert.deepEqual(done, ["a", "c"]);
  const [{ message, attempts, error } = assert.fail()] = await Array.fromAsync(
    subscription.failed(),
  );
  assert.deepEqual([message, attempts, error], ["bad", 1, "GiveUp: no such item"]);
});

Deno.test("a decision says what it needs if the subscription has no concurrency", async () => {
  const { subscription, process } = await given(["a"]);
  await subscription.update({ concurrency: null });
  await assert.rejects(process(() => Promise.reject(new GiveUp())), /need .* concurrency/);
});

Deno.test("a job can still be cancelled after it has replaced a stream of its name on another server", async () => {
  await using other = await NodeWithin.start({ memory: true, args: FEW_GROUPS });
  const { input, process } = await given(["a"]), answer = new Ursula(other.url).stream(input.name);
  const cancel = outsider(() => input.delete());
  let outcome: unknown;
  await process(async ({ write, signal }) => {
    async function* chunks() {
      yield "private";
      await cancel();
      await aborted(AbortSignal.any([signal, AbortSignal.timeout(20_000)]));
    }
    outcome = await write(answer, chunks()).catch(({ code }) => code);
  });
  assert.deepEqual([outcome, await answer.info()], ["job_cancelled", undefined]);
});

Deno.test("deleting a stream aborts its handler, removes the unfinished answer, and is no error", async () => {
  const { subscription, input, output, names } = await given(["a"]);
  const cancel = outsider(() => input.delete());
  const stop = new AbortController();
  const errors: unknown[] = [];
  await subscription.work(async ({ write, signal }) => {
    async function* answer() {
      yield "private";
      await cancel();
      await aborted(signal);
    }
    await assert.rejects(write(output, answer()), { code: "job_cancelled" }).catch((error) =>
      errors.push(error)
    );
    errors.push(...await names());
    stop.abort();
    throw signal.reason;
  }, { signal: stop.signal, onError: (error) => errors.push(error) });
  assert.deepEqual(errors, []);
});

for (const how of ["write()", "output"]) {
  Deno.test(`with ${how}, an erased chat stays gone, whichever request comes next`, async () => {
    // Each round erases it before a later request.
    for (let at = 0, isErased = true; isErased; at++) {
      let left = -1, erase = () => Promise.resolve<unknown>(0);
      const client = new Ursula(server.url, {
        async fetch(url, init) {
          if (!`${url}`.includes("/__ds/") && left >= 0 && left-- === 0) await erase();
          return await fetch(url, init);
        },
      });
      const { name, output, process, names } = await given(["private"], {}, client);
      erase = outsider(() => ursula.bucket(name).deleteStreams({ prefix: "kim/" }));
      left = at;
      await process(
        ({ messages, write }) =>
          how === "output" ? messages : write(output, ReadableStream.from(messages)),
        how === "output" ? { output } : {},
      ).catch((error) => assert.equal(error.status, 404));
      isErased = left < 0;
      assert.equal((await names()).length, isErased ? 0 : 2, `before request ${at}`);
      assert.ok(isErased || at > 3);
    }
  });
}

Deno.test("the output of a cancelled job is deleted, unless it has other answers", async () => {
  for (const others of [[], ["other"]]) {
    const { input, output, process } = await given(["a"]);
    const cancel = outsider(async () => {
      for (const other of others) await ursula.stream(output).append(other);
      // Another stream with this name is another job.
      await input.delete();
      await input.create();
    });
    await process(() => cancel().then(() => "private"), { output });
    const info = await ursula.stream(output).info();
    assert.deepEqual(info && [info.closed, await all(output)], others[0] && [false, others]);
  }
});

Deno.test("an output that a worker may not delete stays open, and the worker says so", async () => {
  const refusal = { error: { code: "forbidden", message: "no permission to delete" } };
  const client = new Ursula(server.url, {
    fetch: (url, init) =>
      init?.method === "DELETE"
        ? Promise.resolve(Response.json(refusal, { status: 403 }))
        : fetch(url, init),
  });
  const { input, output, process } = await given(["a"], {}, client);
  await assert.rejects(process(outsider(() => input.delete()), { output }), /can't be deleted/);
  assert.equal((await ursula.stream(output).info())?.closed, false);
});

Deno.test("a handler that deletes its own stream goes on, and its answers are stored", async () => {
  const { name, input, output, process } = await given(["a"]);
  await process(async ({ write, signal }) => {
    await new Ursula(server.url).stream(input.name).delete();
    await new Promise((resolve) => setTimeout(resolve, 1_300));
    signal.throwIfAborted();
    await write(`${name}/written`, ReadableStream.from(["b"]));
    return "c";
  }, { output });
  assert.deepEqual([await all(`${name}/written`), await all(output)], [["b"], ["c"]]);
});

Deno.test("a handler that finds its stream deleted by somebody else is cancelled", async () => {
  const { input, output, process, names } = await given(["a"]);
  const cancel = outsider(() => input.delete());
  await process(() => cancel().then(() => input.delete()), { output });
  assert.deepEqual(await names(), []);
});

Deno.test("without cancelOnDelete, a job outlives its stream", async () => {
  const { input, output, process } = await given(["a"]);
  await process(outsider(() => input.delete()), { output, cancelOnDelete: false });
  assert.deepEqual(await all(output), [true]);
});

Deno.test("create() names the real difference, and createOrUpdate() changes it", async () => {
  const { name, subscription, settings, process } = await given(["a"]);
  const shown = async () => {
    const response = await fetch(`${server.url}/v1/stream/__ds/subscriptions/${name}`);
    const { dead_letter_stream, max_attempts, lease_ttl_ms, concurrency } = await response.json();
    return [dead_letter_stream, max_attempts, lease_ttl_ms, concurrency];
  };
  const changed = { ...settings, deadLetterStream: "dead/2", maxAttempts: 2, leaseMs: 9_000 };
  const code = "SUBSCRIPTION_ALREADY_EXISTS";
  await assert.rejects(subscription.create(changed), { code, message: /dead_letter_stream, max/ });
  assert.equal(await subscription.createOrUpdate(changed), false);
  assert.deepEqual(await shown(), ["dead/2", 2, 9_000, 1_000]);
  await subscription.update({ concurrency: 3 });
  assert.equal(await subscription.create(changed), false);
  for (const other of [{ pattern: "x/*" }, { wakeStream: "x" }, { webhook: server.url }]) {
    const message = new RegExp(`can't change .*${Object.keys(other)}.* its jobs are done`);
    await assert.rejects(subscription.createOrUpdate({ ...changed, ...other }), { code, message });
  }
  await subscription.createOrUpdate({ ...settings, streams: [`${name}/more`] });
  assert.deepEqual(await shown(), [undefined, undefined, 30_000, 1_000]);
  await ursula.stream(`${name}/more`).create();
  await ursula.stream(`${name}/more`).append("b");
  const seen: string[] = [];
  for (const _ of "ab") await process(({ messages }) => seen.push(...messages));
  assert.deepEqual(seen.sort(), ["a", "b"]);
  assert.equal(await ursula.subscription(`${name}-new`).createOrUpdate(settings), true);
});

Deno.test("update() and createOrUpdate() ignore no setting", async () => {
  const { name, subscription, settings } = await given([]);
  const stream = `${name}/more`;
  const fixed = { pattern: "x/*", streams: [stream], wakeStream: "x/y", since: "1h" };
  for (const [option, value] of Object.entries({ ...fixed, webhook: server.url })) {
    await assert.rejects(subscription.update({ [option]: value }), { status: 400 }, option);
  }
  const linked = ursula.subscription(`${name}-linked`);
  const url = `${server.url}/v1/stream/__ds/subscriptions/${name}-linked`;
  await linked.create({ streams: [stream] });
  await fetch(`${url}/streams/${stream}`, { method: "DELETE" });
  await linked.createOrUpdate({ streams: [stream] });
  assert.equal((await (await fetch(url)).json()).streams[0]?.path, stream);
  // An empty variable of the environment means no webhook.
  await subscription.createOrUpdate({ ...settings, webhook: "", leaseMs: 9_000 });
});

Deno.test("write() fails if its source finds another stream closed", async () => {
  const { name, output, process } = await given(["a"]);
  const other = ursula.stream(`${name}/other`);
  await other.create();
  await other.close();
  async function* source() {
    yield "half";
    await other.append("note");
  }
  await assert.rejects(process(({ write }) => write(output, source)), { code: "stream_closed" });
});

Deno.test("json: text keeps the digits of events, results and dead letters", async () => {
  const more = { deadLetterStream: "dead/digits" }, json = "text", text = "[1234567890123456789]";
  const { subscription, input, output, process } = await given([], more);
  const [from, to] = [input.name, output].map((name) => ursula.stream<string>(name, { json }));
  await from?.append(text);
  await process(({ messages }) => messages, { json, output: to });
  assert.deepEqual((await to?.last(2))?.messages, [text]);
  await from?.append(text);
  await assert.rejects(process(() => Promise.reject(new GiveUp())), GiveUp);
  // The server stores the letter after it has answered the worker.
  await eventually(async () => (await subscription.info())?.givenUp === 1, "the letter is stored");
  const letters = await Array.fromAsync(subscription.failed({ json }));
  assert.deepEqual(letters.map(({ message }) => message), [text]);
});

Deno.test("counts that would become the default are refused", async () => {
  const { subscription, settings, process } = await given(["a"], { concurrency: 1 });
  for (const name of ["concurrency", "maxAttempts", "leaseMs"]) {
    for (const value of [0, NaN, Infinity]) {
      for (const method of ["create", "createOrUpdate", "update"] as const) {
        const refusal = { name: "RangeError", message: new RegExp(name) };
        await assert.rejects(subscription[method]({ ...settings, [name]: value }), refusal);
      }
    }
  }
  for (const concurrency of [0, NaN]) {
    await assert.rejects(subscription.work(() => {}, { concurrency }), RangeError);
    await assert.rejects(subscription.consume(() => {}, { concurrency }), RangeError);
  }
  await process(() => {}, { concurrency: Infinity });
  assert.equal((await subscription.info())?.waiting, 0);
});
