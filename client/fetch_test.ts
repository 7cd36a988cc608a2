import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { jwtOf } from "../tests/client/jwts.ts";
import { VirtualTime } from "../tests/client/virtual_time.ts";
import {
  cacheToken,
  createDurableFetch,
  type ResponseStorage,
  type TokenFunction,
} from "./fetch.ts";

const BEGUN = { status: 201, headers: { location: "http://one/v1/proxy/id?signature=s" } };
const INTERRUPTED = { headers: { "stream-next-offset": "0", "upstream-end": "interrupted" } };

function memoryStorage(): ResponseStorage {
  const values = new Map<string, string>();
  return {
    getItem: (name) => values.get(name) ?? null,
    setItem: (name, value) => values.set(name, value),
    removeItem: (name) => values.delete(name),
  };
}

/** Returns a function that asks a server with these responses, and those that are still open. */
function askerOf(...answers: (ResponseInit & { body?: string })[]) {
  const responses = answers.map((init) => new Response(init.body ?? "", init));
  const left = [...responses];
  const fetch = createDurableFetch(["http://one", "http://two"], {
    fetch: () => Promise.resolve(left.shift() ?? assert.fail("one request too many")),
    storage: memoryStorage(),
  });
  return {
    ask: () => fetch("http://model/chat", { method: "POST", body: "Hello" }),
    open: () => responses.filter(({ bodyUsed }) => !bodyUsed).map(({ status }) => status),
  };
}

Deno.test("createDurableFetch() closes the responses of the nodes that it has asked", async () => {
  const { ask, open } = askerOf({ status: 503 }, BEGUN);
  assert.equal((await ask()).status, 200);
  assert.deepEqual(open(), []);
});

Deno.test("createDurableFetch() closes the response of a server without a proxy", async () => {
  const { ask, open } = askerOf({ status: 404 });
  await assert.rejects(ask(), /--proxy-allow/);
  assert.deepEqual(open(), []);
});

Deno.test("createDurableFetch() closes the response if it can't replace an interrupted one", async () => {
  for (const refusal of [[{ status: 409 }], [{ status: 412 }], [{ status: 403 }, BEGUN]]) {
    const { ask, open } = askerOf(BEGUN, INTERRUPTED, INTERRUPTED, ...refusal);
    await assert.rejects((await ask()).text(), /interrupted/);
    assert.equal((await ask()).status, 200);
    assert.deepEqual(open(), []);
  }
});

Deno.test("createDurableFetch() leaves the body of an error to its caller", async () => {
  for (const init of [{ status: 401 }, { status: 502, headers: { "upstream-status": "404" } }]) {
    const { ask } = askerOf(init);
    assert.equal(await (await ask()).text(), "");
  }
});

/** What a proxy can send instead of the server's response. */
const PAGES: readonly ResponseInit[] = [
  { headers: { "content-type": "text/html" } },
  { headers: { "content-type": "text/event-stream" } },
  { headers: { "content-type": "application/json", location: "/login?next=1" } },
];

Deno.test("createDurableFetch() throws for a successful response without our Location", async () => {
  for (const page of PAGES) {
    const { ask, open } = askerOf(page);
    await assert.rejects(ask(), { code: "unexpected_response", maybeApplied: true });
    assert.deepEqual(open(), []);
  }
});

Deno.test("createDurableFetch() doesn't ask the model again after a block page", async () => {
  const running = { headers: { "stream-next-offset": "0" } };
  for (const page of PAGES) {
    // The page replaces the response to the question, and then that to the search for it.
    const { ask } = askerOf(page, page, BEGUN, running);
    await assert.rejects(ask(), { code: "unexpected_response" });
    await assert.rejects(ask(), { code: "unexpected_response" });
    assert.equal((await ask()).status, 200);

    const resumed = askerOf(BEGUN, INTERRUPTED, page, running);
    await assert.rejects((await resumed.ask()).text(), /interrupted/);
    const outcome = await resumed.ask().then(({ status }) => status, ({ code }) => code);
    // Once the server has responded, an HTML page is retried.
    assert.equal(outcome, page === PAGES[0] ? 200 : "unexpected_response");
  }
});

Deno.test("createDurableFetch() doesn't take a block page for the proof of a token", async () => {
  const answers = [BEGUN, { headers: { "content-type": "text/plain" } }];
  const fetch = createDurableFetch("http://one", {
    token: jwtOf({ iss: "app", sub: "kim" }),
    fetch: () => Promise.resolve(new Response("", answers.shift() ?? assert.fail("too many"))),
    storage: memoryStorage(),
  });
  const ask = () => fetch("http://model/chat", { method: "POST", body: "Hello" });
  await ask();
  await assert.rejects(ask(), { code: "unexpected_response", maybeApplied: false });
});

Deno.test("createDurableFetch() passes on a block page with an error status", async () => {
  for (const status of [403, 407, 451]) {
    assert.equal((await askerOf({ ...PAGES[0], status }).ask()).status, status);
  }
});

/** The credentials of a user. */
interface Caller {
  readonly token?: TokenFunction;
  readonly headers?: Record<string, string>;
  readonly query?: string;
}

/** A chat whose server answers each question with the question. Each `load()` is a new page. */
function givenChat(removeItem?: () => unknown) {
  const questions: string[] = [];
  const server = { needsToken: false, lacksKeys: false };
  const values = new Map<string, string>();
  const storage = {
    getItem: (name: string) => values.get(name) ?? null,
    setItem: (name: string, value: string) => values.set(name, value),
    removeItem: removeItem ?? ((name: string) => values.delete(name)),
  };
  const fetch: typeof globalThis.fetch = async (input, init) => {
    const request = new Request(input, init);
    const authorization = request.headers.get("authorization");
    if (server.lacksKeys && authorization) {
      const error = { code: "keys_unavailable", message: "" };
      return Response.json({ error }, { status: 503, headers: { "retry-after": "1" } });
    }
    const isMissing = server.needsToken && !authorization && request.url === "http://one/v1/proxy";
    if (isMissing || authorization?.endsWith(".forged")) {
      return Response.json({ error: { code: "unauthorized", message: "" } }, { status: 401 });
    }
    if (request.method === "POST") {
      const location = `/v1/proxy/${questions.push((await request.json()).text)}?signature=s`;
      return new Response(null, { status: 201, headers: { location } });
    }
    const { host, pathname, searchParams } = new URL(request.url);
    if (host === "app") return new Response(null, { status: 404 });
    const headers = { "stream-next-offset": "1", "stream-closed": "true" };
    return searchParams.get("offset") === "-1"
      ? new Response(questions[Number(pathname.split("/").at(-1)) - 1], { headers })
      : new Response(null, { headers: { ...headers, "upstream-end": "complete" } });
  };
  const load = ({ token, headers, query = "" }: Caller = {}) => {
    const durable = createDurableFetch("http://one", { fetch, storage, token });
    return {
      ask(text: string) {
        const body = JSON.stringify({ id: "c", text });
        return durable(`http://app/chat${query}`, { method: "POST", headers, body });
      },
      resume: () => durable(`http://app/chat/c/stream${query}`, { headers }),
    };
  };
  return { questions, values, server, load };
}

Deno.test("after a reload, only the same question continues the unfinished answer of a chat", async () => {
  const { questions, load } = givenChat();
  await load().ask("tea?");
  await load().ask("tea?");
  assert.equal(await (await load().ask("coffee?")).text(), "coffee?");
  assert.deepEqual(questions, ["tea?", "coffee?"]);
});

Deno.test("a chat continues its newest answer, even if an older one has ended since", async () => {
  const { load } = givenChat();
  const page = load();
  const older = await page.ask("tea?");
  await page.ask("coffee?");
  assert.equal(await older.text(), "tea?");
  assert.equal(await (await load().resume()).text(), "coffee?");
  assert.equal((await load().resume()).status, 204);
});

Deno.test("a request gets a new response even if the storage can't forget the last one", async () => {
  const { questions, load } = givenChat(() => assert.fail("the storage is broken"));
  const page = load();
  await (await page.ask("tea?")).text();
  await (await page.ask("tea?")).text();
  assert.deepEqual(questions, ["tea?", "tea?"]);
});

Deno.test("createDurableFetch() asks each node only once after a broken connection", async () => {
  const unknown = { status: 404, body: '{"error":{"code":"stream_not_found","message":"no"}}' };
  const { ask } = askerOf({ status: 504 }, unknown, { status: 504 }, unknown);
  assert.equal((await ask()).status, 504);
});

Deno.test("createDurableFetch() treats Cloudflare's statuses for an unreachable origin like 502", async () => {
  for (const status of [502, 520, 530]) {
    const { ask } = askerOf({ status }, BEGUN);
    assert.equal((await ask()).status, 200, `${status}`);
  }
});

Deno.test("createDurableFetch() doesn't ask again because a gateway can't reach the stored response", async () => {
  const outage = { status: 502, headers: { "retry-after": "60" } };
  const { ask } = askerOf(BEGUN, outage, outage, BEGUN);
  await assert.rejects((await ask()).text(), { status: 502 });
  await assert.rejects(ask(), { status: 502 });
});

const CREDENTIALS: Record<string, (secret: string) => Caller> = {
  "Authorization": (secret) => ({ headers: { authorization: `Bearer ${secret}` } }),
  "a cookie": (secret) => ({ headers: { cookie: `session=${secret}` } }),
  "a header of the app": (secret) => ({ headers: { "x-tenant": secret } }),
  "a parameter": (secret) => ({ query: `?key=${secret}` }),
  "the token function": (secret) => ({ token: () => secret }),
};

for (const [where, callerOf] of Object.entries(CREDENTIALS)) {
  Deno.test(`only its own user resumes a response, with credentials in ${where}`, async () => {
    const { questions, values, load } = givenChat();
    const [kim, lee] = [callerOf("kim-secret"), callerOf("lee-secret")];
    await load(kim).ask("tea?");
    assert.equal((await load(lee).resume()).status, 204);
    assert.equal((await load().resume()).status, 204);
    await load(lee).ask("tea?");
    await load(lee).ask("coffee?");
    await load(kim).ask("tea?");
    assert.deepEqual(questions, ["tea?", "tea?", "coffee?"]);
    assert.doesNotMatch([...values].join(), /secret/);
    assert.equal(await (await load(kim).resume()).text(), "tea?");
  });
}

Deno.test("a user resumes her response with a new JWT, if the server accepts it", async () => {
  const { questions, load } = givenChat();
  let exp = 0;
  const as = (sub: string, signature = "valid") =>
    load({
      token: () =>
        `e30.${btoa(JSON.stringify({ sub, exp: exp++ })).replaceAll("=", "")}.${signature}`,
    });
  await as("kim").ask("tea?");
  await as("kim").ask("tea?");
  assert.deepEqual(questions, ["tea?"]);
  assert.equal((await as("lee").resume()).status, 204);
  assert.equal((await as("kim", "forged").resume()).status, 204);
  assert.equal((await as("kim", "forged").ask("tea?")).status, 401);
  assert.equal(await (await as("kim").resume()).text(), "tea?");
});

Deno.test("a JWT resumes a response whatever the order of its claims", async () => {
  const { questions, load } = givenChat();
  for (const claims of [{ sub: "kim", aud: "app" }, { aud: "app", sub: "kim" }]) {
    const token = `e30.${btoa(JSON.stringify(claims)).replaceAll("=", "")}.valid`;
    await load({ token: () => token }).ask("tea?");
  }
  assert.deepEqual(questions, ["tea?"]);
});

Deno.test("a JWT resumes a response whichever claims its renewal has changed", async () => {
  const { questions, load } = givenChat();
  for (const n of [1, 2]) {
    const token = jwtOf({ iss: "login", sub: "kim", fva: [n, -1], uti: `${n}`, [`new${n}`]: n });
    await load({ token: () => token, headers: { authorization: `Bearer ${token}` } }).ask("tea?");
  }
  assert.deepEqual(questions, ["tea?"]);
});

Deno.test("callers with JWTs that the server can't tell apart or doesn't see share no response", async () => {
  const callers: ((name: string) => Caller)[] = [
    (iss) => ({ token: () => jwtOf({ iss, sub: "kim" }) }),
    (jti) => ({ token: () => jwtOf({ jti }) }),
    (jti) => ({ token: () => jwtOf({ sub: "", jti }) }),
    (signature) => ({
      token: () => jwtOf({ sub: "backend" }),
      headers: { authorization: `Bearer ${jwtOf({ sub: "kim" }, signature)}` },
    }),
  ];
  for (const callerOf of callers) {
    const { load } = givenChat();
    await load(callerOf("one")).ask("tea?");
    assert.equal((await load(callerOf("other")).resume()).status, 204);
  }
});

Deno.test("JWTs with one subject share no response if their permissions or tenants differ", async () => {
  const claimsFor: ((name: string) => object)[] = [
    (name) => ({ ursula_streams: { [`${name}/**`]: ["read"] } }),
    (tenant) => ({ tenant }),
    (org_id) => ({ org_id }),
    (id) => ({ o: { id } }),
  ];
  for (const claimsOf of claimsFor) {
    const { load } = givenChat();
    const as = (name: string) =>
      load({ token: () => jwtOf({ sub: "backend", ...claimsOf(name) }) });
    await as("one").ask("tea?");
    assert.equal((await as("other").resume()).status, 204);
    assert.equal(await (await as("one").resume()).text(), "tea?");
  }
});

Deno.test("a response that release 0.8 has saved is resumed, also after another renewal", async () => {
  const { questions, values, load } = givenChat();
  const as = (fva: number) => load({ token: () => jwtOf({ sub: "kim", fva, exp: Date.now() }) });
  await as(1).ask("tea?");
  const credentials = '["http://app",[["fva",1],["sub","kim"]],[],[]]';
  const [[name = "", saved = ""] = []] = values;
  values.delete(name);
  values.set(`ursula:${createHash("sha256").update(credentials).digest("hex")}:c`, saved);
  await as(1).ask("tea?");
  assert.equal(await (await as(2).ask("tea?")).text(), "tea?");
  assert.deepEqual(questions, ["tea?"]);
  await (await as(1).ask("tea?")).text();
  assert.deepEqual(questions, ["tea?", "tea?"], "a finished response is forgotten");
});

/** Its hashes come from another thread, for which simulated time doesn't wait. */
function withoutSubtleCrypto(): Disposable {
  Object.defineProperty(crypto, "subtle", { value: undefined, configurable: true });
  return { [Symbol.dispose]: () => void Reflect.deleteProperty(crypto, "subtle") };
}

const TOKEN_TROUBLES: Record<string, TokenFunction> = {
  "throws": () => assert.fail("the login is down"),
  "returns null": () => null,
  "returns an expired token": () => jwtOf({ sub: "kim" }, "forged"),
  "hangs": () => new Promise(() => {}),
};

for (const [what, trouble] of Object.entries(TOKEN_TROUBLES)) {
  Deno.test(`a request waits while the token function ${what}, and still resumes`, async () => {
    using time = new VirtualTime();
    using _ = withoutSubtleCrypto();
    const { questions, server, load } = givenChat();
    server.needsToken = true;
    const valid = () => jwtOf({ sub: "kim" });
    let token: TokenFunction = valid;
    const chat = load({ token: () => token() });
    await (await chat.ask("tea?")).text();
    await load({ token }).ask("coffee?");
    token = trouble;
    setTimeout(() => token = valid, 5_000);
    assert.equal(await (await time.until(chat.ask("coffee?"))).text(), "coffee?");
    assert.deepEqual(questions, ["tea?", "coffee?"]);
  });
}

Deno.test("a request waits until the server has the key of its token", async () => {
  using time = new VirtualTime();
  using _ = withoutSubtleCrypto();
  const { server, load } = givenChat();
  server.lacksKeys = true;
  setTimeout(() => server.lacksKeys = false, 5_000);
  const response = await time.until(load({ token: () => "new" }).ask("tea?"));
  assert.equal(await response.text(), "tea?");
});

Deno.test("a chat resumes its response although the cached token is rejected", async () => {
  const { load } = givenChat();
  const tokens = [jwtOf({ sub: "kim" }, "forged"), jwtOf({ sub: "kim" })];
  await load({ token: () => tokens[1] }).ask("tea?");
  const resumed = await load({ token: cacheToken(() => tokens.shift()) }).resume();
  assert.equal(await resumed.text(), "tea?");
});

Deno.test("a retry resumes its response, although its headers for tracing differ", async () => {
  const { questions, load } = givenChat();
  for (const count of ["0", "1"]) {
    const varying = { "x-stainless-retry-count": count, traceparent: count, "x-request-id": count };
    await load({ headers: { authorization: "Bearer kim", ...varying } }).ask("tea?");
  }
  assert.deepEqual(questions, ["tea?"]);
});

Deno.test("in a page, a chat resumes its response with a renewed token", async () => {
  using stack = new DisposableStack();
  for (const [name, value] of Object.entries({ location: new URL("http://app/"), process: {} })) {
    const before = Object.getOwnPropertyDescriptor(globalThis, name) ?? {};
    Object.defineProperty(globalThis, name, { value, configurable: true });
    stack.defer(() => void Object.defineProperty(globalThis, name, before));
  }
  const { values, load } = givenChat();
  await load({ headers: { authorization: "Bearer old" } }).ask("tea?");
  assert.deepEqual([...values.keys()], ["ursula:c"]);
  const resumed = await load({ headers: { authorization: "Bearer new" } }).resume();
  assert.equal(await resumed.text(), "tea?");
});
