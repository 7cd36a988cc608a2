/**
 * Runs the examples of a page: all `sh` blocks, and `ts` and `js` blocks with `run`. Blocks with a
 * file name are written to that file.
 *
 * @module
 */

import { fileURLToPath } from "node:url";
import { freePorts } from "../cluster/ports.ts";
import { start } from "../http/client.ts";
import { startServer } from "../server.ts";
import { writeDenoConfig } from "./deno_config.ts";
import { ExampleShell, type Installation } from "./example_shell.ts";
import { type Block, blocksOf, isAsSaid } from "./page.ts";

/** Addresses on the pages of the existing node, and of one that they start themselves. */
const PLANES = ["127.0.0.1:4437", "127.0.0.1:4438", "127.0.0.1:5437", "127.0.0.1:5438"];
/** Address on the pages of an S3 store with this bucket, which accepts any keys. */
const STORE = "127.0.0.1:9000";
const BUCKET = "ursula";
/** Address on the pages of an empty PostgreSQL database. */
const DATABASE = "127.0.0.1:5432";
/** WebAssembly modules that `console` blocks build. Tests use those of `tests/folds/build.sh`. */
const MODULES = ["balance.wasm", "last_messages.wasm"];
/** Address of servers that programs on the pages start, and the port in their code. */
const SERVER = ["127.0.0.1:8000", "port: 8000"];

/** Languages whose types Deno can check. */
const TYPED = ["ts", "js"];

const BUILT = new URL("../folds/", import.meta.url);
/** Readers copy this file next to the programs that import it. */
const ENGINE = fileURLToPath(new URL("../../docs/examples/workflow/engine.ts", import.meta.url));

const BLOCK_MS_MAX = 180_000;

/** Stops the programs that examples have left in the background. */
const STOP_JOBS = "for job in $(jobs -p); do kill $job || true; wait $job || true; done";

/** Options of {@linkcode runExamples}. */
export interface ExampleOptions {
  /** Time limit for each example. */
  readonly blockMsMax?: number;
  /** To use instead of this checkout. */
  readonly installation?: Installation;
  /** Whether to run the page again with the same node and files, and expect the same output. */
  readonly twice?: boolean;
}

/**
 * Runs all examples in order with a new node.
 *
 * @returns the number of examples
 * @throws an error with the first example that fails or has another output
 */
export async function runExamples(
  markdown: string,
  page: string,
  { blockMsMax = BLOCK_MS_MAX, installation, twice = false }: ExampleOptions = {},
): Promise<number> {
  const blocks = blocksOf(markdown).filter((block) => block.language === "sh" || isProgram(block));
  const [own = 0, ...nodes] = freePorts(3);
  const planes = nodes.flatMap((port) => [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`]);
  const [client = "", admin = ""] = planes;
  await using stores = new AsyncDisposableStack();
  const written = [...PLANES, ...SERVER];
  const real = [...planes, `127.0.0.1:${own}`, `port: ${own}`];
  if (markdown.includes(STORE)) {
    const { startS3 } = await import("../cold/s3_servers.ts");
    const store = stores.adopt(await startS3(BUCKET), (store) => store.stop());
    written.push(STORE);
    real.push(new URL(store.endpoint).host);
  }
  if (markdown.includes(DATABASE)) {
    const { startPostgres } = await import("./postgres.ts");
    const database = stores.use(await startPostgres());
    written.push(DATABASE);
    real.push(database.address);
  }
  const args = ["--listen", client, "--admin-listen", admin, "--core-count", "1"];
  await using server = installation === undefined
    ? await start({ args })
    : await startServer({ args, command: ["ursula"], env: installation.env });
  await using shell = await ExampleShell.open(server.url, installation);
  for (const module of MODULES.filter((module) => markdown.includes(module))) {
    await shell.run(`cp '${fileURLToPath(new URL(module, BUILT))}' .`, blockMsMax);
  }
  if (markdown.includes('"./engine.ts"')) await shell.run(`cp '${ENGINE}' .`, blockMsMax);
  const runBlock = async (block: Block, when: string) => {
    const code = renamed(block.code, written, real);
    const file = fileOf(block);
    const { stdout, stderr, ...outcome } = file !== undefined
      ? await shell.run(`cat >${file} <<'END'\n${code}END\n`, blockMsMax)
      : block.language === "sh"
      ? await shell.run(code, blockMsMax)
      : await shell.runProgram(code, blockMsMax);
    const printed = renamed(stdout, real, written);
    const complaint = complaintAbout(block, outcome.code, printed);
    if (complaint === undefined) return;
    const where = `${page}:${block.line}${when}`;
    throw new Error(`${where} ${complaint}\n--- it printed\n${printed}\n${stderr}`);
  };
  for (const block of blocks) await runBlock(block, "");
  if (twice) {
    await shell.run(STOP_JOBS, blockMsMax);
    for (const block of blocks) await runBlock(block, ", in the second run,");
  }
  return blocks.length;
}

/**
 * Checks the types of all programs with `run`.
 *
 * @param pages texts by name
 * @returns the errors of the compiler with the page and line of each program, or an empty text
 */
export async function wrongTypes(pages: Readonly<Record<string, string>>): Promise<string> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-examples-" });
  try {
    const files: string[] = [];
    for (const [page, markdown] of Object.entries(pages)) {
      for (const block of blocksOf(markdown).filter(isProgram)) {
        const { line, language, code } = block;
        // Other programs import it by this name.
        const name = fileOf(block);
        if (name !== undefined) await Deno.writeTextFile(`${folder}/${name}`, code);
        if (!TYPED.includes(language)) continue;
        const file = `${page.replaceAll("/", "_")}_${line}.${language}`;
        await Deno.writeTextFile(`${folder}/${file}`, code);
        files.push(file);
      }
    }
    if (files.length === 0) return "";
    await writeDenoConfig(folder);
    await Deno.copyFile(ENGINE, `${folder}/engine.ts`);
    const { success, stderr } = await new Deno.Command(Deno.execPath(), {
      args: ["check", "--quiet", ...files],
      cwd: folder,
      env: { NO_COLOR: "1" },
    }).output();
    return success ? "" : new TextDecoder().decode(stderr);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function isProgram(block: Block): boolean {
  return block.language !== "sh" && (block.words.includes("run") || fileOf(block) !== undefined);
}

function fileOf({ language, words }: Block): string | undefined {
  return words.find((word) => word.endsWith(`.${language}`));
}

function complaintAbout(
  { prints }: Block,
  code: number | undefined,
  printed: string,
): string | undefined {
  if (code === undefined) return "does not end";
  if (code !== 0) return `fails with exit code ${code}`;
  if (prints === undefined || isAsSaid(printed, prints)) return undefined;
  return `prints something else than\n${prints.text}`;
}

function renamed(text: string, from: readonly string[], to: readonly string[]): string {
  return from.reduce((so, address, at) => so.replaceAll(address, to[at] ?? ""), text);
}
