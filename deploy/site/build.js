// @ts-check
/**
 * Builds the manual as a static site in `dist/site`. This is `npm run site`. Its arguments go to
 * `vitepress build`, such as `--base /ursula/`.
 *
 * @module
 */

import { execSync, spawnSync } from "node:child_process";
import { cp, mkdtemp, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { ROOT, writeJson } from "../npm/convert.js";
import { copyPages, sidebar } from "./pages.js";

const HERE = join(ROOT, "deploy/site");

// VitePress is installed outside the checkout, where nothing else can pick it up.
const work = await realpath(await mkdtemp(join(tmpdir(), "ursula-site-")));
try {
  await copyPages(join(work, "pages"));
  const settings = { outDir: join(ROOT, "dist/site"), sidebar: await sidebar() };
  await writeJson(join(work, ".vitepress/settings.json"), settings);
  await cp(join(HERE, "config.js"), join(work, ".vitepress/config.js"));
  for (const name of ["package.json", "package-lock.json"]) {
    await cp(join(HERE, name), join(work, name));
  }
  execSync("npm ci --prefix . --ignore-scripts --prefer-offline --no-audit", { cwd: work });
  const vitepress = join(work, "node_modules/vitepress/bin/vitepress.js");
  const args = [vitepress, "build", work, ...process.argv.slice(2)];
  process.exitCode = spawnSync(process.execPath, args, { stdio: "inherit" }).status ?? 1;
} finally {
  await rm(work, { recursive: true });
}
