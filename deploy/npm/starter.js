// @ts-check
/**
 * Creates a project from `deploy/starter` in a new folder. This is `npm run starter FOLDER`.
 *
 * @module
 */

import { execSync } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, readdir, readFile, rename } from "node:fs/promises";
import { join, resolve } from "node:path";
import process from "node:process";
import { quotedFor } from "../../protocol/shell.ts";
import { ROOT, write } from "./convert.js";

const [, , name] = process.argv;
if (name === undefined) fail("name a folder, as in: npm run starter my-chat");
// npm runs scripts in the checkout, and says where it was started.
const project = resolve(process.env.INIT_CWD ?? ".", name);
if (existsSync(project)) fail(`${project} already exists; name a new folder`);

await import("./pack.js");
await cp(join(ROOT, "deploy/starter"), project, { recursive: true });
// With its real name, Deno would take the folder for another project, with other settings.
await rename(join(project, "package.template.json"), join(project, "package.json"));

// With copies of the packages, the project also installs on machines without this checkout.
const manifest = JSON.parse(await readFile(join(project, "package.json"), "utf8"));
for (const file of await readdir(join(ROOT, "dist/packages"))) {
  const [, part] = /^ursula-(adapters|client|server)-/.exec(file) ?? [];
  if (part === undefined) continue;
  await cp(join(ROOT, "dist/packages", file), join(project, "vendor", file));
  manifest.dependencies[`@ursula/${part}`] = `file:vendor/${file}`;
}
await write(join(project, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
await write(join(project, ".gitignore"), "node_modules/\ndist/\ndata/\nbackup/\n.env\n");
execSync("npm install --no-audit --no-fund", { cwd: project, stdio: "inherit" });
const folder = quotedFor(process.platform === "win32", name);
console.log(`\nYour chat is ready:\n\n  cd ${folder}\n  npm test\n  npm start`);

/**
 * @param {string} problem
 * @returns {never}
 */
function fail(problem) {
  console.error(problem);
  process.exit(1);
}
