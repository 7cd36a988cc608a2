/** HTTPS with real connections, and certificates that are reloaded under load. */

import assert from "node:assert/strict";
import { certify, makeAuthority, writeCertified } from "../../fixtures/certificates.ts";
import { givenUpstream } from "../../fixtures/upstream.ts";
import { variants } from "../../long.ts";
import { needing } from "../../platform.ts";
import { runProgram, type ServerProcess, SMALL, startServer } from "../../server.ts";
import { eventually, pause } from "../expect.ts";
import { type Served, start } from "../client.ts";
import { NodeWithin } from "../node.ts";

const TYPE = { "content-type": "text/plain" };
/** Includes the body, and live reads stay open during the whole renewal. */
const ANSWER_MS_MAX = 60_000;

/** A client that trusts one authority, with its own connections. */
class TlsClient implements Disposable {
  readonly server: Served;
  readonly #client: Deno.HttpClient;

  constructor(authority: string, server: Served, options: object = {}) {
    this.server = server;
    this.#client = Deno.createHttpClient({ caCerts: [authority], ...options });
  }

  async ask(method: string, path: string, body?: BodyInit, headers = {}): Promise<Response> {
    return await fetch(this.server.url + path, {
      client: this.#client,
      method,
      body,
      headers: { ...TYPE, ...headers },
      signal: AbortSignal.timeout(ANSWER_MS_MAX),
    });
  }

  /** Returns the status of a response without using its body. */
  async status(method: string, path: string, body?: string): Promise<number> {
    const answer = await this.ask(method, path, body);
    await answer.body?.cancel();
    return answer.status;
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

/** Whether a new connection has a certificate of this authority. */
async function shows(authority: string, server: ServerProcess): Promise<boolean> {
  using client = new TlsClient(authority, server);
  try {
    return await client.status("GET", "/healthz") === 200;
  } catch (error) {
    assert.match(
      String(error instanceof Error ? error.cause ?? error : error),
      /certificate|client/,
    );
    return false;
  }
}

for (const [cores, how] of variants([[2, "by itself"], [1, "on SIGHUP"]] as const)) {
  Deno.test(
    needing("shared ports", `--tls-cert is reloaded ${how} under load, with ${cores} shards`),
    async () => {
      const folder = await Deno.makeTempDir({ prefix: "ursula-tls-" });
      const [before, after] = [await makeAuthority("before"), await makeAuthority("after")];
      const files = await writeCertified(`${folder}/node`, await certify(before));
      const args = ["--tls-cert", files.certificate, "--tls-key", files.key];
      const server = await startServer({
        memory: true,
        env: SMALL,
        args: [...args, "--core-count", String(cores)],
      });
      try {
        assert.match(await server.stdout(), /listening on https:\/\/127/);
        await checkRenewal(server, folder, before, after, how === "on SIGHUP");
        await checkBroken(server, files, after.pem);
        assert.deepEqual(await server.stop(), { code: 0, signal: null });
      } finally {
        await server[Symbol.asyncDispose]();
        await Deno.remove(folder, { recursive: true });
      }
    },
  );
}

Deno.test(
  needing("POSIX signals", "the proxy continues its answers, and begins new ones, after a reload"),
  async () => {
    const folder = await Deno.makeTempDir({ prefix: "ursula-tls-" });
    try {
      const authority = await makeAuthority();
      const files = await writeCertified(`${folder}/node`, await certify(authority));
      await using upstream = await givenUpstream();
      await using server = await startServer({
        memory: true,
        env: SMALL,
        args: [
          ...["--tls-cert", files.certificate, "--tls-key", files.key],
          ...["--core-count", "1", "--proxy-allow", `${upstream.url}/*`],
        ],
      });
      const begin = async () => {
        using client = new TlsClient(authority.pem, server);
        const asked = upstream.next().then(({ response }) => {
          response.writeHead(200, TYPE).flushHeaders();
          return response;
        });
        const headers = { "upstream-url": `${upstream.url}/chat`, "upstream-method": "GET" };
        const answer = await client.ask("POST", "/v1/proxy", undefined, headers);
        assert.equal(answer.status, 201, await answer.text());
        return { path: answer.headers.get("location")?.slice(server.url.length), to: await asked };
      };
      const earlier = await begin();
      await writeCertified(`${folder}/node`, await certify(authority));
      Deno.kill(server.pid, "SIGHUP");
      await eventually(async () => /are reloaded/.test(await server.stderr()), "reloaded");
      await eventually(() => shows(authority.pem, server), "the new listener answers");
      using later = new TlsClient(authority.pem, server);
      for (const { path, to } of [earlier, await begin()]) {
        to.end("tea");
        const answer = await later.ask("GET", `${path}&offset=-1&live=long-poll`);
        assert.equal(await answer.text(), "tea");
      }
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);

type Authority = Awaited<ReturnType<typeof makeAuthority>>;

async function checkRenewal(
  server: ServerProcess,
  folder: string,
  before: Authority,
  after: Authority,
  signals: boolean,
): Promise<void> {
  using client = new TlsClient(before.pem, server);
  const made = await client.ask("PUT", "/v1/stream/a");
  assert.equal(made.headers.get("location"), `${server.url}/v1/stream/a`);
  await made.body?.cancel();
  const waiting = client.ask("GET", "/v1/stream/a?offset=now&live=long-poll&timeout_ms=60000");
  const events = (await client.ask("GET", "/v1/stream/a?offset=now&live=sse")).body?.getReader();
  assert.ok(events);
  await events.read();

  let stop = false;
  const outcomes = new Map<string, number>();
  // Each request uses a new connection, from a client that trusts both authorities.
  const load = Array.from({ length: 4 }, async () => {
    while (!stop) {
      using one = new TlsClient(`${before.pem}\n${after.pem}`, server, { poolMaxIdlePerHost: 0 });
      const outcome = await one.status("PUT", "/v1/stream/a").then(
        String,
        (error) => `${error.message}: ${error.cause}`,
      );
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    }
  });
  await writeCertified(`${folder}/node`, await certify(after));
  for (let round = 0; round < 5; round++) {
    await pause(200);
    if (signals) Deno.kill(server.pid, "SIGHUP");
  }
  // Until then, an old listener can still get connections.
  await eventually(async () => /certificates are reloaded/.test(await server.stderr()), "reloaded");
  await eventually(() => shows(after.pem, server), "the new certificate is shown");
  await eventually(() => Promise.resolve((outcomes.get("200") ?? 0) > 20), "there is some load");
  stop = true;
  await Promise.all(load);
  const text = [...outcomes].map(([outcome, count]) => `${outcome} × ${count}`).join(", ");
  const { "200": _, ...failed } = Object.fromEntries(outcomes);
  // Connections are reset if they are opened in the moment when the old listener closes.
  assert.ok(Object.keys(failed).every((outcome) => /\(Connect\).*reset/.test(outcome)), text);
  // Each loop can lose a connection to each of the listeners, of which there are up to two.
  assert.ok(Object.values(failed).reduce((sum, count) => sum + count, 0) <= 2 * load.length, text);
  for (let round = 0; round < 8; round++) assert.equal(await shows(before.pem, server), false);

  // Existing connections continue with their requests.
  using other = new TlsClient(after.pem, server);
  assert.equal(await other.status("POST", "/v1/stream/a", "news"), 204);
  assert.equal(await (await waiting).text(), "news");
  // Comments come first if the response was idle for a while.
  for (let text = ""; !text.includes("news");) {
    const { done, value } = await events.read();
    assert.ok(!done, text);
    text += new TextDecoder().decode(value);
  }
  await events.cancel();
}

async function checkBroken(
  server: ServerProcess,
  files: { certificate: string; key: string },
  authority: string,
): Promise<void> {
  const [certificate, key] = [
    await Deno.readTextFile(files.certificate),
    await Deno.readTextFile(files.key),
  ];
  const other = await certify(await makeAuthority());
  const broken: [string, string, RegExp][] = [
    [
      other.certificate,
      key,
      /key in \S+node\.key does not belong to the certificate in \S+node\.crt/,
    ],
    [certificate, "no key", /node\.key: expected a private key/],
    ["no certificate", key, /node\.crt: expected a certificate/],
  ];
  for (const [certificateText, keyText, line] of broken) {
    await Deno.writeTextFile(files.certificate, certificateText);
    await Deno.writeTextFile(files.key, keyText);
    Deno.kill(server.pid, "SIGHUP");
    await eventually(async () => line.test(await server.stderr()), String(line));
    assert.ok(await shows(authority, server));
  }
  assert.match(await server.stderr(), /; the server keeps using the previous version/);
}

Deno.test("an append with HTTP/2 has no effect if its body breaks off", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-tls-" });
  const authority = await makeAuthority();
  const files = await writeCertified(`${folder}/node`, await certify(authority));
  const args = ["--tls-cert", files.certificate, "--tls-key", files.key, "--core-count", "1"];
  const server = await start({ memory: true, args });
  const client = new TlsClient(authority.pem, server, { http1: false });
  try {
    const path = "/v1/stream/a";
    assert.equal(await client.status("PUT", path), 201);
    assert.equal(await client.status("POST", path, "whole"), 204);
    const broken = new ReadableStream({
      async start(controller) {
        controller.enqueue(new TextEncoder().encode("half"));
        await pause(200);
        controller.error(new Error("broken off"));
      },
    });
    await assert.rejects(client.ask("POST", path, broken));
    await pause(200);
    assert.equal(await (await client.ask("GET", path)).text(), "whole");
    const long = await client.ask("POST", path, new Uint8Array(33 * 1024 * 1024));
    assert.match(await long.text(), /payload_too_large/);
  } finally {
    client[Symbol.dispose]();
    await server[Symbol.asyncDispose]();
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("a node doesn't start with invalid files, and says what is wrong", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-tls-" });
  const files = await writeCertified(`${folder}/node`, await certify(await makeAuthority()));
  const other = await writeCertified(`${folder}/other`, await certify(await makeAuthority()));
  const auth = `${folder}/auth.json`;
  await Deno.writeTextFile(auth, '{\n  "tokens": [{ "name": "a", "sha256": "1234" }]\n}');
  const rows: [string[], RegExp][] = [
    [
      ["--tls-cert", files.certificate, "--tls-key", other.key],
      /does not belong to the certificate in/,
    ],
    [["--tls-cert", files.certificate], /--tls-cert needs --tls-key/],
    [["--auth-file", `${folder}/none.json`], /cannot read the auth file \S+none\.json/],
    [
      ["--auth-file", auth],
      /auth file \S+auth\.json: tokens\[0\]\.sha256: expected .* 64 hexadecimal digits/,
    ],
  ];
  for (const [args, line] of rows) {
    await assert.rejects(NodeWithin.start({ memory: true, args }), {
      name: "ConfigError",
      message: line,
    });
  }
  for (const [args, line] of variants(rows)) {
    const { code, stderr } = await runProgram([
      "--raft-memory",
      "--listen",
      "127.0.0.1:0",
      ...args,
    ]);
    assert.equal(code, 64, stderr);
    assert.match(stderr, line);
  }
  await Deno.remove(folder, { recursive: true });
});

Deno.test(
  needing("POSIX signals", "SIGHUP doesn't end a node without files to reload"),
  async () => {
    await using server = await startServer({
      memory: true,
      env: SMALL,
      args: ["--core-count", "1"],
    });
    Deno.kill(server.pid, "SIGHUP");
    await eventually(
      async () => /nothing to reload/.test(await server.stderr()),
      "it says so",
    );
    const answer = await fetch(`${server.url}/healthz`);
    assert.equal(await answer.text(), "ok\n");
    assert.deepEqual(await server.stop(), { code: 0, signal: null });
  },
);
