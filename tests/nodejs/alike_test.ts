/** What depends on the runtime must work alike on Deno and on Node. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect as connectHttp2, constants } from "node:http2";
import { type AddressInfo, connect, type Socket } from "node:net";
import { setTimeout } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { deadUrl } from "../ctl/front.ts";
import { certify, makeAuthority, writeCertified } from "../fixtures/certificates.ts";
import { eventually } from "../http/expect.ts";
import { exchange, request as rawRequest } from "../http/raw.ts";
import { isLong } from "../long.ts";
import { type ServerProcess, startServer } from "../server.ts";
import { ON_DENO, onNode } from "./program.ts";

/** Only the proxy knows where it is. */
const HOST = "inside.test";
const PASSWORD = "secret";
const TEXT = { "content-type": "text/plain" };

const folder = await Deno.makeTempDir({ prefix: "ursula-alike-" });
const authority = await makeAuthority();
const certified = await certify(authority, { hosts: ["127.0.0.1", HOST] });
const files = await writeCertified(`${folder}/node`, certified);
const AUTHORITY_FILE = `${folder}/authority.pem`;
const TLS = ["--tls-cert", files.certificate, "--tls-key", files.key];
await Deno.writeTextFile(AUTHORITY_FILE, authority.pem);

Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));

/** A company's proxy, which only opens tunnels to `HOST`. They end on this machine. */
async function givenProxy() {
  const sockets: Socket[] = [];
  const server = createServer().on("connect", ({ url = "", headers }, near: Socket) => {
    const [host, port] = url.split(":");
    const user = Buffer.from(headers["proxy-authorization"]?.slice(6) ?? "", "base64").toString();
    sockets.push(near.on("error", () => {}));
    if (host !== HOST || user !== `kim:${PASSWORD}`) {
      return void near.end("HTTP/1.1 403 No\r\n\r\n");
    }
    const far = connect(Number(port), "127.0.0.1", () => {
      near.write("HTTP/1.1 200 OK\r\n\r\n");
      near.pipe(far).pipe(near);
    });
    sockets.push(far.on("error", () => {}));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://kim:${PASSWORD}@127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    env: { https_proxy: url, no_proxy: "10.0.0.0/8" },
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    },
  };
}

/** A login service with HTTPS, an auth file that names its keys, and a token. */
async function givenLogin() {
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const keys = { keys: [await exportJWK(publicKey)] };
  const tls = { cert: certified.certificate, key: certified.key };
  const options = { hostname: "127.0.0.1", port: 0, ...tls, onListen() {} };
  const server = Deno.serve(options, () => Response.json(keys));
  const names = { name: "login", issuer: "login", audience: "ursula" };
  const jwks_url = `https://${HOST}:${server.addr.port}/keys`;
  const issuers = [{ ...names, scopes: ["read"], buckets: ["*"], jwks_url }];
  await Deno.writeTextFile(`${folder}/auth.json`, JSON.stringify({ issuers }));
  const token = await new SignJWT({ sub: "kim", iss: "login", aud: "ursula" })
    .setProtectedHeader({ alg: "ES256" }).setExpirationTime("10m").sign(privateKey);
  return {
    args: ["--auth-file", `${folder}/auth.json`],
    headers: { authorization: `Bearer ${token}` },
    [Symbol.asyncDispose]: () => server.shutdown(),
  };
}

async function statusOf(url: string, init?: RequestInit): Promise<number> {
  const response = await fetch(url, init);
  await response.body?.cancel();
  return response.status;
}

/** The log is written in the background, so a line can follow the response. */
async function logged(server: ServerProcess, line: RegExp): Promise<void> {
  await eventually(async () => line.test(await server.stderr()), `the log has ${line}`);
}

// Most other tests run on Deno, so only the long run repeats these there.
const RUNTIMES = { Node: await onNode(), ...isLong && { Deno: ON_DENO } };

for (const [runtime, command] of Object.entries(RUNTIMES)) {
  const start = (args: readonly string[], env = {}) =>
    startServer({ command, memory: true, args: ["--profile", "tiny", ...args], env });

  /** Returns all that `ursulactl` prints. */
  const ctl = async (args: readonly string[], env = {}) => {
    const [program = "", ...first] = command.map((part) => part.replace(/mod\.ts$/, "ctl/mod.ts"));
    const options = { args: [...first, ...args], env: { NO_COLOR: "1", ...env } };
    const { stdout, stderr } = await new Deno.Command(program, options).output();
    return Buffer.concat([stdout, stderr]).toString();
  };

  Deno.test(`on ${runtime}, keys of JWTs come through a proxy, from a private authority`, async () => {
    await using proxy = await givenProxy();
    await using login = await givenLogin();
    const { args, headers } = login;
    await using trusting = await start(args, { ...proxy.env, DENO_CERT: AUTHORITY_FILE });
    assert.equal(await statusOf(`${trusting.url}/a/b`, { headers }), 404, await trusting.stderr());
    await using server = await start(args, proxy.env);
    assert.equal(await statusOf(`${server.url}/a/b`, { headers }), 503);
    await logged(server, /unknown authority; set NODE_EXTRA_CA_CERTS/);
  });

  Deno.test(`on ${runtime}, a server without tokens refuses websites`, async () => {
    await using server = await start([]);
    const ask = async (headers: Record<string, string>) =>
      (await exchange(server.address, rawRequest("GET", "/", headers)))?.status;
    assert.equal(await ask({ origin: "http://localhost:5173" }), 200);
    assert.equal(await ask({ origin: "https://news.example" }), 403);
    assert.equal(await ask({ host: `news.example:${server.address.port}` }), 403);
  });

  Deno.test(`on ${runtime}, ursulactl uses a proxy, and says why it can't connect`, async () => {
    await using proxy = await givenProxy();
    await using server = await start([...TLS, "--public-url", `https://${HOST}`]);
    const trusting = { ...proxy.env, DENO_CERT: AUTHORITY_FILE };
    const check = (url: string, env = {}) => ctl(["check-url", url, "--open", "1s"], env);
    const at = (host: string) => server.url.replace("127.0.0.1", host);
    assert.match(await check(at(HOST), trusting), /ok +buffering\nok +time limit/);
    const refused = await check(at("other.test"), trusting);
    assert.match(refused, /tunnel/);
    assert.doesNotMatch(refused, new RegExp(PASSWORD));

    assert.match(await check(server.url), /unknown authority; set (DENO_CERT|NODE_EXTRA_CA_CERTS)/);
    assert.match(
      await check(at("localhost"), { NODE_EXTRA_CA_CERTS: AUTHORITY_FILE }),
      /name, only for .*inside\.test/,
    );
    assert.match(await check(server.url.replace("https", "http")), /TLS.* https:\/\/\n/);
    assert.match(await check(deadUrl()), /: connection refused/);
  });

  Deno.test(`on ${runtime}, a port with TLS has the same limits as one without`, async (test) => {
    await using server = await start(TLS);
    const ca = authority.pem;

    await test.step("unread responses don't stop other requests of their connection", async () => {
      const session = connectHttp2(server.url, { ca });
      const send = async (method: string, body?: Uint8Array) => {
        const stream = session.request({ ":method": method, ":path": "/v1/stream/a", ...TEXT });
        const [headers] = await once(stream.end(body).pause(), "response");
        return headers[":status"];
      };
      try {
        assert.equal(await send("PUT", new Uint8Array(400_000).fill(0x20)), 201);
        for (let count = 0; count < 60; count++) assert.equal(await send("GET"), 200);
        assert.equal(await send("POST", Uint8Array.of(0x20)), 204);
      } finally {
        session.destroy();
      }
    });

    await test.step("with HTTP/2, clients can send many headers, and cancel many reads", async () => {
      const session = connectHttp2(server.url, { ca });
      const read = async (added: [string, string][] = []) => {
        const path = "/v1/stream/a?offset=now&live=sse";
        const stream = session.request({ ":path": path, ...Object.fromEntries(added) });
        const [headers] = await once(stream, "response");
        stream.close(constants.NGHTTP2_CANCEL);
        return headers[":status"];
      };
      try {
        assert.equal(await read(Array.from({ length: 150 }, (_, at) => [`x-${at}`, "1"])), 200);
        for (let round = 0; round < 30; round++) {
          const statuses = await Promise.all(Array.from({ length: 50 }, () => read()));
          assert.deepEqual(new Set(statuses), new Set([200]));
        }
      } finally {
        session.destroy();
      }
    });

    await test.step("with HTTP/1, headers can be long, and idle connections stay", async () => {
      await using cleanUp = new AsyncDisposableStack();
      const { hostname: host, port } = server.address;
      const socket = cleanUp.adopt(connectTls({ host, port, ca }), (one) => void one.destroy());
      const ask = async () => {
        socket.write(
          `HEAD /healthz HTTP/1.1\r\nhost: ${host}\r\ncookie: ${"a".repeat(30_000)}\r\n\r\n`,
        );
        return String(await once(socket, "data"));
      };
      const head = await ask();
      assert.match(head, /^HTTP\/1.1 200/);
      // With a longer time, Node's `fetch` would retry on connections that have died meanwhile.
      const [, seconds] = /^keep-alive: timeout=(\d+)/im.exec(head) ?? [];
      assert.ok(seconds === undefined || Number(seconds) <= 5, head);
      await setTimeout(seconds === undefined ? 0 : 7_000);
      assert.ok(socket.writable, "the connection outlasts the announced time");
      assert.match(await ask(), /^HTTP\/1.1 200/);
    });
  });
}

Deno.test("on Node, pipelined appends are stored in order, wherever a read splits them", async () => {
  const args = ["--profile", "tiny"], path = "/v1/stream/piped";
  await using server = await startServer({ command: RUNTIMES.Node, memory: true, args });
  assert.equal(await statusOf(server.url + path, { method: "PUT", headers: TEXT }), 201);
  const bodies = Array.from({ length: 600 }, (_, at) => `${at},`.repeat(at % 200 === 7 ? 3e4 : 99));
  const socket = connect(server.address.port, "127.0.0.1");
  socket.write(
    bodies.map((body) =>
      `POST ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\n` +
      `Content-Length: ${body.length}\r\n\r\n${body}`
    ).join(""),
  );
  let received = "";
  socket.on("data", (bytes) => received += bytes);
  const isAnswered = () => received.match(/HTTP\/1.1 204/g)?.length === bodies.length;
  await eventually(() => Promise.resolve(isAnswered()), "all appends are acknowledged")
    .finally(() => once(socket.destroy(), "close"));
  assert.equal(await (await fetch(server.url + path)).text(), bodies.join(""));
});

Deno.test("on Node, a client that leaves is noticed behind a pipelined request", async () => {
  const args = ["--profile", "tiny"], path = "/v1/stream/piped";
  await using server = await startServer({ command: RUNTIMES.Node, memory: true, args });
  assert.equal(await statusOf(server.url + path, { method: "PUT", headers: TEXT }), 201);
  const socket = connect(server.address.port, "127.0.0.1");
  socket.write(`GET ${path}?offset=now&live=sse HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(2));
  await once(socket, "data");
  socket.end().resume();
  await eventually(() => Promise.resolve(socket.closed), "the server ends the live read")
    .finally(() => socket.destroy());
});

Deno.test("on Node, warnings only ask for what helps there", async () => {
  const [node = "", ...first] = await onNode();
  const macos = 'data:text/javascript,Object.defineProperty(process,"platform",{value:"darwin"})';
  await using server = await startServer({
    command: [node, "--import", macos, ...first],
    memory: true,
    args: ["--core-count", "2", "--raft-group-count", "2"],
    env: { OTEL_DENO: "true" },
  });
  await logged(server, /telemetry also needs OpenTelemetry's SDK/);
  await server.stop();
  assert.doesNotMatch(await server.stderr(), /unstable-net/);
});

Deno.test({
  name: "on Node, a volume without locks is named as the cause",
  ignore: Deno.build.os !== "linux",
}, async () => {
  const flock = "#!/bin/sh\necho 'flock: 3: No locks available' >&2\nexit 71\n";
  await Deno.writeTextFile(`${folder}/flock`, flock, { mode: 0o755 });
  await assert.rejects(
    startServer({ command: await onNode(), env: { PATH: `${folder}:${Deno.env.get("PATH")}` } }),
    /can't lock files \(flock: 3: No locks available\).*NFS/,
  );
});
