import { readProjectFile } from "../conventions/source.ts";

const ROOT = new URL("../../", import.meta.url);

/**
 * Configures a directory so that its programs can import this checkout as its packages, and those
 * of the tests.
 */
export async function writeDenoConfig(folder: string): Promise<void> {
  const { unstable, nodeModulesDir, allowScripts } = JSON.parse(
    await readProjectFile("deno.json"),
  );
  const { imports, compilerOptions } = JSON.parse(await readProjectFile("tests/deno.json"));
  const { jsx, jsxImportSource } = compilerOptions;
  const own: [string, string][] = [];
  for (const place of ["", "client/", "adapters/"]) {
    const { name, exports } = JSON.parse(await readProjectFile(`${place}deno.json`));
    const entries = typeof exports === "string" ? { ".": exports } : exports;
    for (const [entry, path] of Object.entries<string>(entries)) {
      own.push([name + entry.slice(1), new URL(place + path.slice(2), ROOT).href]);
    }
  }
  const config = {
    imports: { ...imports, ...Object.fromEntries(own) },
    // With other options for JSX, Deno would compile all source again, and replace its cache.
    compilerOptions: { jsx, jsxImportSource },
    unstable,
    nodeModulesDir,
    allowScripts,
  };
  await Deno.writeTextFile(`${folder}/deno.json`, JSON.stringify(config));
  await Deno.copyFile(new URL("tests/deno.lock", ROOT), `${folder}/deno.lock`);
}
