/** `ursulactl check-url` through proxies with one wrong setting each. */

import assert from "node:assert/strict";
import { start } from "../http/client.ts";
import { SMALL } from "../server.ts";
import { ctl } from "./ctl.ts";
import { Front, type Spoil } from "./front.ts";

const CHECKS = [
  ...["methods", "address", "HEAD requests", "request headers", "response headers", "query"],
  ...["caching", "large bodies", "visitor's address", "buffering", "time limit"],
];

/** A cache that ignores `Cache-Control`. */
function cached(): Spoil {
  const known = new Map<string, { body: BodyInit; status: number; headers: Headers }>();
  return async ({ method, url }, pass) => {
    if (method !== "GET" || url.includes("live=")) return await pass();
    let found = known.get(url);
    if (found === undefined) {
      const response = await pass();
      const { status, headers } = response;
      known.set(url, found = { body: await response.bytes(), status, headers });
    }
    return new Response(found.body, found);
  };
}

/** Each row is a proxy, and what `check-url` says about it. */
const PROXIES: readonly (readonly [string, Spoil, ...string[]])[] = [
  ["a perfect one", (_, pass) => pass()],
  [
    "one for pages",
    ({ method }, pass) =>
      /GET|HEAD|POST/.test(method) ? pass() : Promise.resolve(new Response("", { status: 403 })),
    "methods",
  ],
  [
    "one that the server doesn't trust",
    (_, pass) => pass({ "x-forwarded-for": "192.0.2.7" }),
    "visitor's address",
  ],
  ["a cache", cached(), "caching"],
  [
    "one that removes headers",
    async (_, pass) => {
      const { body, status, headers } = await pass();
      const left = [...headers].filter(([name]) => name !== "stream-up-to-date");
      return new Response(body, { status, headers: left });
    },
    "response headers",
  ],
  [
    "one for small bodies",
    ({ headers }, pass) =>
      Number(headers.get("content-length")) > 1 << 20
        ? Promise.resolve(new Response("", { status: 413 }))
        : pass(),
    "large bodies",
  ],
  [
    "one that ends long responses",
    async ({ url }, pass) => {
      if (!url.includes("live=long-poll")) return await pass();
      void pass().then(({ body }) => body?.cancel(), () => {});
      return new Response("", { status: 504 });
    },
    "time limit",
  ],
];

Deno.test("check-url names what a proxy does wrong, and leaves no stream", async () => {
  await using server = await start({ env: SMALL, memory: true });
  const check = async (target: string, spoil: Spoil, open = "1s") => {
    await using front = new Front(target, spoil);
    const { code, stdout } = await ctl(["check-url", front.url, "--json", "--open", open]);
    const { works, checks } = JSON.parse(stdout) as {
      works: boolean;
      checks: { check: string; problem?: string; remedy?: string }[];
    };
    assert.equal(code, works ? 0 : 1);
    const wrong = checks.filter(({ problem }) => problem !== undefined);
    assert.ok(wrong.every(({ remedy }) => remedy !== undefined));
    return { names: checks.map(({ check }) => check), wrong: wrong.map(({ check }) => check) };
  };
  for (const [name, spoil, ...faults] of PROXIES) {
    // The check ends as soon as a response does.
    const open = faults.includes("time limit") ? "60s" : undefined;
    const { names, wrong } = await check(server.url, spoil, open);
    // `Front` sends another host, so the address is always wrong here.
    assert.deepEqual(wrong.filter((one) => one !== "address"), faults, name);
    if (faults[0] !== "methods") assert.deepEqual(names, CHECKS, name);
  }

  const withoutQuery: Spoil = async ({ method, url, headers }, pass) =>
    method === "GET" ? await fetch(server.url + new URL(url).pathname, { headers }) : await pass();
  assert.ok((await check(server.url, withoutQuery)).wrong.includes("query"));
  const { streams } = await (await fetch(`${server.url}/_default/streams`)).json();
  assert.deepEqual(streams, []);
});

Deno.test("check-url warns of a cache that turns HEAD into GET", async () => {
  await using server = await start({ env: SMALL, memory: true });
  for (const converts of [false, true]) {
    await using front = new Front(server.url, ({ method, url }, pass) => {
      const { pathname, search } = new URL(url);
      return converts && method === "HEAD" ? fetch(server.url + pathname + search) : pass();
    });
    const { stdout } = await ctl(["check-url", front.url, "--open", "1s"]);
    const line = converts ? /^warn +HEAD requests: a cache turns HEAD/m : /^ok +HEAD requests$/m;
    assert.match(stdout, line);
  }
});

Deno.test("check-url says what the server refuses, and what can't be reached", async () => {
  const { code, stderr } = await ctl(["check-url", "streams.example.com"]);
  assert.equal(code, 1);
  assert.match(stderr, /expected a URL such as https:/);
  const away = new Front(
    "http://127.0.0.1:9",
    () =>
      Promise.resolve(
        new Response(null, { status: 301, headers: { location: "https://a.test/" } }),
      ),
  );
  await using _ = away;
  assert.match((await ctl(["check-url", away.url])).stderr, /redirects to https:\/\/a\.test\//);
});
