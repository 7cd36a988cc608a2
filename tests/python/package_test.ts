/** The checks and tests in `python/`. */

import { createHash } from "node:crypto";
import { cached } from "../cached.ts";
import { start } from "../http/client.ts";
import { ENV, longPythonTest, PACKAGE, pythonTest, run } from "./environment.ts";

const ARGS = ["--core-count", "1"];
const sha256 = (token: string) => createHash("sha256").update(token).digest("hex");
const TOKENS = [
  { name: "owner", sha256: sha256("owner"), scopes: ["read", "write"], buckets: ["*"] },
  { name: "appender", sha256: sha256("appender"), streams: { "*/a": ["append"] } },
];

pythonTest("Ruff accepts the Python package", async (python) => {
  const files = ["--no-cache", "--config", "pyproject.toml", "."];
  await run([python, "-m", "ruff", "format", "--diff", ...files]);
  await run([python, "-m", "ruff", "check", ...files]);
});

pythonTest("mypy accepts the Python package in strict mode", async (python) => {
  await run([python, "-m", "mypy", "--cache-dir", python.replace(/bin\/python$/, "mypy")]);
});

pythonTest("the tests of the Python package pass", (python) => runTests(python, {}));

longPythonTest("they pass with the lowest versions of its dependencies", async (python) => {
  const project = await Deno.readTextFile(`${PACKAGE}/pyproject.toml`);
  const declared = project.slice(project.indexOf("dependencies =")).matchAll(/"(\w+)>=([\d.]+)/g);
  const lowest = Array.from(declared, ([, name, version]) => `${name}==${version}`);
  const folder = await cached(
    `python-lowest-${sha256(python + lowest).slice(0, 12)}`,
    async (folder) => {
      await run([python, "-m", "pip", "install", "--quiet", "--target", folder, ...lowest]);
    },
  );
  // Older versions of anyio leave a socket to the garbage collector if connecting is cancelled.
  await runTests(python, { PYTHONPATH: folder, PYTEST_ADDOPTS: "-W ignore::ResourceWarning" });
});

async function runTests(python: string, variables: Record<string, string>): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const file = resources.adopt(await Deno.makeTempFile(), (path) => Deno.remove(path));
  await Deno.writeTextFile(file, JSON.stringify({ tokens: TOKENS }));
  const open = resources.use(await start({ memory: true, args: ARGS }));
  const args = [...ARGS, "--auth-file", file];
  const guarded = resources.use(await start({ memory: true, args }));
  // Each client would load the system's certificates, which takes longer than most tests.
  const noAuthorities = { SSL_CERT_FILE: "", SSL_CERT_DIR: PACKAGE };
  const env = {
    ...ENV,
    ...noAuthorities,
    ...variables,
    URSULA_URL: open.url,
    URSULA_GUARDED_URL: guarded.url,
  };
  const pytest = (...args: string[]) =>
    run([python, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", ...args], { env });
  // These tests mostly wait.
  const halves = [pytest("tests/test_work.py"), pytest("--ignore", "tests/test_work.py")];
  await Promise.allSettled(halves);
  await Promise.all(halves);
}
