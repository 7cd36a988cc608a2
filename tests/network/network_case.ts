/**
 * Runs a test in Linux namespaces of its own.
 *
 * A process can't move all its threads to another network, so the test runs its file again, in a
 * child process. The user namespace gives that process the rights to set up its own network, and
 * none over the host's. It is the first process of a PID namespace, so when it ends for any reason,
 * the kernel kills all that it has started, and removes their networks, which have no names.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { missing } from "../docs/programs.ts";
import { Network } from "./network.ts";

/** Variables for the child process: the name of its test, and the network that it must not be in. */
const TEST_NAME = "URSULA_TEST_NETWORK_CASE";
const HOST_NETWORK = "URSULA_TEST_NETWORK_HOST";
/** A test that takes longer hangs. */
const TEST_MS_MAX = 600_000;
const CONFIG = fileURLToPath(new URL("../deno.json", import.meta.url));
const SERVER_MODULES = ["../../mod.ts", "../../server/worker.ts", "../../folds/worker.ts"]
  .map((path) => fileURLToPath(new URL(path, import.meta.url)));

/** Runs the command after it in new namespaces, and kills it when the caller dies. */
const ISOLATE: readonly string[] = [
  ...["setpriv", "--pdeathsig", "KILL"],
  ...["unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--kill-child"],
];

/**
 * Adds a test with an empty network. It is skipped where namespaces can't be created.
 *
 * @param file `import.meta` of the test file
 */
export function networkTest(
  file: ImportMeta,
  name: string,
  body: (network: Network) => Promise<void>,
): void {
  const chosen = Deno.env.get(TEST_NAME);
  if (chosen === undefined) {
    const skipped = missing("network namespace with iproute2 and nftables");
    Deno.test({ name: name + skipped, ignore: skipped !== "", fn: () => runChild(file, name) });
  } else if (chosen === name) {
    // The timer lets the rest of the test file define its constants.
    setTimeout(() => runBody(body));
  }
}

async function runChild(file: ImportMeta, name: string): Promise<void> {
  await cacheServer();
  const folder = await Deno.makeTempDir({ prefix: "ursula-network-" });
  // A proxy of the host can't be reached from the namespaces.
  const inherited = Object.entries(Deno.env.toObject()).filter(([key]) => !/_proxy$/i.test(key));
  const [program = "", ...args] = ISOLATE;
  const child = new Deno.Command(program, {
    args: [...args, Deno.execPath(), "run", "-A", "--config", CONFIG, file.url],
    clearEnv: true,
    env: {
      ...Object.fromEntries(inherited),
      [TEST_NAME]: name,
      [HOST_NETWORK]: currentNetwork(),
      TMPDIR: folder,
      DENO_NO_UPDATE_CHECK: "1",
      AWS_EC2_METADATA_DISABLED: "true",
    },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const timer = setTimeout(() => child.kill("SIGKILL"), TEST_MS_MAX);
  try {
    const { code, signal, stdout, stderr } = await child.output();
    const text = new TextDecoder();
    if (stdout.length > 0) console.log(text.decode(stdout).trimEnd());
    if (code !== 0) assert.fail(`ended with ${signal ?? code}\n${text.decode(stderr)}`);
    assert.equal(await Deno.readTextFile(`${folder}/passed`), name);
  } finally {
    clearTimeout(timer);
    await Deno.remove(folder, { recursive: true });
  }
}

async function runBody(body: (network: Network) => Promise<void>): Promise<never> {
  const host = Deno.env.get(HOST_NETWORK);
  assert.ok(host !== undefined && host !== currentNetwork(), "this is the network of the host");
  await body(await Network.create());
  // The exit code is also 0 if the body is never called.
  await Deno.writeTextFile(`${Deno.env.get("TMPDIR")}/passed`, Deno.env.get(TEST_NAME) ?? "");
  Deno.exit(0);
}

/** Downloads the server's packages, which the nodes can't do. */
async function cacheServer(): Promise<void> {
  const args = ["cache", "--quiet", "--frozen", ...SERVER_MODULES];
  const cwd = new URL("../../", import.meta.url);
  const { success, stderr } = await new Deno.Command(Deno.execPath(), { args, cwd }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
}

function currentNetwork(): string {
  return Deno.readLinkSync("/proc/self/ns/net");
}
