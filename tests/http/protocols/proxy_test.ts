/** The proxy stores the responses of other servers. Those are in the test process. */

import assert from "node:assert/strict";
import { givenUpstream, type ReceivedRequest } from "../../fixtures/upstream.ts";
import { authFileOf, bearer, tokenOf } from "../../fixtures/tokens.ts";
import { type Answer, type RequestParts, type Server, start } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const TOKENS = {
  page: { scopes: ["write"], buckets: [], upstreams: ["http://localhost:*/chat"] },
  other: { scopes: ["read", "write"], buckets: ["*"] },
  reader: { scopes: ["read"], buckets: ["proxy"], upstreams: ["http://localhost:*/*"] },
  owner_page: { scopes: ["write"], buckets: ["proxy"], upstreams: ["http://localhost:*/chat"] },
  owner: { streams: { "proxy/*": ["read", "delete"] } },
};
const folder = await Deno.makeTempDir({ prefix: "ursula-proxy-" });
await Deno.writeTextFile(`${folder}/auth.json`, authFileOf(TOKENS));
globalThis.addEventListener("unload", () => Deno.removeSync(folder, { recursive: true }));

const ALLOWED = ["--proxy-allow", "http://localhost:*/*"];
const file = new TestFile();
const open = file.serve(...ALLOWED);
const guarded = file.serve(...ALLOWED, "--auth-file", `${folder}/auth.json`);

type Sender = { send(method: string, path: string, parts?: RequestParts): Promise<Answer> };

function post(api: Sender, url: string, headers: Record<string, string> = {}): Promise<Answer> {
  const all = { "upstream-url": url, "upstream-method": "POST", ...headers };
  return api.send("POST", "/v1/proxy", { headers: all, body: '{"prompt":"tea"}' });
}

/** Begins an answer. Returns the path of its signed URL. */
async function begin(
  api: Sender,
  upstream: { url: string; next(): Promise<ReceivedRequest> },
  headers?: Record<string, string>,
): Promise<{ path: string; asked: ReceivedRequest }> {
  const posted = post(api, `${upstream.url}/chat`, headers);
  const asked = await upstream.next();
  asked.response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  const answer = await posted;
  assertStatus(answer, 201);
  assert.equal(answer.headers.get("upstream-content-type"), "text/event-stream");
  return { path: pathOf(answer), asked };
}

function pathOf({ headers }: Answer): string {
  const { pathname, search } = new URL(headers.get("location") ?? "");
  return pathname + search;
}

/** Waits until an answer has ended. Returns how, and its text. */
async function ended(api: Sender, path: string): Promise<string> {
  let answer: Answer | undefined;
  await eventually(async () => {
    answer = await api.send("GET", path);
    assertStatus(answer, 200);
    return answer.headers.has("upstream-end");
  }, "the answer has ended");
  return `${answer?.headers.get("upstream-end")}: ${answer?.text}`;
}

function codeOf(answer: Answer): string {
  return `${answer.status} ${JSON.parse(answer.text).error.code}`;
}

file.test("an answer can be read while it arrives, and afterwards", async () => {
  await using upstream = await givenUpstream();
  const { path, asked } = await begin(open, upstream);
  asked.response.write("data: Your\n\n");
  const first = await open.send("GET", `${path}&offset=-1&live=long-poll`);
  assert.equal(first.text, "data: Your\n\n");
  assert.equal(first.headers.get("upstream-content-type"), "text/event-stream");
  assert.equal(first.headers.get("upstream-end"), null);
  asked.response.end("data: tea\n\n");
  assert.equal(await ended(open, path), "complete: data: Your\n\ndata: tea\n\n");
});

file.test("the other server gets the request, but neither cookies nor the token for Ursula", async () => {
  await using upstream = await givenUpstream();
  const { asked } = await begin(guarded, upstream, {
    ...bearer("page"),
    "upstream-authorization": "Bearer sk-secret",
    "content-type": "application/json",
    "x-own": "1",
    cookie: "session=secret",
    "x-forwarded-for": "192.0.2.7",
    forwarded: "for=192.0.2.7",
    "cf-connecting-ip": "192.0.2.7",
    "x-real-ip": "192.0.2.7",
    "true-client-ip": "192.0.2.7",
    via: "1.1 192.0.2.7",
    "cf-aig-authorization": "Bearer gateway",
  });
  assert.equal(asked.headers["cf-aig-authorization"], "Bearer gateway");
  assert.doesNotMatch(JSON.stringify(asked.headers), /192\.0\.2\.7/);
  assert.equal(`${asked.method} ${asked.path} ${asked.body}`, 'POST /chat {"prompt":"tea"}');
  const { authorization, cookie, host } = asked.headers;
  assert.deepEqual([authorization, cookie], ["Bearer sk-secret", undefined]);
  assert.equal(`http://${host}`, upstream.url);
  assert.deepEqual(
    [asked.headers["content-type"], asked.headers["x-own"]],
    ["application/json", "1"],
  );
  assert.ok(!Object.keys(asked.headers).some((name) => name.startsWith("upstream-")));
  assert.ok(!JSON.stringify(asked.headers).includes(tokenOf("page")));
  assert.doesNotMatch(await guarded.server.stderr(), /sk-secret/);
});

file.test("a request to stop ends the connection, and keeps what has arrived", async () => {
  await using upstream = await givenUpstream();
  const { path, asked } = await begin(open, upstream);
  asked.response.write("one");
  assert.equal((await open.send("GET", `${path}&offset=-1&live=long-poll`)).text, "one");
  assert.equal(codeOf(await open.send("PATCH", `${path}&action=pause`)), "400 INVALID_ACTION");
  for (let count = 0; count < 2; count++) {
    assertStatus(await open.send("PATCH", `${path}&action=abort`), 204);
  }
  await asked.over;
  assert.equal(await ended(open, path), "stopped: one");
  assertStatus(await open.send("PATCH", `${path}&action=abort`), 204);
});

file.test("deleting an answer ends the connection", async () => {
  await using upstream = await givenUpstream();
  const { path, asked } = await begin(open, upstream);
  const [plain = ""] = path.split("?");
  assertStatus(await open.send("DELETE", plain), 204);
  await asked.over;
  assertStatus(await open.send("GET", path), 404);
  assertStatus(await open.send("DELETE", plain), 204);
});

file.test("readers learn that an answer has broken off", async () => {
  await using upstream = await givenUpstream();
  const { path, asked } = await begin(open, upstream);
  asked.response.write("one");
  assert.equal((await open.send("GET", `${path}&offset=-1&live=long-poll`)).text, "one");
  asked.response.destroy();
  assert.equal(await ended(open, path), "interrupted: one");
});

file.test("a node that stops ends its answers", async () => {
  await using upstream = await givenUpstream();
  await using server: Server = await start({ args: ALLOWED });
  const api: Sender = {
    send: async (method, path, parts) => {
      const response = await fetch(server.url + path, { method, ...parts });
      const bytes = await response.bytes();
      const text = new TextDecoder().decode(bytes);
      return { status: response.status, headers: response.headers, bytes, text };
    },
  };
  const { path, asked } = await begin(api, upstream);
  asked.response.write("one");
  assert.equal((await api.send("GET", `${path}&offset=-1&live=long-poll`)).text, "one");
  await server.restart();
  await asked.over;
  const answer = await api.send("GET", path);
  assert.equal(answer.headers.get("upstream-end"), "interrupted");
  assert.equal(answer.text, "one");
});

file.test("errors and redirects of the other server are not stored", async () => {
  await using upstream = await givenUpstream();
  await using elsewhere = await givenUpstream();
  const limited = post(open, `${upstream.url}/chat`);
  const headers = { "content-type": "application/json", "retry-after": "7" };
  (await upstream.next()).response.writeHead(429, headers).end('{"error":"slow down"}');
  const answer = await limited;
  assertStatus(answer, 502);
  assert.equal(answer.text, '{"error":"slow down"}');
  assert.equal(answer.headers.get("upstream-status"), "429");
  assert.equal(answer.headers.get("retry-after"), "7");
  const moved = post(open, `${upstream.url}/chat`);
  (await upstream.next()).response.writeHead(307, { location: `${elsewhere.url}/` }).end();
  assert.equal(codeOf(await moved), "400 REDIRECT_NOT_ALLOWED");
  const broken = post(open, `${upstream.url}/chat`);
  (await upstream.next()).response.destroy();
  assert.equal(codeOf(await broken), "502 UPSTREAM_ERROR");
  assert.equal(elsewhere.count, 0);
});

file.test("a client that leaves before there is a response ends the request", async () => {
  await using upstream = await givenUpstream();
  const leaving = new AbortController();
  const headers = { "upstream-url": `${upstream.url}/chat`, "upstream-method": "GET" };
  const sent = fetch(`${open.url}/v1/proxy`, { method: "POST", headers, signal: leaving.signal });
  const asked = await upstream.next();
  leaving.abort();
  await assert.rejects(sent);
  await asked.over;
});

file.test("only tokens with a URL can send a request there", async () => {
  await using upstream = await givenUpstream();
  const refused = async (name: string | undefined, path = "/chat") =>
    codeOf(await post(guarded, upstream.url + path, name === undefined ? {} : bearer(name)));
  assert.equal(await refused(undefined), "401 MISSING_SECRET");
  assert.equal(await refused("unknown"), "401 INVALID_SECRET");
  assert.equal(await refused("other"), "403 UPSTREAM_NOT_ALLOWED");
  assert.equal(await refused("page", "/admin"), "403 UPSTREAM_NOT_ALLOWED");
  assert.equal(await refused("reader"), "403 forbidden");
  // Not in `--proxy-allow`.
  const byAddress = upstream.url.replace("localhost", "127.0.0.1");
  assert.equal(codeOf(await post(open, `${byAddress}/chat`)), "403 UPSTREAM_NOT_ALLOWED");
  assert.equal(upstream.count, 0);
  const { asked } = await begin(guarded, upstream, bearer("page"));
  asked.response.end();
});

file.test("a signed URL reads and stops one answer, and a token needs permissions for it", async () => {
  await using upstream = await givenUpstream();
  const one = await begin(guarded, upstream, bearer("page"));
  const other = await begin(guarded, upstream, bearer("page"));
  const [plain = "", query = ""] = one.path.split("?");
  const [otherPlain = ""] = other.path.split("?");
  const ask = async (method: string, path: string, name?: string) =>
    (await guarded.send(method, path, { headers: name === undefined ? {} : bearer(name) })).status;
  assert.equal(await ask("GET", one.path), 200);
  assert.equal(await ask("GET", `${otherPlain}?${query}`), 401);
  assert.equal(await ask("PATCH", `${otherPlain}?${query}&action=abort`), 401);
  assert.equal(await ask("GET", one.path.replace(/expires=\d/, "expires=9")), 401);
  assert.equal(await ask("GET", one.path.replace(/expires=\d+/, "expires=1")), 401);
  for (const method of ["HEAD", "DELETE"]) assert.equal(await ask(method, one.path), 401);
  assert.equal(await ask("PATCH", `${plain}?action=abort`, "owner"), 401);
  for (const method of ["GET", "HEAD", "DELETE"]) {
    assert.equal(await ask(method, plain), 401, method);
    assert.equal(await ask(method, plain, "page"), 403, method);
  }
  assert.equal(await ask("DELETE", plain, "reader"), 403);
  assert.equal(await ask("GET", plain, "reader"), 200);
  assert.equal(await ask("DELETE", plain, "owner"), 204);
  await one.asked.over;
  assert.equal(await ask("GET", other.path), 200);
  other.asked.response.end();
});

file.test("an interrupted answer begins anew at its URL, for tokens that may delete it", async () => {
  await using upstream = await givenUpstream();
  const { path, asked } = await begin(guarded, upstream, bearer("page"));
  const again = (name: string, url = path) =>
    post(guarded, `${upstream.url}/chat`, { ...bearer(name), "stream-replace": url });
  assertStatus(await again("owner_page"), 409);
  asked.response.write("one");
  await eventually(async () => (await guarded.send("GET", path)).text === "one", "it has begun");
  asked.response.destroy();
  assert.equal(await ended(guarded, path), "interrupted: one");
  assertStatus(await again("page"), 403);
  assertStatus(await again("owner_page", path.replace("signature=", "signature=a")), 401);
  assert.equal(upstream.count, 1);
  const repeated = again("owner_page");
  const { headers, response } = await upstream.next();
  assert.equal(headers["stream-replace"], undefined);
  response.end("two");
  const answer = await repeated;
  assertStatus(answer, 201);
  assert.equal(pathOf(answer).split("?")[0], path.split("?")[0]);
  assert.equal(await ended(guarded, path), "complete: two");
});

file.test("the headers of a response fit into the default buffer of nginx, and pages can read them", async () => {
  await using upstream = await givenUpstream();
  const posted = post(open, `${upstream.url}/chat`, { origin: "http://localhost:8000" });
  const many = Array.from({ length: 100 }, (_, n) => [`x-limit-${n}`, "9".repeat(n)]);
  (await upstream.next()).response.writeHead(200, Object.fromEntries(many)).end();
  const { headers } = await posted;
  assert.ok([...headers].join(":  ").length < 3_900);
  assert.match(headers.get("access-control-expose-headers") ?? "", /Upstream-Response/);
  assert.equal(JSON.parse(headers.get("upstream-response") ?? "").headers["x-limit-1"], "9");
});
