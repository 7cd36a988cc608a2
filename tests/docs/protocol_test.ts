/** Checks that `docs/protocol.md` lists every route, header and parameter of the OpenAPI document. */

import assert from "node:assert/strict";
import { CLIENT_API } from "../../http/openapi/apis.ts";
import { documentOf } from "../../http/openapi/document.ts";
import { readProjectFile } from "../conventions/source.ts";

const { paths, webhooks } = documentOf(CLIENT_API, "");
const page = await readProjectFile("docs/protocol.md");
const codeSpans = Array.from(page.matchAll(/`([^`]+)`/g), ([, code = ""]) => code);

Deno.test("docs/protocol.md lists exactly the routes that exist", () => {
  const routes = Object.entries(paths).flatMap(([path, item]) =>
    Object.keys(item).map((method) => `${method.toUpperCase()} ${abbreviate(path)}`)
  );
  const existing = new Set(routes);
  const listed = new Set(codeSpans.flatMap(expandMethods));
  assert.deepEqual([...existing.symmetricDifference(listed)], []);
});

Deno.test("docs/protocol.md lists every header and query parameter", () => {
  const operations = Object.values({ ...paths, ...webhooks }).flatMap((item) =>
    Object.values(item)
  );
  const names = operations.flatMap(({ parameters, responses }) => [
    ...parameters.filter((parameter) => parameter.in === "header").map(({ name }) => name),
    ...parameters.filter((parameter) => parameter.in === "query").map(({ name }) => `?${name}`),
    ...Object.values(responses).flatMap(({ headers = {} }) => Object.keys(headers)),
  ]);
  assert.deepEqual([...new Set(names).difference(new Set(codeSpans))], []);
});

/** Applies the page's abbreviations to a path. */
function abbreviate(path: string): string {
  return path.replace(/^(\/v1\/stream)?\/\{bucket\}\/\{stream\}/, "STREAM")
    .replace(/^\/(v1\/stream|\{bucket\})\/__ds/, "DS");
}

/** Expands `GET/PUT /path` to one route per method. Other code spans have no routes. */
function expandMethods(code: string): string[] {
  const [, methods, path] = /^([A-Z/]+) (\S+)$/.exec(code) ?? [];
  return methods?.split("/").map((method) => `${method} ${path}`) ?? [];
}
