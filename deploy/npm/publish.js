// @ts-check
/**
 * Runs `deno publish` with this script's arguments.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import process from "node:process";

/** From 2.9.10, `deno publish` downloads a program from GitHub, so a mirror of npm isn't enough. */
const VERSION = "2.9.9";

const command = ["npx --yes --prefer-offline", `deno@${VERSION} publish`, ...process.argv.slice(2)];
// On Windows, `npx` is a script of the shell.
process.exit(spawnSync(command.join(" "), { shell: true, stdio: "inherit" }).status ?? 1);
