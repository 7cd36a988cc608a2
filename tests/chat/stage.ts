/**
 * The starter as it runs in production, with the client and the adapters of this checkout: its
 * backend on Node, a server with a disk, a model, and a browser. All stories share it.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { cp, mkdir, readdir, readFile, symlink, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import process from "node:process";
import { createInterface } from "node:readline";
import type { Browser, BrowserContext } from "playwright-core";
import { Ursula } from "../../client/mod.ts";
import { cached } from "../cached.ts";
import { freePorts } from "../cluster/ports.ts";
import { launchBrowser } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { ROOT, run } from "../install/commands.ts";
import { nodePath } from "../nodejs/path.ts";
import { type ServerProcess, startServer } from "../server.ts";
import { Operator } from "./operator.ts";
import { Provider } from "./provider.ts";

const STARTER = `${ROOT}deploy/starter`;
const NODE = nodePath();
/** Pages and backends end before optimized code has paid for its compilation. */
const V8_FLAGS = ["--max-optimized-bytecode-size=0", "--no-maglev", "--single-threaded-gc"];
/** Node only saves what it has compiled when it exits, which a crash doesn't allow. */
const SAVE_CACHE = `import { flushCompileCache } from "node:module";
setInterval(flushCompileCache, 1000).unref();`;
const NODE_FLAGS = [...V8_FLAGS, `--import=data:text/javascript,${encodeURIComponent(SAVE_CACHE)}`];
/** Stories only read the DOM, so the headless shell needn't draw it. */
const BROWSER_FLAGS = [
  ...["--enable-begin-frame-control", "--run-all-compositor-stages-before-draw"],
  ...["--in-process-gpu", `--js-flags=${V8_FLAGS.join()}`],
];

export class Stage implements AsyncDisposable {
  readonly provider = new Provider();
  /** The orders that the backend has refunded. */
  readonly refunds: string[] = [];
  /** What the backend has written to standard error. */
  log = "";
  url = "";
  serverUrl = "";
  /** May do anything. */
  operatorToken = "";
  /** The app's folder, which is deleted at the end. */
  folder = "";
  #env: Record<string, string> = {};
  #browser: Browser | undefined;
  readonly #devices: BrowserContext[][] = [];
  #backend: ChildProcess | undefined;
  #server: ServerProcess | undefined;
  readonly #stack = new AsyncDisposableStack();

  static async start(): Promise<Stage> {
    const stage = new Stage();
    try {
      await stage.#start();
      return stage;
    } catch (error) {
      await stage[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const stack = this.#stack;
    const folder = this.folder = await Deno.makeTempDir({ prefix: "ursula-chat-" });
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    await build(folder);
    const [port = 0, serverPort = 0] = freePorts(2);
    this.url = `http://127.0.0.1:${port}`;
    this.serverUrl = `http://127.0.0.1:${serverPort}`;
    // The first node that the app knows is always down.
    const broken = createServer((socket) => socket.destroy());
    await once(broken.listen(0, "127.0.0.1"), "listening");
    stack.defer(() => new Promise((resolve) => broken.close(() => resolve())));
    const brokenUrl = `http://127.0.0.1:${(broken.address() as AddressInfo).port}`;
    this.#env = {
      PORT: String(port),
      URSULA_URL: `${brokenUrl}, ${this.serverUrl}`,
      OPENAI_API_KEY: "none",
      OPENAI_BASE_URL: await this.provider.listen(),
      QUESTIONS_PER_MINUTE: "1000",
      SILENCE_MS: "800",
      // Stories end their answers, so a busy machine must not reach this.
      GRACE_MS: "600000",
      NODE_COMPILE_CACHE: `${folder}/compiled`,
    };
    stack.use(this.provider);
    stack.defer(() => this.endBackend("SIGKILL"));
    // This writes the auth file.
    await this.startBackend();
    this.operatorToken = await readFile(`${folder}/data/operator-token`, "utf8");
    const [client, admin] = [`127.0.0.1:${serverPort}`, `127.0.0.1:${serverPort + 1}`];
    this.#server = stack.use(await this.#startServer("--listen", client, "--admin-listen", admin));
    this.#browser = stack.use(await launchBrowser(undefined, BROWSER_FLAGS));
  }

  #startServer(...args: string[]): Promise<ServerProcess> {
    const small = ["--core-count", "1", "--raft-group-count", "4"];
    // `Operator.expire()` needs retention to cut at an exact event, which it only does in memory.
    const hot = ["--cold-flush-interval-ms", "1h"];
    return startServer({
      args: [...args, ...small, ...hot, "--auth-file", `${this.folder}/data/auth.json`],
    });
  }

  /** Starts an empty server that accepts the same tokens. */
  startStandby(): Promise<ServerProcess> {
    return this.#startServer();
  }

  get operator(): Operator {
    return new Operator(new Ursula(this.serverUrl, { token: this.operatorToken }));
  }

  /** Logs a user in on these devices, and returns a client with their token. */
  async logIn(user: string, devices: readonly BrowserContext[]): Promise<Ursula> {
    const { url } = this;
    const body = new URLSearchParams({ user, password: "demo" });
    const headers = { origin: url };
    const login = await fetch(`${url}/api/login`, { method: "POST", body, headers });
    const [cookie = ""] = login.headers.get("set-cookie")?.split(";") ?? [];
    const [name = "", value = ""] = cookie.split("=");
    for (const device of devices) await device.addCookies([{ name, value, url }]);
    const session = await (await fetch(`${url}/api/session`, { headers: { cookie } })).json();
    return new Ursula(session.ursulaUrls, { token: session.token });
  }

  /** Returns two browsers that share nothing. Later stories reuse them, with their caches. */
  async devicesOf(player: number): Promise<BrowserContext[]> {
    const browser = this.#browser ?? assert.fail("the stage has started");
    const create = () => browser.newContext({ viewport: { width: 360, height: 320 } });
    return this.#devices[player] ??= [await create(), await create()];
  }

  /** Does nothing if it runs. @param serverUrl replaces its addresses of Ursula from now on */
  async startBackend(serverUrl?: string): Promise<void> {
    if (this.#backend) return;
    if (serverUrl) this.#env.URSULA_URL = serverUrl;
    const options = { cwd: this.folder, env: this.#env };
    const child = this.#backend = spawn(
      NODE,
      [...NODE_FLAGS, "main.ts"],
      options,
    );
    child.stderr.on("data", (data) => this.log += data);
    const lines = createInterface(child.stdout).on("line", (line) => {
      const [, order] = /^Refunded order (.*)/.exec(line) ?? [];
      if (order) this.refunds.push(order);
    });
    await Promise.race([once(lines, "line"), once(child, "exit")]);
    assert.equal(child.exitCode, null, this.log);
  }

  /** Runs another backend until it reports a problem. Returns that, and whether it has started. */
  async problemWith(env: Record<string, string>): Promise<{ text: string; hasStarted: boolean }> {
    const child = spawn(NODE, [...V8_FLAGS, "main.ts"], {
      cwd: this.folder,
      env: { ...this.#env, PORT: "0", ...env },
      timeout: 20_000,
    });
    const result = { text: "", hasStarted: false };
    const endIfDone = () => result.text && result.hasStarted && child.kill("SIGKILL");
    child.stderr.on("data", (data) => (result.text += data, endIfDone()));
    child.stdout.on("data", () => (result.hasStarted = true, endIfDone()));
    await once(child, "close");
    return result;
  }

  /**
   * Begins a deploy, and returns when the port is free for the next backend.
   *
   * @returns a function that waits for the old backend to exit, once its answers have ended
   */
  async retireBackend(): Promise<() => Promise<void>> {
    const child = this.#backend ?? assert.fail("a backend runs");
    this.#backend = undefined;
    this.#stack.defer(() => void child.kill("SIGKILL"));
    // After `child.kill()`, Deno reports the signal instead of the exit code.
    process.kill(child.pid ?? assert.fail("it has started"), "SIGTERM");
    const isFree = () => fetch(this.url, { method: "HEAD" }).then(() => false, () => true);
    await eventually(isFree, "the old backend frees its port");
    return async () => {
      try {
        await eventually(
          () => Promise.resolve(child.exitCode === 0),
          "the old backend exits with 0",
        );
      } finally {
        child.kill("SIGKILL");
      }
    };
  }

  /** Neither signal lets answers finish. */
  async endBackend(signal: "SIGKILL" | "SIGINT"): Promise<void> {
    const child = this.#backend;
    this.#backend = undefined;
    if (!child) return;
    assert.equal(child.exitCode, null, `the backend has ended by itself: ${this.log}`);
    child.kill(signal);
    await once(child, "close");
  }

  async killServer(): Promise<void> {
    await this.#server?.kill();
  }

  /** Does nothing if it runs. */
  async startServer(): Promise<void> {
    if (this.#server?.alive === false) await this.#server.restart();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Copies the starter to a folder, links its packages, and builds its page. */
async function build(folder: string): Promise<void> {
  const lock = await readFile(`${STARTER}/package-lock.json`);
  const hash = createHash("sha256").update(lock).digest("hex").slice(0, 12);
  const installed = await cached(`starter-${process.arch}-${hash}`, async (into) => {
    await cp(`${STARTER}/package.template.json`, `${into}/package.json`);
    await writeFile(`${into}/package-lock.json`, lock);
    await run(into, ["npm", "ci", "--no-audit", "--no-fund"]);
  });
  await cp(STARTER, folder, { recursive: true });
  await cp(`${installed}/package.json`, `${folder}/package.json`);
  await mkdir(`${folder}/node_modules/@ursula`, { recursive: true });
  for (const name of await readdir(`${installed}/node_modules`)) {
    await symlink(`${installed}/node_modules/${name}`, `${folder}/node_modules/${name}`);
  }
  for (const part of ["client", "adapters"]) {
    // Outside of node_modules, Node runs their TypeScript.
    await cp(ROOT + part, `${folder}/${part}`, { recursive: true });
    const { name, exports } = JSON.parse(await readFile(`${ROOT}${part}/deno.json`, "utf8"));
    await writeFile(`${folder}/${part}/package.json`, JSON.stringify({ type: "module", exports }));
    await symlink(`${folder}/${part}`, `${folder}/node_modules/${name}`);
  }
  await run(folder, [NODE, "node_modules/vite/bin/vite.js", "build"]);
}
