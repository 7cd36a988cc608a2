import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { CallError, NodeClient } from "../../ctl/client.ts";
import type { Handler } from "../../http/handler.ts";
import { respond, respondError } from "../../http/reply.ts";
import { SimClock } from "./clock.ts";
import { SimProcess, simulateGlobals } from "./globals.ts";
import { CLIENT_PORT } from "./host.ts";
import { SimHttp } from "./http.ts";
import { SimRandom } from "./random.ts";

const URL = `http://node-1:${CLIENT_PORT}`;
const bytesOf = (text: string) => new TextEncoder().encode(text);
const hang = () => new Promise<never>(() => {});

function given(handle: Handler) {
  const clock = new SimClock();
  const random = new SimRandom(1);
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  const machine = { isUp: true, awake: Promise.resolve(), handled: 0 };
  const counted: Handler = (request, arrival) => {
    machine.handled++;
    return handle(request, arrival);
  };
  const server = { handle: counted, closed, awake: () => machine.awake };
  const host = { hostname: "node-1", serverAt: () => machine.isUp ? server : undefined };
  const hostOf = (name: string) => name === host.hostname ? host : undefined;
  const http = new SimHttp({ clock, random, hostOf });
  const globals = simulateGlobals({ clock, random, fetch: http.fetch });
  const kill = () => {
    machine.isUp = false;
    resolve();
  };
  return { clock, http, machine, kill, [Symbol.dispose]: () => globals[Symbol.dispose]() };
}

/** A server whose response sends one part and stays open. */
function givenEvents() {
  const seen: string[] = [];
  const net = given(({ signal }) => {
    signal.addEventListener("abort", () => seen.push("aborted"));
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => controller.enqueue(bytesOf("first")),
      cancel: () => void seen.push("cancelled"),
    });
    return Promise.resolve(respond(200, {}, body));
  });
  return { ...net, seen };
}

/** Whether ursulactl and the client think that their request may have been applied. */
async function mayBeApplied(clock: SimClock, url = URL): Promise<unknown[]> {
  const node = new NodeClient(1, { id: 1, httpUrl: url, adminUrl: url, host: "" }, undefined);
  const bucket = new Ursula(url, { retryMs: 0 }).bucket("demo");
  return await clock.until(Promise.all([
    node.beginBackup().catch((error) => error instanceof CallError && error.mayBeDone),
    bucket.delete().catch((error) => error.maybeApplied),
  ]));
}

Deno.test("SimHttp shows a request as a server sees it, and tells observers", async () => {
  const seen: unknown[] = [];
  using net = given(async (request, arrival) => {
    const { headers } = request;
    seen.push(headers.get("host"), headers.get("content-length"), arrival?.remoteAddr?.hostname);
    seen.push(await request.bytes());
    return respondError("overloaded");
  });
  net.http.observers.add(({ sender, method, url }) => ({ status, code }) => {
    seen.push(`${sender} ${method} ${url.pathname} ${status} ${code}`);
  });
  const send = () => fetch(`${URL}/a`, { method: "POST", body: "ä" });
  const response = await net.clock.until(new SimProcess("kim").run(send));
  const text = await net.clock.until(response.text());
  assert.equal(response.headers.get("content-length"), `${text.length}`);
  const observed = "kim POST /a 503 overloaded";
  assert.deepEqual(seen, ["node-1:4437", "2", "10.1.0.1", bytesOf("ä"), observed]);
});

Deno.test("SimHttp streams bodies in both directions, in order", async () => {
  using net = given(({ body }) => Promise.resolve(respond(200, {}, body)));
  const parts = Array.from({ length: 40 }, (_, at) => `${at} `.repeat(at * 500));
  const body = ReadableStream.from(parts.map(bytesOf));
  const echo = fetch(URL, { method: "POST", body }).then((response) => response.text());
  assert.equal(await net.clock.until(echo), parts.join(""));
});

Deno.test("SimHttp stops taking a body that nobody reads", async () => {
  let parts = 0;
  using net = given(() => {
    const pull = (to: ReadableStreamDefaultController) => {
      parts++;
      to.enqueue(new Uint8Array(100_000));
    };
    return Promise.resolve(respond(200, {}, new ReadableStream({ pull })));
  });
  await net.clock.until(fetch(URL));
  await net.clock.run(1_000);
  assert.ok(parts < 10);
});

Deno.test("SimHttp fails as not sent without a process, a route or a name", async () => {
  using net = given(hang);
  assert.deepEqual(await mayBeApplied(net.clock, "http://other:4437"), [false, false]);
  net.http.unreachable.add("node-1");
  assert.deepEqual(await mayBeApplied(net.clock), [false, false]);
  net.http.unreachable.clear();
  net.kill();
  assert.deepEqual(await mayBeApplied(net.clock), [false, false]);
  assert.equal(net.machine.handled, 0);
});

Deno.test("SimHttp fails as lost if the process dies during a request", async () => {
  using net = given(hang);
  net.clock.setTimer(100, net.kill);
  assert.deepEqual(await mayBeApplied(net.clock), [true, true]);
  assert.ok(net.clock.monotonicMs() < 200);
});

Deno.test("SimHttp loses requests and responses, with and without an error", async () => {
  for (const fault of ["lostRequest", "lostResponse"] as const) {
    for (const silent of [0, 1]) {
      using net = given(() => Promise.resolve(respond(204, {})));
      Object.assign(net.http.faults, { [fault]: 1, silent });
      assert.deepEqual(await mayBeApplied(net.clock), [true, true]);
      assert.equal(net.machine.handled > 0, fault === "lostResponse");
      assert.equal(net.clock.monotonicMs() >= 5_000, silent === 1);
    }
  }
});

Deno.test("SimHttp breaks a body off if the process dies", async () => {
  using net = givenEvents();
  const reader = (await net.clock.until(fetch(URL))).body?.getReader();
  assert.ok(reader);
  assert.deepEqual((await net.clock.until(reader.read())).value, bytesOf("first"));
  net.kill();
  await assert.rejects(net.clock.until(reader.read()), TypeError);
});

Deno.test("SimHttp tells the handler if its sender aborts, cancels or is killed", async () => {
  for (const how of ["abort", "cancel", "kill"]) {
    using net = givenEvents();
    const [control, process] = [new AbortController(), new SimProcess("kim")];
    const { signal } = control;
    const response = await net.clock.until(process.run(() => fetch(URL, { signal })));
    if (how === "kill") process.kill();
    else if (how === "cancel") await response.body?.cancel();
    else {
      control.abort();
      await assert.rejects(response.text(), { name: "AbortError" });
    }
    await net.clock.run(10);
    assert.deepEqual(net.seen, ["aborted", "cancelled"], how);
  }
});

Deno.test("SimHttp has a paused machine handle a request late, even if its sender gave up", async () => {
  using net = givenEvents();
  const { promise, resolve: resume } = Promise.withResolvers<void>();
  net.machine.awake = promise;
  const late = fetch(URL, { signal: AbortSignal.timeout(5_000) });
  await assert.rejects(net.clock.until(late), { name: "TimeoutError" });
  assert.equal(net.machine.handled, 0);
  resume();
  await net.clock.run(10);
  assert.deepEqual(net.seen.sort(), ["aborted", "cancelled"]);
});
