import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { ON_DENO, onNode } from "../nodejs/program.ts";
import { isOnNode } from "../server.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
const FAULTY = "tests/crash/faulty.ts";

/** Writes the copy of the server that `faulty.ts` describes. Returns how to start it. */
export async function faultyCopy(folder: string): Promise<readonly string[]> {
  const command = isOnNode ? await onNode() : ON_DENO;
  const copy = `${folder}/source`;
  const link = async (from: string, without: readonly string[]) => {
    await Deno.mkdir(copy + from);
    for await (const { name } of Deno.readDir(ROOT + from)) {
      if (!without.includes(name)) {
        await Deno.symlink(`${ROOT}${from}/${name}`, `${copy}${from}/${name}`);
      }
    }
  };
  await link("", ["server", "mod.ts", "node_modules"]);
  await link("/server", ["worker.ts"]);
  await Deno.symlink(`${ROOT}server/worker.ts`, `${copy}/server/true_worker.ts`);
  await Deno.writeTextFile(
    `${copy}/server/worker.ts`,
    `import "../${FAULTY}";\nimport "./true_worker.ts";\n`,
  );
  await Deno.writeTextFile(
    `${copy}/mod.ts`,
    `import "./${FAULTY}";\nimport { main } from "./server/main.ts";\nawait main();\n`,
  );
  if (isOnNode) {
    const packages = `${dirname(dirname(command.at(-1) ?? ""))}/node_modules`;
    await Deno.symlink(packages, `${folder}/node_modules`);
  }
  return [...command.slice(0, -1), `${copy}/mod.ts`];
}
