import assert from "node:assert/strict";
import type { Route } from "../protocol/mod.ts";
import { actionOf, joinRoutes, RouteCache, routeOf, unsupported } from "./routes.ts";
import { OPERATIONS } from "./exchange.ts";
import { operationOf } from "./guards.ts";

/** More than fit into the cache, so that many share a slot. */
const PATHS = 100_000;
const MIB = 1024 * 1024;

function routeTo(path: string): Route {
  const route = routeOf(path);
  assert.ok(typeof route === "object", path);
  return route;
}

Deno.test("joinRoutes() keeps the order of the rows, and throws if a pattern occurs twice", () => {
  assert.deepEqual(Object.keys(joinRoutes([{ "/b": {} }, { "/a": {} }])), ["/b", "/a"]);
  assert.throws(() => joinRoutes([{ "/a": {}, "/b": {} }, { "/b": {} }]), /the route \/b$/);
});

Deno.test("operationOf() returns the type of a request", () => {
  const rows: [method: string, path: string, live: string | undefined, name: string][] = [
    ["POST", "/demo/a", undefined, "append"],
    ["GET", "/demo/a", undefined, "read"],
    ["GET", "/demo/a", "sse", "sse"],
    ["GET", "/demo/a", "long-poll", "long_poll"],
    ["HEAD", "/demo/a", "sse", "head"],
    ["GET", "/demo/a/snapshot/0", undefined, "snapshot_read"],
    ["PUT", "/demo/a/snapshot/0", undefined, "snapshot_publish"],
    ["HEAD", "/demo/a/snapshot", undefined, "snapshot_read"],
    ["PUT", "/demo", undefined, "bucket_create"],
    ["GET", "/__ursula/metrics", undefined, "metrics"],
    ["PATCH", "/demo/a", undefined, "other"],
    ["DELETE", "/demo/streams", undefined, "other"],
    ["constructor", "/", undefined, "other"],
  ];
  for (const [method, path, live, name] of rows) {
    const route = routeTo(path);
    const found = operationOf(actionOf(route, method) ?? unsupported(route, method), live);
    assert.equal(OPERATIONS[found], name, `${method} ${path} ${live}`);
  }
});

Deno.test("a path is cached after two requests", () => {
  const routes = new RouteCache();
  for (const path of ["/demo/s", "/demo/t/append-batch", "/v1/stream/x%20y"]) {
    routes.of(path);
    const route = routes.of(path);
    assert.equal(typeof route, "object", path);
    assert.equal(routes.of(path), route, path);
  }
});

Deno.test("paths that share a slot are never confused", () => {
  const routes = new RouteCache();
  for (const round of ["to be forgotten", "anew"]) {
    for (let n = 0; n < PATHS; n++) {
      const path = `/demo/s${n}`;
      routes.of(path);
      routes.of(path);
      const route = routes.of(path);
      assert.ok(typeof route === "object", path);
      assert.equal(route.key, `demo/s${n}`, round);
    }
  }
});

Deno.test("only paths of streams are cached", () => {
  const routes = new RouteCache();
  for (const path of ["", "/", "/v1/stream/", "/demo", "/demo/%zz", "/demo/s/snapshot/0_1"]) {
    const expected = routeOf(path);
    assert.deepEqual(routes.of(path), expected, path);
    assert.deepEqual(routes.of(path), expected, path);
  }
  const path = "/demo/s/snapshot/0000000000000000_0000000000000001";
  routes.of(path);
  assert.notEqual(routes.of(path), routes.of(path), "each offset comes a few times only");
});

Deno.test("a cached path doesn't keep its URL in memory", () => {
  const routes = new RouteCache();
  const query = "x".repeat(60_000);
  const before = Deno.memoryUsage().heapUsed;
  for (let n = 0; n < 10_000; n++) {
    // Like in a request, where the URL is one piece of memory.
    const url = new TextDecoder().decode(new TextEncoder().encode(`/demo/stream-${n}?${query}`));
    for (let time = 0; time < 2; time++) routes.of(url.slice(0, url.indexOf("?")));
  }
  assert.ok(Deno.memoryUsage().heapUsed - before < 250 * MIB, "the URLs are 600 MB");
});
