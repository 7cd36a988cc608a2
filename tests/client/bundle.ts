/**
 * Creates programs for browsers.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";

const CONFIG = fileURLToPath(new URL("../deno.json", import.meta.url));

let client: Promise<string> | undefined;

/** Returns the whole client as one text. */
export function bundledClient(): Promise<string> {
  return client ??= bundle(new URL("../../client/mod.ts", import.meta.url));
}

/** Returns a module with everything that it imports as one text. */
export async function bundle(file: string | URL): Promise<string> {
  const path = file instanceof URL ? fileURLToPath(file) : file;
  const args = ["bundle", "--quiet", "--config", CONFIG, "--platform", "browser", path];
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
  const text = new TextDecoder();
  assert.ok(success, text.decode(stderr));
  return text.decode(stdout);
}
