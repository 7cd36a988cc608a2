/**
 * Creates a table of what each kind of token can do, with a row for each request of both APIs. The
 * results come from a node with simulated time.
 *
 * Run this as a program (`deno task access`) to print the table. `auth_matrix.txt` has the expected
 * one.
 *
 * @module
 */

import assert from "node:assert/strict";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { createAdminHandler } from "../../http/admin/plane.ts";
import { ADMIN_ROUTES } from "../../http/admin/routes.ts";
import { RIGHTS } from "../../http/auth/stream_rights.ts";
import { responseOf } from "../../http/transport/response.ts";
import { ROUTES } from "../../http/routes.ts";
import { table } from "../../ctl/output.ts";
import { type GivenPlane, givenPlane } from "../fixtures/plane.ts";
import { givenUpstream } from "../fixtures/upstream.ts";
import { authFileOf, bearer, type GivenToken } from "../fixtures/tokens.ts";

const STREAMS = { scopes: ["read", "write"], buckets: ["orders"] };
const TOKENS: Readonly<Record<string, GivenToken>> = {
  all: { scopes: ["read", "write", "admin"], buckets: ["*"] },
  expired: {
    scopes: ["read", "write", "admin"],
    buckets: ["*"],
    expires_at: "1970-01-01T00:00:00Z",
  },
  scope_read: { ...STREAMS, scopes: ["read"] },
  scope_write: { ...STREAMS, scopes: ["write"] },
  scope_admin: { scopes: ["admin"], buckets: [] },
  other_bucket: { ...STREAMS, buckets: ["other"] },
  ...Object.fromEntries(RIGHTS.map((right) => [right, { streams: { "orders/**": [right] } }])),
  all_rights: { streams: { "orders/**": RIGHTS } },
  other_stream: { streams: { "orders/2/**": RIGHTS } },
  upstreams: { scopes: ["write"], buckets: [], upstreams: ["http://localhost:*/*"] },
};
const NAMES = ["none", ...Object.keys(TOKENS).filter((name) => name !== "all")];
/** A signed URL, which anyone can read with. */
const URL_COLUMN = "url";
const ISSUER = { issuer: "backend", audience: "ursula", jwks_file: "keys.json" };

/** Example values for the parts of a pattern. */
const PARTS: Readonly<Record<string, string>> = {
  "{bucket}": "orders",
  "{stream}": "1",
  "{offset}": "0".repeat(20),
  "{id}": "packer",
  "{path}": "orders%2F1",
  "{name}": "app.js",
  "{group}": "1",
  "{node}": "1",
  "{key}": "a/b.json",
};

/** Stands for the URL of a server in this process. */
const UPSTREAM = "{upstream}";

interface Sent {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: BodyInit;
}

const JSON_TYPE = { "content-type": "application/json" };
const TEXT = { "content-type": "text/plain" };
const CLOSE = { ...TEXT, "stream-closed": "true" };
const SUBSCRIPTION = JSON.stringify({
  type: "pull-wake",
  pattern: "orders/*",
  wake_stream: "orders/wakes",
});

/** Headers and bodies of requests whose result depends on them, by request and variant. */
const SENT: Readonly<Record<string, Readonly<Record<string, Sent>>>> = {
  "PUT /{bucket}/{stream}": {
    "": { headers: TEXT },
    "with a message": { headers: TEXT, body: "x" },
    "closed": { headers: CLOSE },
    "as a fork": { headers: { ...TEXT, "stream-forked-from": "/orders/2" } },
  },
  "POST /{bucket}/{stream}": {
    "": { headers: TEXT, body: "x" },
    "to close": { headers: CLOSE },
    "to close with a message": { headers: CLOSE, body: "x" },
  },
  "PUT /__ds/subscriptions/{id}": { "": { headers: JSON_TYPE, body: SUBSCRIPTION } },
  // If this is allowed, the body is refused before anything is sent to `UPSTREAM`.
  "POST /v1/proxy": {
    "": {
      headers: {
        "upstream-url": UPSTREAM,
        "upstream-method": "POST",
        "content-encoding": "gzip",
      },
      body: "x",
    },
  },
  "POST /__ds/subscriptions/{id}/streams": {
    "": { headers: JSON_TYPE, body: '{"streams":["orders/1"]}' },
  },
  ...Object.fromEntries(["ack", "release", "callback"].map((action) => [
    `POST /__ds/subscriptions/{id}/${action}`,
    { "": { headers: JSON_TYPE, body: "{}" } },
  ])),
  "POST /__ds/subscriptions/{id}/retry": { "": { headers: JSON_TYPE, body: "{}" } },
  "POST /__ds/subscriptions/{id}/claim": {
    "": { headers: JSON_TYPE, body: '{"worker":"a"}' },
  },
};

/** Returns the table as text. */
export async function authMatrix(): Promise<string> {
  await using upstream = await givenUpstream();
  const text = authFileOf(TOKENS, [{ name: "backend", ...ISSUER, ...STREAMS }]);
  const plane = await givenPlane({ proxyAllow: ["http://localhost:*/*"] }, {}, undefined, text);
  const { runtime, plane: { context, handleAdmin } } = plane;
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const keys = JSON.stringify({ keys: [await exportJWK(publicKey)] });
  context.gate?.renew({ text, keyFiles: new Map([[ISSUER.jwks_file, keys]]) });
  const signed = () =>
    new SignJWT({ ursula_streams: { "orders/**": RIGHTS } })
      .setProtectedHeader({ alg: "ES256", typ: "ursula-url+jwt" })
      .setIssuer(ISSUER.issuer).setAudience(ISSUER.audience)
      .setExpirationTime(Math.floor(plane.clock.wallMs() / 1000) + 600).sign(privateKey);
  const admin = createAdminHandler({
    serving: () => ({ nodeId: 1, node: runtime, context, streams: handleAdmin }),
    console: true,
    hostNames: ["node"],
    gate: context.gate,
    // The request was allowed, but this node can't execute it.
    onError: () => {},
  });
  const rows: string[][] = [];
  for (const [pattern, actions] of Object.entries(ROUTES)) {
    for (const method of Object.keys(actions)) {
      const request = `${method} ${pattern}`;
      for (const [variant, sent] of Object.entries(SENT[request] ?? { "": {} })) {
        const path = pathOf(pattern);
        const cells = await cellsOf(plane, signed, async (headers, query) => {
          await prepare(plane);
          const all: Record<string, string> = { ...sent.headers, ...headers };
          if (all["upstream-url"] === UPSTREAM) all["upstream-url"] = upstream.url;
          return await plane.begin(method, path + query, { ...sent, headers: all });
        });
        rows.push([`${request} ${variant}`.trim(), ...cells]);
      }
    }
  }
  for (const { path, query = "", methods } of ADMIN_ROUTES) {
    for (const method of Object.keys(methods)) {
      const url = `http://node${pathOf(path)}${query}`;
      const cells = await cellsOf(plane, signed, async (headers, signed) => {
        const request = new Request(query === "" ? url + signed : url, { method, headers });
        return responseOf(await admin(request));
      });
      rows.push([`admin: ${method} ${path}`, ...cells]);
    }
  }
  await plane.close();
  assert.equal(upstream.count, 0);
  return table(["REQUEST", ...NAMES, URL_COLUMN], rows).map((line) => `${line}\n`).join("");
}

async function cellsOf(
  { clock }: GivenPlane,
  signed: () => Promise<string>,
  ask: (headers: Record<string, string>, query: string) => Promise<Response>,
): Promise<string[]> {
  const cells: string[] = [];
  const fill = async (asked: Promise<Response>) => {
    const { status, body } = await clock.until(asked);
    await body?.cancel();
    cells.push(status === 401 ? "401" : status === 403 ? "-" : "yes");
  };
  for (const name of NAMES) await fill(ask(name === "none" ? {} : bearer(name), ""));
  await fill(ask({}, `?token=${await signed()}`));
  return cells;
}

/** Creates the data for requests, which previous ones may have deleted. */
async function prepare({ clock, begin }: GivenPlane): Promise<void> {
  const ask = (method: string, path: string, { headers, body }: Sent) =>
    clock.until(begin(method, path, { headers: { ...headers, ...bearer("all") }, body }));
  await ask("DELETE", "/orders/1", {});
  for (const path of ["orders/1", "orders/2"]) {
    await ask("PUT", `/v1/stream/${path}`, { headers: TEXT });
  }
  await ask("PUT", "/v1/stream/orders/wakes", { headers: JSON_TYPE });
  const subscription = { headers: JSON_TYPE, body: SUBSCRIPTION };
  await ask("PUT", "/v1/stream/__ds/subscriptions/packer", subscription);
}

/** Fills in the parts of a pattern, such as `/{bucket}/{stream}`. */
export function pathOf(pattern: string): string {
  const whole = pattern.startsWith("/__ds") ? `/v1/stream${pattern}` : pattern;
  return whole.replace(/\{\w+\}/g, (part) => PARTS[part] ?? "0a");
}

if (import.meta.main) console.log((await authMatrix()).trimEnd());
