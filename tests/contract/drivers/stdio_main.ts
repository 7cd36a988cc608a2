/** The TypeScript driver as a program for Node, Deno and Bun. */

import process from "node:process";
import { createInterface } from "node:readline";
import { TypeScriptDriver } from "./typescript.ts";

const driver = new TypeScriptDriver();
createInterface({ input: process.stdin })
  .on("line", (line) => driver.handle(line, (output) => process.stdout.write(`${output}\n`)))
  .on("close", () => process.exit());
