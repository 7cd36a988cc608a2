/**
 * Uses the installed client and adapters in a project with CommonJS.
 *
 * @module
 */

import assert from "node:assert/strict";
import adapters from "../../adapters/deno.json" with { type: "json" };
import client from "../../client/deno.json" with { type: "json" };
import { startServer } from "../server.ts";
import { run } from "./commands.ts";

const ENTRY_POINTS = [client, adapters].flatMap(({ name, exports }) =>
  Object.keys(exports).map((entry) => name + entry.slice(1))
);
const INSTALL = ["npm", "install", "--no-audit", "--no-fund"];
const TSC = [
  "node_modules/.bin/tsc",
  "--strict",
  "--skipLibCheck",
  "--target",
  "es2022",
];

/** Reading and appending load further modules when they are first needed. */
const APP = `
import { Ursula, UrsulaError } from "@ursula/client";
export async function use(url: string, name: string): Promise<string> {
  const stream = new Ursula(url).stream<{ item: string }>("shop/" + name);
  const missing = await stream.append({ item: "early" }).catch((error: unknown) => error);
  await stream.create();
  await stream.append({ item: "tea" });
  for await (const { item } of stream.open()) return item + " " + (missing instanceof UrsulaError);
  // @ts-expect-error: the package has real types
  return stream.append({ item: 1 });
}
`;
const TYPES = ENTRY_POINTS.map((name, at) => `export type T${at} = typeof import("${name}");`);

const JEST = `
const { Ursula } = require("@ursula/client");
test("a stream", async () => {
  expect(await require("./app.js").use(process.env.URL, "jest")).toBe("tea true");
});
test("an adapter", () => expect(require("@ursula/adapters/mcp").createEventStore).toBeDefined());
test("a response that breaks off", async () => {
  const front = require("node:http").createServer((_, response) => {
    response.writeHead(200, { "content-type": "application/json", "stream-next-offset": "1" });
    response.write("[", () => response.destroy());
  });
  await new Promise((resolve) => front.listen(0, "127.0.0.1", resolve));
  let isFirst = true;
  const ursula = new Ursula(process.env.URL, {
    fetch(url, init) {
      if (!isFirst || !url.includes("live=")) return fetch(url, init);
      isFirst = false;
      ursula.stream("shop/jest").append("late");
      return fetch("http://127.0.0.1:" + front.address().port);
    },
  });
  try {
    for await (const message of ursula.stream("shop/jest").open()) if (message === "late") break;
  } finally {
    front.close();
  }
  expect(isFirst).toBe(false);
}, 60000);
`;

/** @param project a folder in which both packages are installed */
export async function useCommonJs(test: Deno.TestContext, project: string): Promise<void> {
  await using server = await startServer({ memory: true, args: ["--core-count", "1"] });
  // TypeScript 5 is the last version in which "module": "commonjs" ignores `exports`.
  await run(project, [...INSTALL, "typescript@5.9", "yjs@13", "y-protocols@1"]);
  await Deno.writeTextFile(`${project}/app.ts`, APP + TYPES.join("\n"));

  for (const module of ["node16", "commonjs"]) {
    await test.step(`TypeScript finds all entry points with "module": "${module}"`, async () => {
      await run(project, [...TSC, "--module", module, "app.ts"]);
    });
  }

  for (const [at, flags] of [[], ["--no-experimental-require-module"]].entries()) {
    const node = (program: string) => run(project, ["node", ...flags, "--eval", program]);
    await test.step(`require() works in ${["node", ...flags].join(" ")}`, async () => {
      const app = `require("./app.js").use("${server.url}", "${at}").then(console.log)`;
      assert.equal(await node(app), "tea true\n");
      // Documents of one build of Yjs don't work with the other.
      const yjs = `require("yjs"); console.error = console.log; require("@ursula/adapters/yjs")`;
      assert.equal(await node(yjs), "");
    });
  }

  await test.step("Jest works with its defaults", async () => {
    await run(project, [...INSTALL, "jest@30"]);
    await Deno.writeTextFile(`${project}/app.test.js`, JEST);
    await run(project, ["node_modules/.bin/jest"], { URL: server.url });
  });
}
