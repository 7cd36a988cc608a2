/** What `Outgoing` and the lobby rely on in Deno's server. @module */

import assert from "node:assert/strict";
import { SystemClock } from "../../io/clock.ts";
import { eventually } from "../../tests/eventually.ts";
import { exchange, RawConnection, request } from "../../tests/http/raw.ts";
import { respond } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import { type Aside, setAside } from "./aside.ts";
import { Outgoing } from "./outgoing.ts";
import { listen } from "./serve.ts";
import { StalledClients } from "./stalled_clients.ts";

/** More than the kernel's buffers take. */
const BYTES = 32 << 20;

/** A server whose responses have one piece. @param prepare delays a response */
async function given(prepare: (signal: AbortSignal) => Promise<unknown> = () => Promise.resolve()) {
  const clock = new SystemClock(), stalled = new StalledClients(clock);
  const outgoing = new Outgoing(clock, BYTES, stalled);
  const counts = { requests: 0, responses: 0 };
  const listener = await listen(async (asked, arrival) => {
    counts.requests++;
    await prepare(asked.signal);
    const body = outgoing.stream(BYTES, () => ({ piece: new Uint8Array(BYTES), isLast: true }));
    stalled.note(body, asked, arrival);
    counts.responses++;
    return respond(200, { "content-length": `${BYTES}` }, body);
  }, { hostname: "127.0.0.1", port: 0, shared: false, log: () => {} });
  return {
    outgoing,
    counts,
    address: { hostname: "127.0.0.1", port: listener.port },
    isFree: () => eventually(() => outgoing.bytes === 0, "nothing counts"),
    async [Symbol.asyncDispose](): Promise<void> {
      await listener.stop();
      clock.close();
    },
  };
}

Deno.test("a body that Deno can't send counts until its client leaves", async () => {
  await using server = await given();
  {
    using connection = await RawConnection.open(server.address);
    await connection.write(request("GET", "/"));
    await connection.head();
    // Another response passes through the server, which by then has taken the first one.
    await (await fetch(`http://127.0.0.1:${server.address.port}`)).bytes();
    await eventually(() => server.outgoing.bytes <= BYTES, "the other body is free");
    assert.equal(server.outgoing.bytes, BYTES);
  }
  await server.isFree();
});

Deno.test("a fast reader's body stops counting while its connection stays open", async () => {
  await using server = await given();
  for (let n = 0; n < 3; n++) {
    const response = await fetch(`http://127.0.0.1:${server.address.port}`);
    assert.equal((await response.bytes()).length, BYTES);
    await server.isFree();
  }
});

Deno.test("a body doesn't stay counted if its client has left before the response", async () => {
  await using server = await given((signal) =>
    new Promise((resolve) => signal.addEventListener("abort", resolve))
  );
  {
    using connection = await RawConnection.open(server.address);
    await connection.write(request("GET", "/"));
    await eventually(() => server.counts.requests === 1, "the request arrives");
  }
  await eventually(() => server.counts.responses === 1, "the response is made");
  await server.isFree();
});

Deno.test("a response without a body has its status and headers", async () => {
  const listener = await listen(
    ({ url }) => Promise.resolve(respond(Number(url.slice(-3)), { one: "1", two: "2" })),
    { hostname: "127.0.0.1", port: 0, shared: false, log: () => {} },
  );
  try {
    for (const status of [200, 202, 204, 304]) {
      const answer = await exchange(listener, request("POST", `/${status}`));
      const seen = [answer?.status, answer?.headers.get("one"), answer?.headers.get("two")];
      assert.deepEqual(seen, [status, "1", "2"]);
    }
  } finally {
    await listener.stop();
  }
});

Deno.test("headers are found in lower case, with their repeats, whatever their names", async () => {
  const names = ["x-twice", "constructor", "__proto__", "tostring"];
  let found: unknown;
  const listener = await listen(({ headers }) => {
    found = names.map((name) => headers.get(name));
    return Promise.resolve(respond(204, {}));
  }, { hostname: "127.0.0.1", port: 0, shared: false, log: () => {} });
  try {
    using connection = await RawConnection.open({ hostname: "127.0.0.1", port: listener.port });
    const lines = ["Host: a", "X-Twice: 1", "Constructor: c", "x-TWICE: 2", "__proto__: p"];
    await connection.write(`GET / HTTP/1.1\r\n${lines.join("\r\n")}\r\n\r\n`);
    await connection.head();
  } finally {
    await listener.stop();
  }
  assert.deepEqual(found, ["1, 2", "c", "p", null]);
});

Deno.test("while a request is set aside, another one keeps its headers beyond its response", async () => {
  const { promise: whenAside, resolve: onAside } = Promise.withResolvers<Aside>();
  let other: HttpRequest | undefined;
  const listener = await listen((asked, arrival) =>
    new Promise((resolve) => {
      assert.ok(arrival);
      if (asked.method === "PUT") return onAside(setAside({ request: asked, arrival, resolve }));
      other = asked;
      resolve(respond(204, {}));
    }), { hostname: "127.0.0.1", port: 0, shared: false, log: () => {} });
  const send = (method: string) =>
    fetch(`http://127.0.0.1:${listener.port}`, { method, headers: { "stream-seq": method } });
  try {
    const waiting = send("PUT"), aside = await whenAside;
    assert.equal((await send("POST")).status, 204);
    const { request: { headers }, resolve } = aside.resume();
    const found = [headers.get("stream-seq"), headers.has("stream-seq"), headers.has("if-match")];
    resolve(respond(204, {}));
    assert.equal((await waiting).status, 204);
    assert.deepEqual(found, ["PUT", true, false]);
    assert.equal(other?.headers.get("stream-seq"), "POST");
  } finally {
    await listener.stop();
  }
});
