/** Builds root file systems without changing the host. @module */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cached } from "../../cached.ts";
import { ROOT } from "../../install/commands.ts";
import { nodePath } from "../../nodejs/path.ts";

type Variables = Readonly<Record<string, string>>;

/** Starts a script in its own mount and process namespaces, which end with this process. */
export function spawnIsolated(cwd: string, script: string, env: Variables = {}): Deno.ChildProcess {
  const unshare = ["unshare", "--pid", "--mount-proc", "--kill-child"];
  return new Deno.Command("setpriv", {
    args: ["--pdeathsig", "KILL", ...unshare, "bash", "-euo", "pipefail", "-c", script],
    cwd,
    env: { CHECKOUT: ROOT, ...env },
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
}

/** Kills a script of {@linkcode spawnIsolated} with all its processes, unless it has ended. */
export async function destroy(child: Deno.ChildProcess): Promise<void> {
  try {
    child.kill("SIGKILL");
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
  }
  await child.status;
}

/** Runs a script like {@linkcode spawnIsolated}, and returns its output. @throws if it fails */
export async function isolated(cwd: string, script: string, env?: Variables): Promise<string> {
  const child = spawnIsolated(cwd, script, env);
  await child.stdin.close();
  const { success, stdout, stderr } = await child.output();
  const text = new TextDecoder();
  assert.ok(success, `${script}\n${text.decode(stdout)}\n${text.decode(stderr)}`);
  return text.decode(stdout).trim();
}

/**
 * Returns a cached folder with a minimal Debian, these packages, Node and npm. It has the host's
 * release, mirrors and certificate authorities.
 */
export async function debian(packages: readonly string[]): Promise<string> {
  const script = String.raw`
    . /etc/os-release
    apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' 'Origin: Debian' | sort -u > sources
    [ -s sources ] || { echo "apt knows no Debian mirror: run apt-get update"; exit 1; }
    mmdebstrap --variant=minbase --include=${[
      "apt",
      "libatomic1",
      ...packages,
    ]} "$VERSION_CODENAME" root - < sources
    install -D -m 644 {,root}/etc/ssl/certs/ca-certificates.crt
    cd root/usr/local
    cp "$NODE" bin/node
    mkdir -p lib/node_modules
    cp -rL "$(dirname "$(readlink -f "$(command -v npm)")")/.." lib/node_modules/npm
    ln -s ../lib/node_modules/npm/bin/npm-cli.js bin/npm
    echo "registry=$(npm config get registry)" > etc/npmrc
    echo cafile=/etc/ssl/certs/ca-certificates.crt >> etc/npmrc`;
  const hash = createHash("sha256").update(script).digest("hex").slice(0, 12);
  const folder = await cached(`debian-${hash}`, async (building) => {
    await isolated(building, script, { NODE: nodePath() });
  });
  return `${folder}/root`;
}
