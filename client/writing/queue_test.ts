import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { clientOf, failure, found, stored } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { Ursula } from "../mod.ts";

const reset = () => new TypeError("reset");
const duplicate = () => new Response(null, { status: 204, headers: { "stream-next-offset": "4" } });

function numbersOf(requests: readonly Request[]): string[] {
  return requests.map(({ headers }) =>
    `${headers.get("producer-epoch")}.${headers.get("producer-seq")}`
  );
}

Deno.test("the halves of a request in doubt aren't stored if the whole was", async () => {
  const tooLarge = failure(413, "payload_too_large");
  const { ursula, requests } = clientOf([reset(), tooLarge, duplicate(), duplicate(), stored()]);
  const stream = ursula.stream("a/b");
  await Promise.all([1, 2].map((n) => assert.rejects(stream.append(n), { maybeApplied: true })));
  await stream.append(3);
  assert.deepEqual(numbersOf(requests), ["0.0", "0.0", "0.0", "0.0", "1.0"]);
});

Deno.test("the halves of a request in doubt are stored if the whole wasn't", async () => {
  const { ursula, requests } = clientOf([
    reset(),
    failure(413, "payload_too_large"),
    stored(),
    stored(),
  ]);
  const stream = ursula.stream("a/b");
  await Promise.all([stream.append(1), stream.append(2)]);
  assert.deepEqual(numbersOf(requests), ["0.0", "0.0", "0.0", "0.1"]);
});

Deno.test("an append in doubt says so, even if the token function fails for its retry", async () => {
  using time = new VirtualTime();
  const tokens = ["one"];
  const { ursula } = clientOf([reset()], {
    token: () => tokens.pop() ?? assert.fail("logged out"),
  });
  const appended = time.until(ursula.stream("a/b").append(1));
  await assert.rejects(appended, {
    code: "unreachable",
    message: /logged out/,
    maybeApplied: true,
  });
});

Deno.test("a gateway's timeout leaves an append in doubt, even in the server's format", async () => {
  const { ursula, requests } = clientOf([failure(504, "timeout"), stored()], { retryMs: 0 });
  const stream = ursula.stream("a/b");
  await assert.rejects(stream.append(1), { maybeApplied: true });
  await stream.append(2);
  assert.deepEqual(numbersOf(requests), ["0.0", "1.0"]);
});

Deno.test("an aborted source that is slow to start holds up no other append", async () => {
  using time = new VirtualTime();
  const { ursula } = clientOf([found(), stored()]);
  const stream = ursula.stream("a/b");
  const stop = new AbortController();
  const started = Promise.withResolvers<ReadableStream>();
  const cancelled = Promise.withResolvers<void>();
  setTimeout(() => stop.abort(), 10);
  const source = assert.rejects(stream.append(() => started.promise, stop), { name: "AbortError" });
  assert.deepEqual(await time.until(stream.append(1)), { offset: "2" });
  started.resolve(new ReadableStream({ cancel: cancelled.resolve }));
  await time.until(Promise.all([source, cancelled.promise]));
});

Deno.test("a write that has waited is sent with the token of its own caller", async () => {
  const user = new AsyncLocalStorage<string>();
  const { ursula, requests } = clientOf([stored(), stored()], {
    token: () => `${user.getStore()}`,
  });
  const stream = ursula.stream("a/b");
  await Promise.all([user.run("a", () => stream.append(1)), user.run("b", () => stream.close())]);
  assert.deepEqual(requests.map(({ headers }) => headers.get("authorization")), [
    "Bearer a",
    "Bearer b",
  ]);
});

Deno.test("a source that waits for its turn is read in the async context of its caller", async () => {
  const user = new AsyncLocalStorage<string>();
  // With the option `fetch`, every write would keep its context.
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    (request) => request.text().then(() => stored()),
  );
  const ursula = new Ursula(`http://127.0.0.1:${server.addr.port}`);
  const stream = ursula.stream("a/b", { contentType: "application/json" });
  const seen: unknown[] = [];
  async function* source(): AsyncGenerator<number> {
    seen.push(user.getStore());
    yield 1;
  }
  await Promise.all(["a", "b"].map((name) => user.run(name, () => stream.append(source()))));
  assert.deepEqual(seen, ["a", "b"]);
});

Deno.test("only appends whose callers have the same token are combined", async () => {
  const user = new AsyncLocalStorage<string>();
  const token = () => Promise.resolve(`${user.getStore()}`);
  const { ursula, requests } = clientOf([stored(), failure(403, "forbidden"), stored()], { token });
  const stream = ursula.stream("a/b");
  const results = await Promise.allSettled(
    [..."aaba"].map((name, n) => user.run(name, () => stream.append(n))),
  );
  const sent = requests.map(async (one) =>
    `${one.headers.get("authorization")} ${await one.text()}`
  );
  assert.deepEqual(await Promise.all(sent), ["Bearer a [0,1]", "Bearer b 2", "Bearer a 3"]);
  assert.deepEqual(results.map(({ status }) => status === "fulfilled"), [true, true, false, true]);
});

Deno.test("a batch keeps its place among the other writes", async () => {
  const { ursula, requests } = clientOf([stored(), stored(), stored()]);
  const stream = ursula.stream("a/b", { contentType: "application/json" });
  await Promise.all([stream.append(1), stream.close(), stream.appendBatch([2])]);
  assert.deepEqual(requests.map(({ url }) => url.endsWith("batch")), [false, false, true]);
});

Deno.test("an expired token is `unauthorized`, even for the check before an append", async () => {
  const { ursula } = clientOf([
    stored(),
    failure(409, "producer_gap"),
    new Response(null, { status: 401 }),
  ]);
  const stream = ursula.stream("a/b");
  await stream.append(1);
  await assert.rejects(stream.append(2), { code: "unauthorized", maybeApplied: false });
});
