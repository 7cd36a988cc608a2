import assert from "node:assert/strict";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { failure, found } from "../../tests/client/answers.ts";
import { Ursula, UrsulaError } from "../mod.ts";

const NAME = "chats/1";
const MISSING = {
  stream: `${NAME}//people`,
  error: { status: 404, code: "stream_not_found", message: "" },
};

/** A server that only knows signals. */
class Hub {
  readonly #responses = new Set<ReadableStreamDefaultController<Uint8Array>>();
  readonly sent: string[] = [];
  exists = true;
  failure: UrsulaError | undefined;

  /** A client of its own, such as a page. */
  signals<T>(channel = "people") {
    const fetch: typeof globalThis.fetch = (url, init = {}) =>
      this.#respond(new URL(`${url}`).pathname, init);
    return new Ursula("http://one", { fetch }).stream(NAME).signals<T>(channel);
  }

  tell(event: object): void {
    const bytes = new TextEncoder().encode(`event:data\ndata:${JSON.stringify(event)}\n\n`);
    for (const response of this.#responses) response.enqueue(bytes);
  }

  #respond(path: string, { body, signal }: RequestInit): Promise<Response> {
    if (this.failure?.status) {
      return Promise.resolve(failure(this.failure.status, this.failure.code));
    }
    if (this.failure) return Promise.reject(new TypeError("refused"));
    if (path.startsWith("/v1/stream/")) {
      return Promise.resolve(this.exists ? found() : failure(404, "stream_not_found"));
    }
    if (path.startsWith("/chats/1/signals/")) {
      this.sent.push(`${body}`);
      const stream = `${NAME}//${decodeURIComponent(path.slice("/chats/1/signals/".length))}`;
      this.tell(
        body instanceof Uint8Array
          ? { stream, encoding: "base64", data: btoa(String.fromCharCode(...body)) }
          : { stream, encoding: "json", data: [body] },
      );
      return Promise.resolve(new Response(null, { status: 204 }));
    }
    let response: ReadableStreamDefaultController<Uint8Array>;
    const events = new ReadableStream<Uint8Array>({
      start: (control) => {
        this.#responses.add(response = control);
        this.tell(this.exists ? { upToDate: true } : MISSING);
      },
      cancel: () => void this.#responses.delete(response),
    });
    signal?.addEventListener("abort", () => {
      if (this.#responses.delete(response)) response.error(signal.reason);
    });
    return Promise.resolve(new Response(events));
  }
}

/** Lets time pass. */
function pass(time: VirtualTime, ms: number): Promise<void> {
  return time.until(new Promise((resolve) => void setTimeout(resolve, ms)));
}

/** Collects what a generator yields until it is stopped. */
function collect<T>(values: AsyncGenerator<T>) {
  const got: T[] = [];
  const ended = (async () => {
    for await (const value of values) got.push(value);
  })();
  ended.catch(() => {});
  return { got, ended };
}

Deno.test("signals are values, texts of other programs, or bytes", async () => {
  using time = new VirtualTime();
  const hub = new Hub();
  const stop = new AbortController();
  const { got, ended } = collect(hub.signals("a/b").open({ signal: stop.signal }));
  await pass(time, 100);
  const { send } = hub.signals<unknown>("a/b");
  const values = [{ name: "Kim" }, "text", 1, null, [[1]], new Uint8Array([0, 255])];
  for (const value of values) await send(value);
  hub.tell({ stream: "chats/1//a/b", encoding: "json", data: ["not JSON"] });
  hub.tell({ stream: "chats/1//c", encoding: "json", data: ["1"] });
  await pass(time, 100);
  assert.deepEqual(got, [...values, "not JSON"]);
  stop.abort();
  await assert.rejects(ended, { name: "AbortError" });
});

Deno.test("a signal is lost if the server can't answer, and other errors are thrown", async () => {
  using time = new VirtualTime();
  const hub = new Hub();
  const { send } = hub.signals();
  for (const status of [0, 503]) {
    hub.failure = new UrsulaError(status ? "no_leader" : "unreachable", "", { status });
    await time.until(send(1));
  }
  for (const [status, code] of [[429, "signal_limit"], [403, "forbidden"]] as const) {
    hub.failure = new UrsulaError(code, "", { status });
    await assert.rejects(time.until(send(1)), { code });
  }
  hub.failure = undefined;
  await assert.rejects(send(new Map()), TypeError);
});

Deno.test("listening fails if the stream is deleted", async () => {
  using time = new VirtualTime();
  const hub = new Hub();
  const { ended } = collect(hub.signals().open());
  await pass(time, 100);
  hub.exists = false;
  hub.tell(MISSING);
  await pass(time, 100);
  await assert.rejects(ended, { code: "stream_not_found" });
});

Deno.test("presence() shows who comes, changes, leaves and sleeps", async () => {
  using time = new VirtualTime();
  const hub = new Hub();
  const join = (name: string) => {
    const me = { name, isTyping: false };
    const stop = new AbortController();
    const { got, ended } = collect(hub.signals().presence(me, { signal: stop.signal }));
    return { me, stop, ended, now: () => got.at(-1)?.map(({ name }) => name).sort() };
  };
  const [kim, ada] = [join("Kim"), join("Ada")];
  await pass(time, 1_000);
  assert.deepEqual([kim.now(), ada.now()], [["Ada"], ["Kim"]]);
  const bob = join("Bob");
  await pass(time, 1_000);
  assert.deepEqual([kim.now(), bob.now()], [["Ada", "Bob"], ["Ada", "Kim"]]);
  ada.me.name = "Ada L.";
  await pass(time, 500);
  assert.deepEqual(kim.now(), ["Ada L.", "Bob"]);
  for (const data of ["null", "1", "no JSON"]) {
    hub.tell({ stream: "chats/1//people", encoding: "json", data: [data] });
  }
  const before = hub.sent.length;
  await pass(time, 20_000);
  assert.deepEqual(kim.now(), ["Ada L.", "Bob"]);
  assert.ok(hub.sent.length - before < 16, "one heartbeat of each in 5 seconds");
  bob.stop.abort();
  await pass(time, 500);
  assert.deepEqual(kim.now(), ["Ada L."]);
  hub.tell({
    stream: "chats/1//people",
    encoding: "json",
    data: ['{"id":"x","state":{"name":"Zoe"}}'],
  });
  await pass(time, 500);
  assert.deepEqual(kim.now(), ["Ada L.", "Zoe"]);
  await pass(time, 13_000);
  assert.deepEqual(kim.now(), ["Ada L."]);
  for (const { stop } of [kim, ada]) stop.abort();
  for (const { ended } of [kim, ada, bob]) await assert.rejects(ended, { name: "AbortError" });
  await pass(time, 100);
  assert.equal(time.pending, 0);
});

Deno.test("signals arrive again within seconds after an outage", async () => {
  using time = new VirtualTime();
  const hub = new Hub();
  const stop = new AbortController();
  hub.failure = new UrsulaError("unreachable", "");
  const { got, ended } = collect(hub.signals().open({ signal: stop.signal }));
  await pass(time, 10_000);
  hub.failure = undefined;
  await pass(time, 7_000);
  await hub.signals().send("back");
  await pass(time, 100);
  stop.abort();
  await assert.rejects(ended, { name: "AbortError" });
  assert.deepEqual(got, ["back"]);
});

Deno.test("a signal can contain NaN, as null", async () => {
  const hub = new Hub();
  await hub.signals().send({ x: NaN, y: Infinity });
  assert.deepEqual(hub.sent, ['{"x":null,"y":null}']);
});
