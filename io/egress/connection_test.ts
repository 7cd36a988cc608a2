/**
 * Proxies and several addresses. The address that a proxy gets is `0.0.0.0`: proxies are never asked
 * for loopback, and a direct connection to it would still end on this machine.
 */

import assert from "node:assert/strict";
import { certify, makeAuthority } from "../../tests/fixtures/certificates.ts";
import { needing } from "../../tests/platform.ts";
import { SystemClock } from "../clock.ts";
import { HttpWebhookClient, type HttpWebhookClientOptions } from "./client.ts";
import { Sockets } from "./connection.ts";
import { Destinations } from "./destinations.ts";
import type { WebhookResult } from "./mod.ts";
import { openResponse } from "./open_response.ts";

const LOCAL = { hostname: "127.0.0.1", port: 0 };
const encoder = new TextEncoder();
const decoder = new TextDecoder();

const authority = await makeAuthority();
const key = await certify(authority, { hosts: ["worker.example", "127.0.0.1"] });
const cert = { cert: key.certificate, key: key.key };

async function send(
  url: string,
  addresses: readonly string[],
  options: Partial<HttpWebhookClientOptions> = {},
): Promise<WebhookResult> {
  const clock = options.clock ?? new SystemClock();
  const destinations = new Destinations({
    allow: ["0.0.0.0"],
    isDevelopment: true,
    resolve: () => Promise.resolve(addresses),
    clock,
  });
  const client = new HttpWebhookClient({
    destinations,
    clock,
    env: {},
    authorities: authority.pem,
    ...options,
  });
  return await client.send({ url, body: encoder.encode("body"), headers: () => ({}) });
}

const told = (result: WebhookResult) =>
  "failure" in result
    ? `${result.failure}: ${result.detail}`
    : `${result.status} ${decoder.decode(result.body)}`;

/** A server that responds with what it has received. */
async function serving(work: (port: number) => Promise<void>): Promise<void> {
  const response = async (request: Request) =>
    new Response(`${request.headers.get("host")} ${await request.text()}`);
  const server = Deno.serve({ ...LOCAL, ...cert, onListen() {} }, response);
  try {
    await work(server.addr.port);
  } finally {
    await server.shutdown();
  }
}

interface Proxy {
  readonly port: number;
  /** The heads of the requests. */
  readonly asked: string[];
}

/** A proxy that always connects to the same port of this machine. */
async function proxying(
  options: { readonly to: number; readonly status?: string; readonly isSecure?: boolean },
  work: (proxy: Proxy) => Promise<void>,
): Promise<void> {
  const listener = options.isSecure ? Deno.listenTls({ ...LOCAL, ...cert }) : Deno.listen(LOCAL);
  const asked: string[] = [];
  const serve = async (from: Deno.Conn) => {
    const bytes = new Uint8Array(4096);
    const count = await from.read(bytes) ?? 0;
    asked.push(decoder.decode(bytes.subarray(0, count)));
    await from.write(encoder.encode(`HTTP/1.1 ${options.status ?? "200 OK"}\r\n\r\n`));
    if (options.status !== undefined) return from.close();
    const to = await Deno.connect({ ...LOCAL, port: options.to });
    const carry = (one: Deno.Conn, other: Deno.Conn) =>
      one.readable.pipeTo(other.writable).catch(() => {});
    await Promise.all([carry(from, to), carry(to, from)]);
  };
  const all: Promise<void>[] = [];
  const accepting = (async () => {
    for await (const connection of listener) all.push(serve(connection));
  })();
  try {
    await work({ port: (listener.addr as Deno.NetAddr).port, asked });
  } finally {
    listener.close();
    await accepting;
    await Promise.all(all);
  }
}

Deno.test("webhooks ask a proxy for the checked address, and use TLS with the host", async () => {
  await serving(async (to) => {
    for (const isSecure of [false, true]) {
      await proxying({ to, isSecure }, async ({ port, asked }) => {
        const proxy = `${isSecure ? "https" : "http"}://me:p%40ss%@127.0.0.1:${port}`;
        const env = { HTTPS_PROXY: proxy };
        const result = await send(`https://worker.example:${to}/`, ["0.0.0.0"], { env });
        assert.equal(told(result), `200 worker.example:${to} body`);
        const head = asked.join("").toLowerCase();
        assert.ok(head.startsWith(`connect 0.0.0.0:${to} http/1.1\r\n`), head);
        assert.ok(
          head.includes(`authorization: basic ${btoa("me:p@ss%").toLowerCase()}\r\n`),
          head,
        );
      });
    }
  });
});

Deno.test("with byName, a proxy is asked for the name, unless its address is or may be private", async () => {
  await serving(async (to) => {
    await proxying({ to }, async ({ port, asked }) => {
      const clock = new SystemClock();
      const statusOf = async (allow: string[], addresses: string[]) => {
        const resolve = () => Promise.resolve(addresses), sockets = new Sockets();
        const options = {
          destinations: new Destinations({ allow, isDevelopment: false, resolve, clock }),
          env: { HTTPS_PROXY: `127.0.0.1:${port}` },
          authorities: authority.pem,
          byName: true,
          clock,
        };
        const url = new URL(`https://worker.example:${to}/`);
        const request = { method: "GET", headers: () => ({}), body: new Uint8Array() };
        return (await openResponse(url, request, sockets, options).finally(() => sockets.end()))
          .statusCode;
      };
      await assert.rejects(statusOf([], ["0.0.0.0"]), /resolves to an unspecified address/);
      await assert.rejects(statusOf([], []), /no address found .* --webhook-allow/);
      assert.deepEqual(asked.length, 0);
      assert.equal(await statusOf(["0.0.0.0"], ["0.0.0.0"]), 200);
      assert.equal(await statusOf(["worker.example"], []), 200);
      const targets = asked.map((head) => head.split(" ")[1]);
      assert.deepEqual(targets, [`worker.example:${to}`, `worker.example:${to}`]);
    });
  });
});

Deno.test("webhooks ask a proxy for a name that the operator has allowed, and then for its address", async () => {
  const clock = new SystemClock();
  const clientFor = (port: number, allow: string[], addresses: string[]) => {
    const resolve = () => Promise.resolve(addresses);
    const destinations = new Destinations({ allow, isDevelopment: false, resolve, clock });
    const env = { HTTPS_PROXY: `127.0.0.1:${port}` };
    return new HttpWebhookClient({ destinations, clock, env, authorities: authority.pem });
  };
  const targetsOf = ({ asked }: Proxy) => asked.map((head) => head.split(/[ :]/)[1]);
  await serving(async (to) => {
    const url = `https://worker.example:${to}/`;
    const request = { url, body: new Uint8Array(), headers: () => ({}) };
    await proxying({ to }, async (proxy) => {
      for (const addresses of [["0.0.0.0"], [], ["127.0.0.1"]]) {
        const client = clientFor(proxy.port, ["worker.example"], addresses);
        assert.equal(await client.check(url), undefined);
        assert.match(told(await client.send(request)), /^200/);
      }
      assert.match(
        (await clientFor(proxy.port, [], []).check(url))?.detail ?? "",
        /--webhook-allow/,
      );
      assert.deepEqual(targetsOf(proxy), ["worker.example", "worker.example"]);
    });
    await proxying({ to, status: "503 Unknown Host" }, async (proxy) => {
      await clientFor(proxy.port, ["worker.example"], ["0.0.0.0"]).send(request);
      assert.deepEqual(targetsOf(proxy), ["worker.example", "0.0.0.0"]);
    });
  });
});

Deno.test("webhooks use no proxy for this machine and the exceptions in NO_PROXY", async () => {
  await serving(async (to) => {
    await proxying({ to }, async ({ port, asked }) => {
      const HTTPS_PROXY = `127.0.0.1:${port}`;
      const url = `https://worker.example:${to}/`;
      const expected = `200 worker.example:${to} body`;
      assert.equal(told(await send(url, ["127.0.0.1"], { env: { HTTPS_PROXY } })), expected);
      for (const NO_PROXY of ["worker.example", "0.0.0.0/8"]) {
        const env = { HTTPS_PROXY, NO_PROXY };
        assert.equal(told(await send(url, ["0.0.0.0"], { env })), expected);
      }
      assert.deepEqual(asked, []);
    });
  });
});

Deno.test("webhooks fail if the proxy refuses", async () => {
  await proxying({ to: 0, status: "403 Forbidden" }, async ({ port, asked }) => {
    const url = `https://worker.example:${port}/`;
    const result = async (scheme: string) =>
      told(await send(url, ["0.0.0.0"], { env: { HTTPS_PROXY: `${scheme}://127.0.0.1:${port}` } }));
    assert.match(
      await result("http"),
      /^unreachable: the proxy responds with 403; .*--webhook-allow$/,
    );
    assert.match(await result("socks5"), /^unreachable: the proxy's URL must begin with http/);
    assert.equal(asked.length, 1);
  });
});

Deno.test(
  needing(
    "several loopback addresses",
    "webhooks try the next address if one accepts no connection",
  ),
  async () => {
    await serving(async (to) => {
      // No other process uses the port at this moment.
      Deno.listen({ hostname: "127.0.0.2", port: to }).close();
      const url = `https://worker.example:${to}/`;
      const expected = `200 worker.example:${to} body`;
      assert.equal(told(await send(url, ["127.0.0.2", "127.0.0.1"])), expected);
      assert.match(
        told(await send(url, ["127.0.0.2"])),
        /^unreachable: cannot connect: ECONNREFUSED/,
      );
    });
  },
);
