/**
 * Checks for programs that some tests need and not every machine has.
 *
 * @module
 */

import { spawnSync } from "node:child_process";

/** Commands that are successful if the program exists and can do what its tests need. */
const CHECKS = {
  "curl with HTTP/2": "curl --version | grep HTTP2",
  garage: "command -v garage",
  promtool: "command -v promtool",
  nginx: "command -v nginx",
  "Python 3.15 with venv":
    "python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))'",
  "Rust 1.100": "cargo --version | grep -E ' 1\\.[0-9]{3}\\.'",
  "Go 1.23": "go version | grep -E 'go1\\.(2[3-9]|[3-9][0-9])'",
  // Tries what `tests/network/` does, because a kernel or a container can forbid each step.
  "network namespace with iproute2 and nftables": `setpriv --pdeathsig KILL \
    unshare --map-root-user --net --pid --mount-proc --kill-child sh -ec '
      nsenter --target 1 --net --mount true
      ip link add bridge0 type bridge
      ip link add port1 master bridge0 type veth peer name eth0
      ip link set eth0 gso_max_segs 1
      nft "table ip probe { chain input {
        type filter hook input priority 0; numgen random mod 2 < 1 counter drop; }; }"'`,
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
