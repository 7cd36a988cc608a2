/**
 * Runs programs on Node, with the JavaScript of React Native and Expo for `fetch`, signals, blobs,
 * streams and URLs. That comes from their packages. Only the native modules are stand-ins.
 *
 * @module
 */

import { fileURLToPath, pathToFileURL } from "node:url";
import { bundle } from "../../client/bundle.ts";
import { installedExpo } from "../../docs/expo/install.ts";
import { run } from "../../install/commands.ts";
import { installed } from "../launchers/install.ts";

/** Whose `fetch` is the global one. Only Expo's streams. */
export type AppFetch = "expo" | "react-native";

/** How to start a program as an app. */
export interface AppCommand {
  readonly command: readonly string[];
  readonly env: Record<string, string>;
}

/** Bundles the globals into a folder, and returns a function that turns a module into an app. */
export async function prepareApps(
  folder: string,
): Promise<(main: URL, fetch: AppFetch) => Promise<AppCommand>> {
  const node = await installed("node");
  const metro = fileURLToPath(new URL("./metro.js", import.meta.url));
  await Deno.copyFile(metro, `${folder}/metro.mjs`);
  await run(folder, [node, "metro.mjs", await installedExpo(), folder], { TMPDIR: folder });
  const preload = await writeBundle(new URL("./preload.ts", import.meta.url));

  async function writeBundle(module: URL): Promise<string> {
    const file = await Deno.makeTempFile({ dir: folder, suffix: ".mjs" });
    await Deno.writeTextFile(file, await bundle(module));
    return file;
  }

  return async (main, fetch) => ({
    command: [node, "--import", pathToFileURL(preload).href, await writeBundle(main)],
    env: { URSULA_TEST_APP_GLOBALS: `${folder}/globals.js`, URSULA_TEST_APP_FETCH: fetch },
  });
}
