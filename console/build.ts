/**
 * Bundles the page of the console into `http/console/page.json`, which the server imports.
 *
 * ```sh
 * deno task console
 * ```
 *
 * @module
 */

import { hash } from "node:crypto";
import { fileURLToPath } from "node:url";
import { minify } from "terser";

const ROOT = fileURLToPath(new URL("../", import.meta.url));
/** The page contains everything in these directories except tests. */
const SOURCES = ["client", "console"];
/** Contains the text of each file. Deno and Node can both import JSON. */
const PAGE = "http/console/page.json";

/** Returns a hash of the page's sources. The page also contains it. */
export async function hashSources(): Promise<string> {
  const texts: string[] = [];
  for (const path of (await Array.fromAsync(SOURCES, filesIn)).flat().sort()) {
    texts.push(path, await Deno.readTextFile(ROOT + path));
  }
  return hash("sha256", texts.join("\0")).slice(0, 16);
}

async function filesIn(folder: string): Promise<string[]> {
  const entries = await Array.fromAsync(Deno.readDir(ROOT + folder));
  const files = entries.map(({ name, isDirectory }) => {
    const path = `${folder}/${name}`;
    return isDirectory ? filesIn(path) : /_test\.tsx?$/.test(name) ? [] : [path];
  });
  return (await Promise.all(files)).flat();
}

async function bundle(from: string): Promise<string> {
  const args = ["bundle", "--quiet", "--config", "tests/deno.json", "--platform", "browser"];
  const { success, stdout } = await new Deno.Command(Deno.execPath(), {
    args: [...args, "--minify", from],
    cwd: ROOT,
    stdin: "null",
    stderr: "inherit",
  }).output();
  if (!success) Deno.exit(1);
  return new TextDecoder().decode(stdout);
}

if (import.meta.main) {
  const page = await Deno.readTextFile(`${ROOT}console/index.html`);
  const files = {
    "index.html": page.replace("SOURCES", await hashSources()),
    // Terser saves another 5 kB after gzip.
    "app.js": (await minify(await bundle("console/app.tsx"), { module: true })).code,
    "search.js": await bundle("console/search/worker.ts"),
    "style.css": await bundle("console/style.css"),
  };
  await Deno.writeTextFile(ROOT + PAGE, JSON.stringify(files, null, 2) + "\n");
}
