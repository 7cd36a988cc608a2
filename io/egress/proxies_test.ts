import assert from "node:assert/strict";
import { noProxyOf, proxyFor } from "./proxies.ts";

const PROXY = "http://proxy.example:3128";

Deno.test("proxyFor() returns the proxy for the URL's scheme", () => {
  const env = { HTTP_PROXY: PROXY, https_proxy: "other.example:80", HTTPS_PROXY: "" };
  assert.equal(proxyFor("http://s3.example/", env), PROXY);
  assert.equal(proxyFor("https://s3.example/", env), "http://other.example:80");
  assert.equal(proxyFor("https://s3.example/", { HTTP_PROXY: PROXY }), undefined);
  assert.equal(proxyFor("http://s3.example/", { HTTP_PROXY: " " }), undefined);
  assert.equal(proxyFor("http://a/", { HTTP_PROXY: "http://x", http_proxy: PROXY }), PROXY);
});

Deno.test("proxyFor() makes exceptions for this machine and NO_PROXY", () => {
  const list =
    "example.com, .inner.test 10.0.0.0/8,192.168.1.7,[fd00::1]:9000,b.test:9000,*.c.test";
  const env = { HTTP_PROXY: PROXY, HTTPS_PROXY: PROXY, NO_PROXY: list };
  const direct = [
    "http://localhost:9000",
    "https://127.0.0.1",
    "http://127.8.9.10",
    "http://[::1]:9000",
    "https://example.com",
    "https://bucket.EXAMPLE.com:9000",
    "http://s3.inner.test",
    "http://10.200.0.1:9000",
    "http://192.168.1.7",
    "http://[fd00::1]:9000",
    "http://b.test:9000",
    "http://a.c.test",
  ];
  for (const url of direct) assert.equal(proxyFor(url, env), undefined, url);
  const others = [
    "http://anexample.com",
    "http://11.0.0.1",
    "http://192.168.1.70",
    "http://[fd00::1]",
    "http://b.test",
    "http://localhost.example",
    "http://10.example",
  ];
  for (const url of others) assert.equal(proxyFor(url, env), PROXY, url);
  assert.equal(proxyFor("http://b.test", { ...env, NO_PROXY: "*" }), undefined);
  assert.equal(proxyFor("http://b.test", { ...env, NO_PROXY: "10.0.0.0/99,,/" }), PROXY);
});

Deno.test("noProxyOf() adds this machine to NO_PROXY if there is a proxy", () => {
  const loopback = "localhost,127.0.0.0/8,::1";
  assert.equal(noProxyOf({ NO_PROXY: "a.test" }), undefined);
  assert.equal(noProxyOf({ HTTPS_PROXY: PROXY }), loopback);
  assert.equal(noProxyOf({ http_proxy: PROXY, no_proxy: "a.test" }), `a.test,${loopback}`);
  assert.equal(noProxyOf({ http_proxy: PROXY, NO_PROXY: "*" }), "*");
});

Deno.test("proxyFor() escapes each % in the credentials that begins no escape", () => {
  for (
    const [written, meant] of [
      ["100%", "100%"],
      ["a%zz%40b%4", "a%zz@b%4"],
      ["50%beef%40", "50%beef@"],
      ["%25%C3%A4%", "%ä%"],
    ]
  ) {
    for (const scheme of ["", "http://"]) {
      const env = { HTTP_PROXY: `${scheme}${written}:${written}@proxy.test:3128` };
      const { username, password, host } = new URL(proxyFor("http://a.test", env) ?? "");
      const parts = [username, password, host].map(decodeURIComponent);
      assert.deepEqual(parts, [meant, meant, "proxy.test:3128"]);
    }
  }
});
