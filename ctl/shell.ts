import process from "node:process";
import { quotedFor } from "../protocol/mod.ts";

/** Returns a name as one word of a command that the user may paste into a shell on this machine. */
export function shellWord(name: string, usesCmd: boolean = process.platform === "win32"): string {
  return quotedFor(usesCmd, name);
}
