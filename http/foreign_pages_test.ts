import assert from "node:assert/strict";
import { hostname } from "node:os";
import { ForeignPages } from "./foreign_pages.ts";
import { shareAddress } from "./listen_address.ts";

const HERE = "127.0.0.1:4437";
const CROSS_SITE = { "sec-fetch-site": "cross-site" };
/** What nginx before 1.29.7 adds. It must make no difference. */
const NGINX = { connection: "close" };

/** Returns a function that gives the error code for a request, or `served`. */
function serverAt(
  listen: string,
  port = 4437,
  isMounted = false,
  publicUrl = "https://public.example/streams",
) {
  const pages = new ForeignPages({
    address: shareAddress({ hostname: listen, port }),
    corsOrigins: ["https://named.example"],
    publicUrl,
    nodeUrls: ["http://node1.example:4437"],
  });
  return (host: string, headers: Record<string, string> = {}, caller?: string) => {
    const request = { url: `http://${host}/shop/a`, headers: new Headers(headers) };
    const refusal = isMounted
      ? pages.refusalInApp(request, caller)
      : pages.refusalOf(request, "GET");
    return refusal?.errorCode ?? "served";
  };
}

const onLoopback = serverAt("127.0.0.1"), everywhere = serverAt("::");

Deno.test("ForeignPages serves this machine, private addresses and the origins of the options", () => {
  const names = ["localhost", "app.localhost", hostname().toLowerCase()];
  const addresses = ["127.1.2.3", "[::1]", "0.0.0.0", "10.0.0.5", "172.31.0.1", "192.168.1.5"];
  const hosts = [...names, ...addresses, "100.64.0.1", "[fd00::1]"];
  const named = ["https://named.example", "https://public.example", "capacitor://localhost"];
  for (const origin of [...hosts.map((host) => `http://${host}:3000`), ...named]) {
    for (const ask of [onLoopback, everywhere]) {
      assert.equal(ask(HERE, { origin, ...CROSS_SITE }), "served", origin);
      assert.equal(ask(HERE, { origin }), "served", origin);
    }
  }
});

Deno.test("ForeignPages refuses other origins, under whatever name they reach the server", () => {
  const names = ["evil.example", "localhost.evil.example", "10.0.0.5.evil.example"];
  const hosts = [...names, "172.32.0.1", "203.0.113.7", "[2606:4700::1]", "named.example"];
  for (const origin of [...hosts.map((host) => `http://${host}`), "null", "file://", ""]) {
    for (const ask of [onLoopback, everywhere]) {
      for (const host of [HERE, "192.168.1.5", "server", "streams.example"]) {
        assert.equal(ask(host, { origin, ...CROSS_SITE }), "origin_forbidden", origin);
        assert.equal(ask(host, { origin }), "origin_forbidden", `${origin} ${host}`);
        assert.equal(ask(host, { origin, ...NGINX }), "origin_forbidden", `${origin} ${host}`);
      }
    }
  }
});

Deno.test("ForeignPages serves web pages on names that nobody can register", () => {
  const labels = ["web", "my_app-1", "3f2a9c"];
  const names = ["host.docker.internal", "mac.local", "mac.local.", "shop.test", "nas.home.arpa"];
  const pages = [...labels, ...names].flatMap((host) => [`http://${host}:5173`, `https://${host}`]);
  const lookalikes = ["shop.test.example", "latest.example", "evil.attest", "myhome.arpa", "com."];
  const others = ["chrome-extension://abcdef", "moz-extension://a.test", "ftp://web", "web"];
  for (const ask of [onLoopback, everywhere]) {
    for (const origin of pages) {
      assert.equal(ask(HERE, { origin, ...CROSS_SITE }), "served", origin);
      assert.equal(ask("ursula.test:4437", { origin }), "served", origin);
    }
    for (const origin of [...lookalikes.map((host) => `http://${host}`), ...others]) {
      assert.equal(ask(HERE, { origin, ...CROSS_SITE }), "origin_forbidden", origin);
    }
  }
});

Deno.test("ForeignPages serves the server's own origin, unless it could be rebound to loopback", () => {
  const own = (ask: typeof onLoopback, host: string) => ask(host, { origin: `http://${host}` });
  for (const host of ["streams.example:4437", "streams.example:8080", "203.0.113.7:4437"]) {
    assert.equal(own(everywhere, host), "served", host);
  }
  const otherPort = { origin: "http://streams.example:3000" };
  assert.equal(everywhere("streams.example:4437", otherPort), "origin_forbidden");
  for (const host of ["host.docker.internal:4437", "mac.local:9000", "public.example:4437"]) {
    assert.equal(own(onLoopback, host), "served", host);
  }
  assert.equal(own(onLoopback, "evil.example:9000"), "origin_forbidden");
});

Deno.test("ForeignPages serves an app behind the same proxy", () => {
  for (const ask of [onLoopback, everywhere]) {
    for (const site of ["same-origin", "same-site"]) {
      for (const host of ["app.example", HERE]) {
        const headers = { origin: "https://app.example", "sec-fetch-site": site };
        assert.equal(ask(host, headers), "served", `${site} ${host}`);
      }
    }
    // For plain HTTP, and in old browsers.
    assert.equal(ask("app.example", { origin: "http://app.example" }), "served");
    assert.equal(ask("app.example", { origin: "http://app.example:8080" }), "served");
  }
  for (const host of [HERE, "upstream", "app.example:8080"]) {
    const ask = serverAt("127.0.0.1", 4437, false, "http://app.example:8080/streams");
    for (
      const headers of [{}, NGINX].map((more) => ({ origin: "http://app.example:8080", ...more }))
    ) {
      assert.equal(onLoopback(host, headers), "origin_forbidden", host);
      assert.equal(ask(host, headers), "served", host);
    }
  }
});

Deno.test("ForeignPages refuses a dotted Host with the server's port, only on loopback", () => {
  const local = ["a.localhost", "mac.local", "host.docker.internal", "localhost.", hostname()];
  const named = ["named.example", "PUBLIC.example.", "node1.example"];
  for (const host of [...local, ...named, "ursula", "203.0.113.7", "[::ffff:127.0.0.1]"]) {
    assert.equal(onLoopback(`${host}:4437`), "served", host);
  }
  for (const host of ["evil.example", "EVIL.example.", "a.local.evil.example", "10.0.0.5.a.io"]) {
    for (const proxied of [host, `${host}:443`, `${host}:44370`]) {
      assert.equal(onLoopback(proxied), "served", proxied);
      assert.equal(onLoopback(`${host}:4437`), "host_forbidden", host);
    }
    assert.equal(everywhere(`${host}:4437`), "served", host);
    assert.equal(serverAt("127.0.0.1", 80)(host), "host_forbidden", host);
  }
});

Deno.test("ForeignPages judges an element that embeds a stream by its Referer", () => {
  const embedded = { ...CROSS_SITE, "sec-fetch-mode": "no-cors" };
  assert.equal(onLoopback(HERE, { ...embedded, referer: "http://localhost:5173/" }), "served");
  const referer = "https://evil.example/";
  assert.equal(onLoopback(HERE, { ...embedded, referer }), "origin_forbidden");
  assert.equal(onLoopback(HERE, embedded), "origin_forbidden");
  const link = { ...CROSS_SITE, "sec-fetch-mode": "navigate", referer };
  assert.equal(onLoopback(HERE, link), "served");
});

const LOCAL_URL = "http://127.0.0.1:8000/streams";
const mounted = ["127.0.0.1", "::"].map((listen) => serverAt(listen, 4437, true, LOCAL_URL));

Deno.test("ForeignPages in an app serves exactly the origins that some server does", () => {
  const names = ["app.example", "app.example:4437", "app.example:8080", "localhost:3000", "web"];
  const origins = [...names, "evil.example", "[2606:4700::1]"].map((host) => `http://${host}`);
  const sites = ["same-origin", "same-site"].map((site) => ({ "sec-fetch-site": site }));
  for (const origin of [...origins, "https://named.example", "null"]) {
    for (const host of [...names, HERE, "[::1]:8000", "10.0.0.5:8000"]) {
      for (const more of [{}, CROSS_SITE, NGINX, { ...CROSS_SITE, ...NGINX }, ...sites]) {
        const headers = { origin, ...more };
        const isServed = [onLoopback, everywhere].some((ask) => ask(host, headers) === "served");
        for (const ask of mounted) {
          const expected = isServed ? "served" : "origin_forbidden";
          assert.equal(ask(host, headers), expected, JSON.stringify([host, headers]));
        }
      }
    }
  }
});

Deno.test("ForeignPages in an app serves any Host, and its pages under a rewritten URL", () => {
  const origin = "http://app.example:8000";
  for (const ask of mounted) {
    assert.equal(ask("app.example:4437"), "served");
    assert.equal(ask(HERE, { ...CROSS_SITE, "sec-fetch-mode": "no-cors" }), "served");
    assert.equal(ask("ursula", { origin, host: "app.example:8000" }), "served");
    assert.equal(ask("app.example:8000", { origin, host: "10.0.0.5:3000" }), "served");
    assert.equal(ask("ursula", { origin, host: "other.example", ...NGINX }), "origin_forbidden");
  }
});

Deno.test("ForeignPages in an app refuses other sites behind a proxy that replaces Host", () => {
  const ask = serverAt("127.0.0.1", 4437, true),
    other = { origin: "http://other.example", ...NGINX };
  const own = ["https://public.example", "https://named.example"];
  for (const host of [HERE, "upstream"]) {
    assert.equal(ask(host, other), "origin_forbidden", host);
    assert.equal(ask(host, { ...other, "sec-fetch-site": "same-origin" }), "served", host);
    for (const origin of [...own, "http://localhost:5173"]) {
      assert.equal(ask(host, { origin, ...NGINX }), "served", origin);
    }
  }
  assert.equal(ask("other.example", other), "served");
  for (const internal of [LOCAL_URL, "http://app:8000", "http://10.0.0.5", "http://app.internal"]) {
    assert.equal(serverAt("::", 4437, true, internal)(HERE, other), "origin_forbidden", internal);
  }
});

Deno.test("ForeignPages in an app refuses a rebound name if publicUrl and the caller are on loopback", () => {
  const appAt = (publicUrl: string) => serverAt("127.0.0.1", 4437, true, publicUrl);
  const REBOUND = "evil.example:8000", own = { origin: `http://${REBOUND}` };
  for (const host of ["127.0.0.1", "localhost", "app.localhost", "[::1]"]) {
    const ask = appAt(`http://${host}:8000/streams`);
    for (const caller of ["127.0.0.1", "::1", "::ffff:127.0.0.1"]) {
      assert.equal(ask(REBOUND, {}, caller), "host_forbidden", `${host} ${caller}`);
      assert.equal(ask(REBOUND, own, caller), "host_forbidden", `${host} ${caller}`);
      const named = ["localhost:8000", "mac.local:8000", "named.example:8000", "10.0.0.5:8000"];
      for (const name of [...named, "app.example", "app.example:4437"]) {
        assert.equal(ask(name, {}, caller), "served", name);
      }
    }
    for (const caller of [undefined, "172.17.0.1", "203.0.113.7"]) {
      assert.equal(ask(REBOUND, own, caller), "served", caller);
      assert.equal(ask(REBOUND, own, "::1"), "host_forbidden", caller);
    }
  }
  assert.equal(appAt("http://localhost/streams")("evil.example", {}, "::1"), "host_forbidden");
  assert.equal(appAt("http://app.example:8000")(REBOUND, {}, "::1"), "served");
});
