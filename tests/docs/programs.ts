/**
 * Checks for programs that some pages need and not every machine has.
 *
 * @module
 */

import { spawnSync } from "node:child_process";

/** Commands that are successful if the program exists and is new enough for its page. */
const CHECKS = {
  nginx: "command -v nginx",
  "Python 3.11 with venv":
    "python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))'",
  "Rust 1.88": "cargo --version | grep -E ' 1\\.(8[89]|9[0-9]|[0-9]{3})\\.'",
  "Go 1.23": "go version | grep -E 'go1\\.(2[3-9]|[3-9][0-9])'",
};

/** A program that not every machine has. */
export type Program = keyof typeof CHECKS;

/**
 * Returns a suffix for the name of a test that is skipped without this program, or an empty text if
 * it exists.
 */
export function missing(program: Program): string {
  const { status } = spawnSync("sh", ["-c", CHECKS[program]]);
  return status === 0 ? "" : ` (skipped: there is no ${program})`;
}
