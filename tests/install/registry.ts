/**
 * A JSR registry on loopback. It takes the upload of `deno publish`, and serves exactly those files.
 *
 * @module
 */

import { hash } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { ROOT, run } from "./commands.ts";

const PACKAGE = "/@ursula/server";
/** The command `deno publish`, in the version of Deno that is used for it. */
export const DENO_PUBLISH: readonly string[] = ["node", `${ROOT}deploy/npm/publish.js`];

/** A running registry. Deno uses it if its URL is in `JSR_URL`. */
export interface Registry extends AsyncDisposable {
  readonly url: string;
}

/** Starts a registry, and publishes this checkout to it. @param folder for the unpacked package */
export async function publishLocally(folder: string): Promise<Registry> {
  const files = new Map<string, string | Uint8Array<ArrayBuffer>>();
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (request) => {
    const { pathname } = new URL(request.url);
    if (request.method === "POST") {
      await Deno.writeFile(join(folder, "upload.tgz"), await request.bytes());
      return Response.json({ id: "1", status: "success", error: null });
    }
    if (pathname === "/api/scopes/ursula/packages/server") return Response.json({});
    const file = files.get(pathname);
    if (file === undefined) {
      return Response.json({ code: "notFound", message: "" }, { status: 404 });
    }
    const type = pathname.endsWith(".json") ? "application/json" : "text/typescript";
    return new Response(file, { headers: { "content-type": type } });
  });
  const url = `http://127.0.0.1:${server.addr.port}`;
  try {
    const flags = ["--token=none", "--allow-dirty", "--no-check", "--no-provenance"];
    await run(ROOT, [...DENO_PUBLISH, ...flags], { JSR_URL: url });
    await run(folder, ["sh", "-c", "mkdir package && tar -C package -xzf upload.tgz"]);
    for await (const [path, file] of filesOf(join(folder, "package"))) files.set(path, file);
  } catch (error) {
    await server.shutdown();
    throw error;
  }
  return { url, [Symbol.asyncDispose]: () => server.shutdown() };
}

/** The files of an unpacked package and its metadata, by their paths in the registry. */
async function* filesOf(root: string): AsyncGenerator<[string, string | Uint8Array<ArrayBuffer>]> {
  const { version, exports } = JSON.parse(await readFile(join(root, "deno.json"), "utf8"));
  const manifest: Record<string, object> = {};
  for (const entry of await readdir(root, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = `/${relative(root, join(entry.parentPath, entry.name))}`;
    const bytes = await Deno.readFile(root + path);
    manifest[path] = { size: bytes.length, checksum: `sha256-${hash("sha256", bytes)}` };
    yield [`${PACKAGE}/${version}${path}`, bytes];
  }
  yield [`${PACKAGE}/${version}_meta.json`, JSON.stringify({ exports, manifest })];
  yield [`${PACKAGE}/meta.json`, JSON.stringify({ versions: { [version]: {} } })];
}
