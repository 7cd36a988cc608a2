/** Checks that the OpenAPI documents have everything. `tests/http/described.ts` checks that they are true. */

import assert from "node:assert/strict";
import { ADMIN_API, CLIENT_API } from "../../http/openapi/apis.ts";
import { documentOf, type OperationObject } from "../../http/openapi/document.ts";
import { errorsOf } from "../../http/openapi/errors.ts";
import { routeOf } from "../../http/routes.ts";
import { ALLOWED_REQUEST_HEADERS, ERROR_CODES, EXPOSED_HEADERS } from "../../protocol/mod.ts";
import { listedErrors } from "../../docs/generators/errors_page.ts";
import { importsOf } from "./imports.ts";
import { isTestFile, readProjectFile, sourceFiles } from "./source.ts";

const APIS = [CLIENT_API, ADMIN_API];
const ADD = "describe them in the rows of their routes";

function operationsOf(api = CLIENT_API): [path: string, OperationObject][] {
  return Object.entries(documentOf(api, "").paths).flatMap(([path, item]) =>
    Object.values(item).map((operation): [string, OperationObject] => [path, operation])
  );
}

for (const api of APIS) {
  Deno.test(`each operation of ${api.title} has its own id, and explains its parameters`, () => {
    const operations = operationsOf(api);
    const ids = operations.map(([, { operationId }]) => operationId);
    assert.deepEqual(ids, [...new Set(ids)]);
    for (const [path, { operationId, summary, parameters }] of operations) {
      assert.notEqual(summary, "", operationId);
      const inPath = parameters.filter((one) => one.in === "path").map(({ name }) => `{${name}}`);
      assert.deepEqual(inPath, path.match(/\{\w+\}/g) ?? [], operationId);
      const names = parameters.map((one) => `${one.in} ${one.name?.toLowerCase()}`);
      assert.deepEqual(names, [...new Set(names)], operationId);
      assert.deepEqual(parameters.filter(({ description }) => !description), [], operationId);
    }
  });
}

Deno.test("each path for clients leads to its route if a client encodes the slashes in names", () => {
  for (const { route, method, path } of CLIENT_API.endpoints) {
    const found = routeOf(
      path.replace(/\{(stream|path)\}/, "a%2Fb").replace(/\{\w+\}/g, "demo"),
      true,
    );
    assert.ok(typeof found === "object", path);
    assert.equal(`${method} ${found.pattern}`, route);
    if (path.includes("{stream}")) assert.equal(found.key, "demo/a/b", path);
  }
});

Deno.test("all headers of the protocol and all parameters of queries are described", async () => {
  const operations = operationsOf().map(([, operation]) => operation);
  const asked = operations.flatMap(({ parameters }) => parameters.map(({ name = "" }) => name));
  const sent = operations.flatMap(({ responses }) =>
    Object.values(responses).flatMap(({ headers = {} }) => Object.keys(headers))
  );
  const missing = (wanted: readonly string[], described: string[]) =>
    wanted.filter((name) => !described.some((one) => one.toLowerCase() === name));
  const isOwn = (name: string) => /^(?:stream|producer)-/.test(name);
  // Pages may send and read a few that only the other direction uses.
  const both = [...asked, ...sent];
  assert.deepEqual(
    missing([...ALLOWED_REQUEST_HEADERS, ...EXPOSED_HEADERS].filter(isOwn), both),
    [],
    ADD,
  );
  const source = await readProjectFile("protocol/query.ts");
  const parsed = Array.from(source.matchAll(/case "([a-z_]+)":/g), ([, name = ""]) => name);
  assert.ok(parsed.includes("offset"));
  // `token` is a security scheme.
  assert.deepEqual(missing(parsed, [...asked, "token"]), [], ADD);
});

Deno.test("each error code belongs to an operation", () => {
  const described = APIS.flatMap(({ endpoints }) => endpoints).flatMap((endpoint) => {
    const errors = [...endpoint.action.errors ?? [], ...endpoint.alias?.errors ?? []];
    return errorsOf(endpoint, { ...endpoint.action, errors }).map(({ own }) => own);
  });
  // Programs can still name these two, but the server sends `invalid_path` and `invalid_json`.
  const unused = ["invalid_stream_id", "json_too_deep"];
  assert.deepEqual(ERROR_CODES.filter((code) => !described.includes(code)), unused, ADD);
});

Deno.test("the reference says what to do about each error", () => {
  const silent = Object.values(listedErrors()).flat().filter(({ remedy }) => remedy === undefined);
  assert.deepEqual(
    silent.map(({ code }) => code),
    [],
    "add it to the message, or to error_advice.ts",
  );
});

Deno.test("no document is built when a server starts", async () => {
  const isLazy = (path = "") => /^http\/openapi\/(?:apis|document)/.test(path);
  const eager = (await sourceFiles()).filter(({ path }) =>
    !isTestFile(path) && !path.startsWith("docs/") && !isLazy(path)
  )
    .flatMap((file) =>
      importsOf(file).filter(({ path, specifier }) =>
        isLazy(path) && !file.code.includes(`import("${specifier}")`)
      )
        .map(({ line }) => `${file.path}:${line}`)
    );
  assert.deepEqual(eager, []);
});

// openapi-python-client would leave out the whole operation.
Deno.test("no request header has a format that generators turn into a date", () => {
  const dated = APIS.flatMap(operationsOf).flatMap(([, { parameters }]) => parameters)
    .filter((one) => one.in === "header" && JSON.stringify(one).includes('"format":"date'));
  assert.deepEqual(dated.map(({ name }) => name), []);
});

Deno.test("a JSON body with alternatives has a schema from which generators make a type", () => {
  const untyped = APIS.flatMap(operationsOf).filter(([, { requestBody }]) => {
    const { "application/json": json, ...others } = requestBody?.content ?? {};
    const keywords = Object.keys(json?.schema ?? {}).filter((name) => name !== "description");
    return json !== undefined && Object.keys(others).length > 0 && keywords.length === 0;
  });
  assert.deepEqual(untyped.map(([, { operationId }]) => operationId), [], "use anyJson()");
});
