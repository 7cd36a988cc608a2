/**
 * Connects the TypeScript driver to standard input and output.
 *
 * @module
 */

import process from "node:process";
import { createInterface } from "node:readline";
import type { TypeScriptDriver } from "./typescript.ts";

/** Runs the commands on standard input, and ends the process after the last one. */
export function serveStdio(driver: TypeScriptDriver): void {
  createInterface({ input: process.stdin })
    .on("line", (line) => driver.handle(line, (output) => process.stdout.write(`${output}\n`)))
    .on("close", () => process.exit());
}
