/**
 * A shell for the examples of a page: bash in an empty directory, where `node`, `deno`, `ursula`,
 * `ursulactl` and `npx` run this checkout, or in the folder of an installation.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { serverCommand, SMALL } from "../server.ts";
import { writeDenoConfig } from "./deno_config.ts";

/** The result of a block. */
export interface Outcome {
  /** Undefined if it took too long. */
  readonly code: number | undefined;
  readonly stdout: string;
  readonly stderr: string;
}

/** A folder in which the installation in `docs/install.md` has run. */
export interface Installation {
  readonly folder: string;
  /** Its `PATH`, and other variables. */
  readonly env: Readonly<Record<string, string>>;
}

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** Ends all processes of the examples, even if the test is killed. */
const ON_EXIT = `trap 'trap "" TERM; kill 0' EXIT\n`;

/** Runs blocks one after another. Variables, files and background jobs exist until the end. */
export class ExampleShell implements AsyncDisposable {
  readonly #folder: string;
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array<ArrayBuffer>>;
  readonly #finished: ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>>;
  #blocks = 0;

  private constructor(folder: string, child: Deno.ChildProcess) {
    this.#folder = folder;
    this.#child = child;
    this.#input = child.stdin.getWriter();
    this.#finished = child.stdout.getReader();
  }

  /**
   * @param url of the default server of `ursulactl`
   * @param installation to use instead of this checkout
   */
  static async open(url: string, installation?: Installation): Promise<ExampleShell> {
    const folder = await Deno.makeTempDir({ prefix: "ursula-examples-" });
    const here = installation ?? await imitateInstallation(folder);
    const path = here.env.PATH ?? "";
    // In the output of a failed test, progress meters would bury the cause.
    await Deno.writeTextFile(`${folder}/.curlrc`, "no-progress-meter\n");
    const env = Object.entries(Deno.env.toObject()).filter(([name]) => !name.startsWith("URSULA_"));
    const child = new Deno.Command("bash", {
      args: ["--noprofile", "--norc", "-e"],
      cwd: here.folder,
      clearEnv: true,
      env: {
        ...Object.fromEntries(env),
        ...here.env,
        PATH: `${await redirectCtl(folder, url, path)}:${path}`,
        CURL_HOME: folder,
        NO_COLOR: "1",
        DENO_NO_UPDATE_CHECK: "1",
      },
      // The process group contains all processes of the examples.
      detached: true,
      stdin: "piped",
      stdout: "piped",
      stderr: "null",
    }).spawn();
    return new ExampleShell(folder, child);
  }

  /** Runs commands up to a time limit. An error ends the shell. */
  async run(commands: string, msMax: number): Promise<Outcome> {
    const path = `${this.#folder}/${++this.#blocks}`;
    await Deno.writeTextFile(path, commands);
    const first = this.#blocks === 1 ? ON_EXIT : "";
    const line = `${first}. '${path}' </dev/null >'${path}.out' 2>'${path}.err'; echo\n`;
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      this.#kill();
    }, msMax);
    await this.#input.write(new TextEncoder().encode(line));
    const { done } = await this.#finished.read();
    clearTimeout(timer);
    const code = isLate ? undefined : done ? (await this.#child.status).code : 0;
    const [stdout, stderr] = await Promise.all(
      ["out", "err"].map((suffix) => Deno.readTextFile(`${path}.${suffix}`)),
    );
    return { code, stdout: stdout ?? "", stderr: stderr ?? "" };
  }

  /** Saves a TypeScript program and runs it, as `docs/install.md` says. */
  async runProgram(program: string, msMax: number): Promise<Outcome> {
    const save = `cat >example.ts <<'END'\n${program}END\n`;
    return await this.run(`${save}node example.ts`, msMax);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#kill();
    await this.#input.close().catch(() => {});
    await this.#finished.cancel();
    await this.#child.status;
    await Deno.remove(this.#folder, { recursive: true });
  }

  #kill(): void {
    try {
      Deno.kill(-this.#child.pid, "SIGKILL");
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }
}

/** Returns a folder with a `ursulactl` that runs the one on `path`, by default for `url`. */
async function redirectCtl(folder: string, url: string, path: string): Promise<string> {
  const script = [
    "#!/bin/sh",
    'case " $* " in',
    '  *" --url"* | *" --config"*) ;;',
    `  *) set -- --url '${url}' "$@" ;;`,
    "esac",
    `PATH='${path}' exec ursulactl "$@"`,
  ].join("\n");
  await Deno.mkdir(`${folder}/ctl`);
  await Deno.writeTextFile(`${folder}/ctl/ursulactl`, script, { mode: 0o755 });
  return `${folder}/ctl`;
}

/** Provides this checkout as if it were installed, which is much faster than installing it. */
async function imitateInstallation(folder: string): Promise<Installation> {
  await Deno.mkdir(`${folder}/here`);
  await Deno.mkdir(`${folder}/bin`);
  await writePrograms(`${folder}/bin`);
  // Deno searches for its configuration above the working directory, which is empty.
  await writeDenoConfig(folder);
  const env = { ...SMALL, PATH: `${folder}/bin:${Deno.env.get("PATH")}` };
  return { folder: `${folder}/here`, env };
}

async function writePrograms(folder: string): Promise<void> {
  await Deno.symlink(Deno.execPath(), `${folder}/deno`);
  const server = serverCommand().map((word) => `'${word}'`).join(" ");
  const programs = {
    ursula: `exec ${server} "$@"`,
    ursulactl: `exec deno run -A '${ROOT}ctl/mod.ts' "$@"`,
    // The pages say Node, which the real installation has. Here, they run on Deno.
    node:
      '[ "$1" = --test ] && shift && exec deno test -A --no-check "$@"\nexec deno run -A -q "$@"',
    // The configuration of Deno already has the packages.
    npm: '[ "$1" = install ]',
    npx: [
      'while [ "$1" = --yes ]; do shift; done',
      'case "$1" in',
      '  ursula | ursulactl) exec "$@" ;;',
      '  *) echo "examples run no other package than this one: $1" >&2; exit 1 ;;',
      "esac",
    ].join("\n"),
  };
  for (const [name, text] of Object.entries(programs)) {
    await Deno.writeTextFile(`${folder}/${name}`, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
}
