/** All servers run in the test, on loopback. The test decides what names resolve to. */

import assert from "node:assert/strict";
import { brotliCompressSync, deflateSync, gzipSync } from "node:zlib";
import { eventually } from "../../tests/eventually.ts";
import { type Authority, certify, makeAuthority } from "../../tests/fixtures/certificates.ts";
import { SystemClock } from "../clock.ts";
import { HttpWebhookClient, type HttpWebhookClientOptions } from "./client.ts";
import { type DestinationOptions, Destinations } from "./destinations.ts";
import { isDelivered, type WebhookRequest, type WebhookResult } from "./mod.ts";

const OK = "HTTP/1.1 200 OK\r\n";
const encoder = new TextEncoder();
const decoder = new TextDecoder();

interface Receiver {
  readonly port: number;
  /** Received text, by connection. */
  readonly received: string[];
  /** Number of connections that the client has not closed. */
  readonly open: () => number;
}

/** What to send for a request, in pieces, and what to do afterwards. */
interface Answer {
  readonly pieces?: readonly (string | Uint8Array)[];
  readonly then?: "close" | "wait";
}

/** Accepts connections during `work`. All must be closed at its end. */
async function receiving(
  response: Answer,
  work: (receiver: Receiver) => Promise<void>,
  key?: { certificate: string; key: string },
): Promise<void> {
  const address = { hostname: "127.0.0.1", port: 0 };
  const listener = key === undefined
    ? Deno.listen(address)
    : Deno.listenTls({ ...address, cert: key.certificate, key: key.key });
  const received: string[] = [];
  const underWay = new Set<Promise<void>>();
  const serve = async (connection: Deno.Conn) => {
    const at = received.push("") - 1;
    const bytes = new Uint8Array(65_536);
    let isAnswered = false;
    try {
      for (;;) {
        const count = await connection.read(bytes);
        if (count === null) break;
        received[at] += decoder.decode(bytes.subarray(0, count));
        if (isAnswered || !isWhole(received[at] ?? "")) continue;
        isAnswered = true;
        for (const piece of response.pieces ?? []) {
          await write(connection, typeof piece === "string" ? encoder.encode(piece) : piece);
          await new Promise((resolve) => setTimeout(resolve, 5));
        }
        if (response.then === "close") break;
      }
    } catch {
      // The client has reset the connection, or has no TLS.
    }
    connection.close();
  };
  const accepting = (async () => {
    for await (const connection of listener) {
      const served: Promise<void> = serve(connection).then(() => void underWay.delete(served));
      underWay.add(served);
    }
  })();
  try {
    const { port } = listener.addr as Deno.NetAddr;
    await work({ port, received, open: () => underWay.size });
    await Promise.all(underWay);
  } finally {
    listener.close();
    await accepting;
  }
  // A request that has timed out can be accepted after the end of `work`.
  await Promise.all(underWay);
}

function isWhole(request: string): boolean {
  const [head = "", body] = request.split("\r\n\r\n");
  const length = Number(/content-length: (\d+)/i.exec(head)?.[1]);
  return body !== undefined && body.length >= length;
}

async function write(connection: Deno.Conn, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) at += await connection.write(bytes.subarray(at));
}

type Options = Partial<DestinationOptions & HttpWebhookClientOptions>;

function clientOf(options: Options = {}): HttpWebhookClient {
  const clock = new SystemClock();
  const destinations = new Destinations({
    allow: [],
    isDevelopment: true,
    resolve: () => Promise.resolve(["127.0.0.1"]),
    clock,
    ...options,
  });
  return new HttpWebhookClient({ destinations, clock, env: {}, ...options });
}

const requestTo = (url: string, signal?: AbortSignal): WebhookRequest => ({
  url,
  body: encoder.encode('{"generation":7}'),
  headers: () => ({ "content-type": "application/json", "webhook-signature": "t=1" }),
  signal,
});

const send = (port: number, options?: Options, signal?: AbortSignal) =>
  clientOf(options).send(requestTo(`http://worker.example:${port}/hooks?a=1`, signal));

/** A result as text: status and body, or the failure with its reason. */
function told(result: WebhookResult): string {
  if ("failure" in result) return `${result.failure}: ${result.detail}`;
  return `${result.status} ${result.body === undefined ? "unread" : decoder.decode(result.body)}`;
}

async function authorityAndKey(hosts: string[]): Promise<
  { authority: Authority; key: { certificate: string; key: string } }
> {
  const authority = await makeAuthority();
  return { authority, key: await certify(authority, { hosts }) };
}

Deno.test("HttpWebhookClient sends one request per connection", async () => {
  await receiving(
    { pieces: [`${OK}content-length: 13\r\n\r\n{"done":true}`] },
    async (receiver) => {
      const client = clientOf();
      for (let count = 0; count < 2; count++) {
        const result = await client.send(
          requestTo(`http://worker.example:${receiver.port}/hooks?a=%20b#c`),
        );
        assert.equal(told(result), '200 {"done":true}');
        assert.ok(isDelivered(result));
      }
      assert.equal(receiver.received.length, 2);
      const [head = "", body] = receiver.received[0]?.split("\r\n\r\n") ?? [];
      assert.equal(body, '{"generation":7}');
      const [first, ...headers] = head.toLowerCase().split("\r\n");
      assert.equal(first, "post /hooks?a=%20b http/1.1");
      assert.deepEqual(headers.sort(), [
        "accept-encoding: identity",
        "connection: close",
        "content-length: 16",
        "content-type: application/json",
        `host: worker.example:${receiver.port}`,
        "user-agent: ursula",
        "webhook-signature: t=1",
      ]);
    },
  );
});

Deno.test("HttpWebhookClient checks the certificate for the host, not for the address", async () => {
  const { authority, key } = await authorityAndKey(["worker.example", "127.0.0.1"]);
  const response: Answer = { pieces: [`${OK}content-length: 2\r\n\r\nok`] };
  await receiving(response, async ({ port, received }) => {
    const client = clientOf({ authorities: authority.pem });
    const result = async (host: string, by = client) =>
      told(await by.send(requestTo(`https://${host}:${port}/`)));
    assert.equal(await result("worker.example"), "200 ok");
    assert.equal(await result("worker.example."), "200 ok");
    assert.equal(await result("127.0.0.1"), "200 ok");
    assert.match(
      await result("other.example"),
      /^untrusted: TLS with other\.example failed: .*name/,
    );
    assert.match(await result("worker.example", clientOf()), /^untrusted: .*worker\.example/);
    assert.equal(received.filter((text) => text !== "").length, 3);
  }, key);
  const named = await certify(authority, { hosts: ["worker.example"] });
  await receiving(response, async ({ port, received }) => {
    const result = clientOf({ authorities: authority.pem }).send(
      requestTo(`https://127.0.0.1:${port}/`),
    );
    assert.match(told(await result), /^untrusted: TLS with 127\.0\.0\.1 failed: /);
    assert.deepEqual(received.join(""), "");
  }, named);
});

Deno.test("HttpWebhookClient sends nothing to a server without TLS", async () => {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, () => assert.fail());
  const result = clientOf().send(requestTo(`https://worker.example:${server.addr.port}/`));
  assert.match(told(await result), /^untrusted: TLS with worker\.example failed: /);
  await server.shutdown();
});

Deno.test("HttpWebhookClient checks what the host resolves to at each connection", async () => {
  await receiving({}, async ({ port, received }) => {
    const url = `https://worker.example:${port}/`;
    // When the subscription was created, the name could have had a public address.
    let asked = 0;
    const resolve = () => Promise.resolve([(asked++, "127.0.0.1")]);
    const refused = clientOf({ isDevelopment: false, resolve }).send(requestTo(url));
    assert.match(told(await refused), /^refused: worker\.example resolves to a loopback address: /);
    assert.equal(asked, 1);
    assert.deepEqual(received, []);
  });
});

Deno.test("HttpWebhookClient doesn't follow redirects", async () => {
  const location = "location: /elsewhere\r\ncontent-length: 0\r\n\r\n";
  await receiving({ pieces: [`HTTP/1.1 307 Moved\r\n${location}`] }, async ({ port, received }) => {
    const result = await send(port);
    assert.equal(told(result), "307 ");
    assert.ok(!isDelivered(result));
    assert.equal(received.length, 1);
  });
});

Deno.test("HttpWebhookClient reads every form of response", async () => {
  const chunked = `${OK}transfer-encoding: chunked\r\n\r\n`;
  const whole = "a".repeat(65_536);
  const encoded = (name: string, body: Uint8Array) => [
    `${OK}content-encoding: ${name}\r\ncontent-length: ${body.length}\r\n\r\n`,
    body,
  ];
  const rows: [Answer, string | RegExp][] = [
    [{ pieces: [`${OK}content-length: 4\r\n\r\nda`, "ta"] }, "200 data"],
    [{ pieces: [chunked, "2\r\nda\r\n", "2\r\nta\r\n0\r\n\r\n"] }, "200 data"],
    [{ pieces: [`${OK}\r\nda`, "ta"], then: "close" }, "200 data"],
    [{ pieces: ["HTTP/1.1 204 No Content\r\n\r\n"] }, "204 "],
    [{ pieces: ["HTTP/1.1 500 Oh\r\ncontent-length: 2\r\n\r\nno"] }, "500 no"],
    [{ pieces: ["HTTP/1.1 100 Continue\r\n\r\n", `${OK}content-length: 0\r\n\r\n`] }, "200 "],
    [{ pieces: [`${OK}content-length: 65536\r\n\r\n${whole}`] }, `200 ${whole}`],
    [{ pieces: [`${OK}content-length: 65537\r\n\r\n${whole}a`] }, "200 unread"],
    [{ pieces: [chunked, ...new Array(40).fill(`1000\r\n${"a".repeat(4096)}\r\n`)] }, "200 unread"],
    [{ pieces: encoded("gzip", gzipSync("data")) }, "200 data"],
    [{ pieces: encoded("Deflate", deflateSync("data")) }, "200 data"],
    [{ pieces: encoded("br", brotliCompressSync("data")) }, "200 data"],
    [{ pieces: encoded("gzip", gzipSync(new Uint8Array(10_000_000))) }, "200 unread"],
    [{ pieces: encoded("gzip", encoder.encode("data")) }, "200 unread"],
    [{ pieces: encoded("zstd", encoder.encode("data")) }, "200 unread"],
    [{ pieces: [`${OK}content-length: 4\r\n\r\nda`], then: "close" }, /^broken: .* before the end/],
    [{ pieces: [chunked, "2\r\nda\r\n"], then: "close" }, /^broken: .* before the end/],
    [{ pieces: [chunked, "zz\r\nda\r\n"] }, /^broken: /],
    [{ then: "close" }, /^broken: /],
    [{ pieces: ["SSH-2.0-server\r\n"] }, /^broken: /],
    [{ pieces: [`${OK}x: ${"a".repeat(200_000)}\r\n\r\n`] }, /^broken: /],
    [
      { pieces: ["HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n"] },
      "broken: the response changes the protocol",
    ],
  ];
  for (const [answer, expected] of rows) {
    await receiving(answer, async ({ port }) => {
      const result = told(await send(port));
      const about = JSON.stringify(answer).slice(0, 100);
      if (typeof expected === "string") assert.ok(result === expected, `${about} ${result}`);
      else assert.match(result, expected, about);
    });
  }
});

Deno.test("HttpWebhookClient ends requests that take too long, and their connections", async () => {
  const late = "timeout: no complete response within 0.1 s";
  for (const pieces of [[], [OK], [`${OK}content-length: 9\r\n\r\na`]]) {
    await receiving({ pieces }, async ({ port }) => {
      assert.equal(told(await send(port, { requestMsMax: 100 })), late);
    });
  }
  const slow = { pieces: [OK, ...new Array(100).fill("x: y\r\n")] };
  await receiving(slow, async ({ port }) => {
    assert.equal(told(await send(port, { requestMsMax: 100 })), late);
  });
  await receiving({}, async ({ port, received }) => {
    const silent = { requestMsMax: 100, resolve: () => new Promise<never>(() => {}) };
    assert.equal(told(await send(port, silent)), late);
    assert.deepEqual(received, []);
  });
});

Deno.test("HttpWebhookClient ends aborted requests, wherever they are", async () => {
  const aborted = "aborted: the request was aborted";
  await receiving({}, async ({ port, received }) => {
    assert.equal(told(await send(port, {}, AbortSignal.abort())), aborted);
    const stop = new AbortController();
    const client = clientOf({ limits: { most: 1 } });
    const request = requestTo(`http://worker.example:${port}/`, stop.signal);
    const results = [client.send(request), client.send(request)];
    await eventually(() => received.length > 0, "a request arrives");
    stop.abort();
    assert.deepEqual((await Promise.all(results)).map(told), [aborted, aborted]);
    assert.equal(received.length, 1);
  });
  // Nothing is opened when the name server responds afterwards.
  await receiving({}, async ({ port, received }) => {
    const stop = new AbortController();
    const { promise, resolve } = Promise.withResolvers<string[]>();
    const result = send(port, { resolve: () => promise }, stop.signal);
    stop.abort();
    assert.equal(told(await result), aborted);
    resolve(["127.0.0.1"]);
    await new Promise((resolve) => setTimeout(resolve, 20));
    assert.deepEqual(received, []);
  });
});

Deno.test("HttpWebhookClient limits requests, and signs those that waited when it sends them", async () => {
  const response = { pieces: ["", "", `${OK}content-length: 0\r\n\r\n`] };
  await receiving(response, async ({ port }) => {
    const client = clientOf({ limits: { most: 8 } });
    let [most, signed, ended] = [0, 0, 0];
    const sendOne = async () => {
      const headers = () => {
        most = Math.max(most, ++signed - ended);
        return {};
      };
      const request = { ...requestTo(`http://worker.example:${port}/`), headers };
      const result = await client.send(request);
      ended++;
      return told(result);
    };
    const results = Array.from({ length: 12 }, sendOne);
    assert.deepEqual(new Set(await Promise.all(results)), new Set(["200 "]));
    assert.equal(signed, 12);
    assert.equal(most, 2, "a quarter, because all go to one host");
  });
});
