import assert from "node:assert/strict";
import { causeOf, isContentScript, wasNotSent } from "./runtime.ts";

const TUNNEL = "Proxy response (407) !== 200 when HTTP Tunneling";

/** Returns an error of Node's `fetch` with these causes, the deepest last. */
function failureWith(
  ...causes: readonly { message: string; code?: string; errors?: Error[] }[]
): Error {
  const cause = causes.reduceRight<Error | undefined>(
    (cause, fields) => Object.assign(new Error("", { cause }), fields),
    undefined,
  );
  return new TypeError("fetch failed", { cause });
}

Deno.test("causeOf() names the deepest cause that says something", () => {
  const cancelled = { message: "Request was cancelled." };
  assert.equal(causeOf(failureWith(cancelled, { message: TUNNEL })), TUNNEL);
  assert.equal(causeOf(failureWith(cancelled, { message: "" })), cancelled.message);
  assert.equal(causeOf(failureWith({ message: "", code: "ECONNREFUSED" })), "ECONNREFUSED");
  assert.equal(causeOf("no token"), "no token");
  const circular = new Error("again");
  circular.cause = circular;
  assert.equal(causeOf(circular), "again");
});

Deno.test("wasNotSent() is true for a refused tunnel and a rejected certificate", () => {
  assert.ok(wasNotSent(failureWith({ message: "Request was cancelled." }, { message: TUNNEL })));
  for (
    const code of [
      "ERR_PROXY_TUNNEL",
      "CERT_HAS_EXPIRED",
      "DEPTH_ZERO_SELF_SIGNED_CERT",
      "SELF_SIGNED_CERT_IN_CHAIN",
      "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
      "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
      "ERR_TLS_CERT_ALTNAME_INVALID",
    ]
  ) assert.ok(wasNotSent(failureWith({ message: "rejected", code })), code);
});

Deno.test("wasNotSent() is true if no address of a host could be reached", () => {
  const errors = ["connect ETIMEDOUT 10.0.0.1:1", "connect ENETUNREACH ::1:1"].map((text) =>
    new Error(text)
  );
  assert.ok(wasNotSent(failureWith({ message: "", code: "ETIMEDOUT", errors })));
});

Deno.test("wasNotSent() is false if the request may have arrived", () => {
  for (
    const failure of [
      failureWith({ message: "Request was cancelled." }),
      failureWith({ message: "request to http://a/ECONNREFUSED failed", code: "ECONNRESET" }),
      failureWith({ message: "the proxy closed the tunnel", code: "UND_ERR_SOCKET" }),
      failureWith({ message: "bad record mac", code: "ERR_SSL_SSLV3_ALERT_BAD_RECORD_MAC" }),
      failureWith({ message: "the second try failed" }, { message: "connect ECONNREFUSED" }),
    ]
  ) assert.equal(wasNotSent(failure), false, causeOf(failure));
});

Deno.test("isContentScript() is only true for an extension's script in somebody else's page", () => {
  const runtime = { id: "abc" };
  const cases = [
    ["https://site/", { chrome: { runtime } }, true],
    ["file:///page.html", { browser: { runtime } }, true],
    ["https://site/", { chrome: { runtime: {} } }, false],
    ["https://site/", {}, false],
    ["chrome-extension://abc/", { chrome: { runtime } }, false],
    ["moz-extension://abc/", { browser: { runtime } }, false],
    ["safari-web-extension://abc/", { browser: { runtime } }, false],
  ] as const;
  for (const [url, api, expected] of cases) {
    using stack = new DisposableStack();
    for (const [name, value] of Object.entries({ ...api, location: new URL(url) })) {
      const before = Object.getOwnPropertyDescriptor(globalThis, name);
      Object.defineProperty(globalThis, name, { value, configurable: true });
      stack.defer(() => {
        if (before) Object.defineProperty(globalThis, name, before);
        else Reflect.deleteProperty(globalThis, name);
      });
    }
    assert.equal(isContentScript(), expected, url);
  }
});
