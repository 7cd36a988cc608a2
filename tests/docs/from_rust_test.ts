/** Checks that everything in `docs/from-rust-ursula.md` about this server exists. */

import assert from "node:assert/strict";
import { buildProgram } from "../../ctl/program.ts";
import { adminRoute } from "../../http/admin/routes.ts";
import { envName, OPTION_KEYS, OPTIONS } from "../../node/config/options.ts";
import { routeOf } from "../../http/routes.ts";
import { SHARED_STORE } from "../fixtures/cold_reads.ts";
import { GivenStore } from "../fixtures/cold_store.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { readProjectFile } from "../conventions/source.ts";

const page = await readProjectFile("docs/from-rust-ursula.md");

/** All code on the page, except in columns about the other server. */
const named = page.split("\n").flatMap((line) => {
  const cells = line.split("|");
  const ours = cells.length > 1 ? cells.at(-2) ?? "" : line;
  return Array.from(ours.matchAll(/`([^`]+)`/g), ([, code = ""]) => code);
});

const options = OPTION_KEYS.map((key) => OPTIONS[key]);

Deno.test("docs/from-rust-ursula.md only contains existing flags and variables", () => {
  const program = buildProgram(() => {
    throw new Error("nothing is run here");
  });
  const ofCtl = program.commands.flatMap(({ options }) => options.map(({ long }) => long));
  const ofServer = options.filter(({ secret }) => !secret).map(({ flag }) => `--${flag}`);
  const known = new Set([...ofServer, ...ofCtl]);
  const ours = named.flatMap((code) => code.match(/--[a-z-]+/g) ?? []);
  assert.ok(ours.length >= 10);
  for (const flag of ours) assert.ok(known.has(flag), flag);
  const variables = options.map(({ flag }) => envName(flag));
  for (const name of named.filter((code) => code.startsWith("URSULA_"))) {
    const isThere = name.endsWith("*")
      ? variables.some((variable) => variable.startsWith(name.slice(0, -1)))
      : variables.includes(name);
    assert.ok(isThere, name);
  }
});

Deno.test("docs/from-rust-ursula.md only contains existing routes", () => {
  const routes = named.flatMap((code) => /^(?:GET )?(\/\S*)$/.exec(code)?.[1] ?? [])
    .filter((route) => route !== "/retention");
  assert.ok(routes.length > 6);
  for (const route of routes) {
    const path = route.replace("{offset}", "1").replaceAll(/\{(\w+)\}/g, "$1");
    const found = [routeOf(path), adminRoute(path, 1)];
    assert.ok(found.some((one) => typeof one !== "string"), route);
  }
  assert.equal(routeOf("/bucket/stream/retention/1"), "not_found");
});

Deno.test("docs/from-rust-ursula.md only contains existing metrics", async () => {
  const { ask, close } = await givenPlane({}, { cold: SHARED_STORE }, new GivenStore());
  const metrics = await (await ask("GET", "/__ursula/metrics")).json();
  await close();
  const paths = named.filter((code) => /^[a-z_]+(?:\[\])?\.[a-z_]+$/.test(code));
  assert.ok(paths.length >= 7);
  for (const path of paths) {
    let value = metrics;
    for (const key of path.replaceAll("[]", ".0").split(".")) value = value?.[key];
    assert.notEqual(value, undefined, path);
  }
});
