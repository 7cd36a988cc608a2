/** Checks that `docs/security.md` is right about tokens. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { parseAuthFile } from "../../http/auth/auth_file.ts";
import { needsOf, routeOf } from "../../http/routes.ts";
import { readProjectFile } from "../conventions/source.ts";

const page = await readProjectFile("docs/security.md");

Deno.test("docs/security.md has a valid auth file", () => {
  const [, text = ""] = /^```jsonc auth\n([^]*?)^```$/m.exec(page) ?? [];
  const { tokens, issuers } = parseAuthFile(text);
  assert.deepEqual(tokens.map(({ name }) => name), ["ingest"]);
  const [, token = ""] = /SHA-256 of "([^"]+)"/.exec(text) ?? [];
  assert.deepEqual(
    Array.from(tokens[0]?.sha256 ?? []),
    Array.from(createHash("sha256").update(token).digest()),
  );
  assert.equal(issuers[0]?.scopesClaim, "scope");
});

/** All kinds of paths with their methods. */
const PATHS: readonly (readonly [path: string, methods: string])[] = [
  ["/healthz", "GET"],
  ["/readyz", "GET"],
  ["/metrics", "GET"],
  ["/__ursula/metrics", "GET"],
  ["/", "GET"],
  ["/orders", "GET PUT DELETE"],
  ["/orders/streams", "GET"],
  ["/orders/o-1", "GET HEAD PUT POST PATCH DELETE"],
  ["/orders/o-1/append-batch", "POST"],
  ["/orders/o-1/bootstrap", "GET"],
  ["/orders/o-1/snapshot", "GET HEAD"],
  ["/orders/o-1/snapshot/1", "GET HEAD PUT DELETE"],
  ["/v1/stream/orders/o-1", "GET HEAD PUT POST PATCH DELETE"],
  ["/v1/append-batch/orders/o-1", "POST"],
];

Deno.test("docs/security.md has the right permissions for each request of a client", () => {
  const rules = page.split("\n").map((line) => line.split("|").map((cell) => cell.trim()))
    .filter((cells) => cells.length === 5)
    .map(([, requests = "", scopes = "", bucket = ""]) => ({
      requests: Array.from(requests.matchAll(/`([^`]+)`/g), (match) => match[1]),
      scopes: Array.from(scopes.matchAll(/`(\w+)`/g), (match) => match[1]),
      bucket,
    }));
  // The row for a path has priority over the one for its method.
  const ruleOf = (...requests: string[]) =>
    requests.map((request) => rules.find((rule) => rule.requests.includes(request)))
      .find((rule) => rule !== undefined);
  for (const [path, methods] of PATHS) {
    for (const method of methods.split(" ")) {
      const said = ruleOf(`${method} ${path}`, method);
      const route = routeOf(path);
      assert.ok(said !== undefined && typeof route !== "string", `${method} ${path}`);
      const needs = needsOf(route, method, new Headers());
      assert.deepEqual(needs.flatMap(({ scopes }) => scopes), said.scopes, `${method} ${path}`);
      const buckets = said.bucket === "the one in the path" ? ["orders"] : [];
      assert.deepEqual(needs.flatMap(({ bucket }) => bucket ?? []), buckets, `${method} ${path}`);
    }
  }
  const fork = routeOf("/orders/o-1");
  assert.ok(typeof fork !== "string");
  const needs = needsOf(fork, "PUT", new Headers({ "stream-forked-from": "/sources/s-1" }));
  assert.deepEqual(needs.flatMap(({ scopes }) => scopes), ruleOf("Stream-Forked-From")?.scopes);
  assert.deepEqual(needs.map(({ bucket }) => bucket), ["orders", "sources"]);
});
