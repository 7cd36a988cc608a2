/** Run by `requests_test.ts` on Node, because these checks depend on its HTTP parser. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import type { Handler } from "../../http/handler.ts";
import { respond } from "../../http/reply.ts";
import type { HttpRequest } from "../../http/request.ts";
import { serveOnNodejs } from "../../http/transport/nodejs_server.ts";
import { eventually } from "../eventually.ts";

const { gc } = globalThis as unknown as { gc(): void }; // from --expose-gc
const LIMIT = { timeout: 20_000 };
const HEAD = "POST / HTTP/1.1\r\nhost: a\r\n";
const POST = `${HEAD}content-length: 4\r\n\r\nbody`;
const CHUNKED = `${HEAD}transfer-encoding: chunked\r\n\r\n2\r\nbo\r\n2\r\ndy\r\n0\r\n\r\n`;

async function withConnection(handle: Handler, use: (socket: Socket) => Promise<void>) {
  const address = { hostname: "127.0.0.1", port: 0, reusePort: false, sockets: 1 };
  const server = await serveOnNodejs(handle, { ...address, tls: undefined, isFull: () => false });
  const socket = connect(server.port, server.hostname).setEncoding("utf8");
  try {
    await use(socket);
  } finally {
    socket.destroy();
    await server.shutdown();
  }
}

async function ask(socket: Socket, request: string): Promise<string> {
  socket.write(request);
  return (await once(socket, "data"))[0];
}

test("an idle connection doesn't keep its last request", LIMIT, () => {
  let last: WeakRef<HttpRequest> | undefined;
  return withConnection(async (request) => {
    last = new WeakRef(request);
    return respond(200, {}, await request.bytes());
  }, async (socket) => {
    assert.match(await ask(socket, POST), /body$/);
    await eventually(
      () => {
        gc();
        return last?.deref() === undefined;
      },
      "the request is collected",
      1_000,
    );
  });
});

test(
  "a request that has waited has its whole body",
  LIMIT,
  () =>
    withConnection(async (request) => {
      await setTimeout(50);
      return respond(200, {}, await request.bytes());
    }, async (socket) => {
      for (const request of [POST, CHUNKED, POST]) {
        assert.match(await ask(socket, request), /\nbody$/);
      }
    }),
);

test("reading a body fails at once if the client has left", LIMIT, async () => {
  for (const isStreamed of [false, true]) {
    const arrived = Promise.withResolvers<HttpRequest>();
    await withConnection((request) => {
      arrived.resolve(request);
      return new Promise(() => {});
    }, async (socket) => {
      socket.write(POST);
      const request = await arrived.promise, left = once(request.signal, "abort");
      socket.destroy();
      await left;
      await setTimeout(10);
      const read = isStreamed ? new Response(request.body).bytes() : request.bytes();
      await assert.rejects(
        Promise.race([read, setTimeout(2_000, null, { ref: false })]),
        /disconnected/,
      );
    });
  }
});

test(
  "a connection stays usable after rejections of unread bodies",
  LIMIT,
  () =>
    withConnection(
      ({ body }) => Promise.resolve(respond(503, {}, body && "no")),
      async (socket) => {
        for (const request of [POST, CHUNKED, POST]) {
          assert.match(await ask(socket, request), /\nno$/);
        }
        assert.match(await ask(socket, POST.slice(0, -2)), /\nno$/);
        assert.match(await ask(socket, `dy${POST}`), /\nno$/);
      },
    ),
);

test("a request behind a response that closes the connection is ignored", LIMIT, async () => {
  let handled = 0;
  await withConnection(() => {
    handled++;
    return Promise.resolve(respond(413, { connection: "close" }, "no"));
  }, async (socket) => {
    assert.match(await ask(socket, POST + POST), /\nno$/);
    await once(socket, "close");
  });
  assert.equal(handled, 1);
});

test("headers ignore case, are joined if repeated, and can have any name", LIMIT, async () => {
  let seen: HttpRequest | undefined;
  await withConnection((request) => {
    seen = request;
    return Promise.resolve(respond(204, {}));
  }, async (socket) => {
    const lines = [
      ...["Producer-Seq:", "PRODUCER-SEQ: 1", "Content-Type: a/b", "content-type: c/d"],
      ...["Cookie: a=1", "cookie: b=2", "Set-Cookie: c", "Set-Cookie: d", "Empty:"],
      ...["Constructor: 1", "constructor: 2", "__proto__: 3"],
    ];
    await ask(socket, `${HEAD}${lines.join("\r\n")}\r\n\r\n`);
  });
  assert.ok(seen);
  const { headers } = seen;
  assert.deepEqual(Array.from(headers.keys(), (name) => [name, headers.get(name)]), [
    ["host", "a"],
    ["producer-seq", ", 1"],
    ["content-type", "a/b, c/d"],
    ["cookie", "a=1; b=2"],
    ["set-cookie", "c, d"],
    ["empty", ""],
    ["constructor", "1, 2"],
    ["__proto__", "3"],
  ]);
  assert.equal(headers.has("empty"), true);
  assert.deepEqual([headers.has("valueOf"), headers.get("valueOf")], [false, null]);
});
