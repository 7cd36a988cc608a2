/**
 * What the test needs of an identity provider, and the examples of `docs/access.md`.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { bundle } from "../client/bundle.ts";
import { readProjectFile } from "../conventions/source.ts";

/** The lifetime of tokens. An answer in the test takes longer. */
export const TOKEN_SECONDS = 5;
/** The address of Ursula in the manual. */
export const MANUAL_URL = "http://127.0.0.1:4437";

/** A real identity provider on loopback. It also serves the app, which has no token route. */
export interface Login extends AsyncDisposable {
  /** The fields of its entry that differ from the one in the manual. */
  readonly entry: { readonly issuer: string; readonly audience: string; readonly jwks_url: string };
  /** The number of tokens that it has issued. */
  readonly issued: number;
  /** Opens the app, which sets `ursula` and `signOut()` in the page. Returns the user's ID. */
  signIn(page: Page, name: string, nodes: readonly string[]): Promise<string>;
  /** Creates an organization with these users, and returns its ID. */
  organize(users: readonly string[]): Promise<string>;
  removeMember(user: string): Promise<void>;
  /** Signs with a new key from now on. */
  rotate(): Promise<void>;
}

/** Returns the code block of a page that has this word after its language. */
export async function example(word: string, page = "docs/access.md"): Promise<string> {
  const fence = new RegExp(`^\`\`\`\\w+ ${word}\\n([^]*?)^\`\`\`$`, "m");
  return fence.exec(await readProjectFile(page))?.[1] ?? assert.fail(word);
}

/** Returns a page that runs this module, with the nodes that the test has put in `NODES`. */
export async function appOf(code: string): Promise<string> {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${folder}/app.ts`, code.replace(`"${MANUAL_URL}"`, "NODES"));
    const script = (await bundle(`${folder}/app.ts`)).replaceAll("</script", "<\\/script");
    return `<!doctype html><meta charset="utf-8"><script type="module">${script}</script>`;
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/** Opens a page of {@linkcode appOf}, and waits until it has its client. */
export async function openApp(page: Page, url: string, nodes: readonly string[]): Promise<void> {
  await page.addInitScript(`globalThis.NODES = ${JSON.stringify(nodes)}`);
  await page.goto(url);
  await page.waitForFunction("globalThis.ursula !== undefined");
}
