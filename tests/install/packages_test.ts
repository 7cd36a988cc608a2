/**
 * Runs the installation in `docs/install.md`, and uses the packages as the documentation does. The long run
 * also creates the starter. Only Node, npm and the tools of the system are on the `PATH`.
 */

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { clientExamples } from "../client/examples.ts";
import { freePorts } from "../cluster/ports.ts";
import { installed } from "../contract/launchers/install.ts";
import { runExamples } from "../docs/examples.ts";
import { INSTALLED, installsOf } from "../docs/visible.ts";
import { readProjectFile } from "../conventions/source.ts";
import { browserOptions, launchBrowser } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { isLong, variants } from "../long.ts";
import { conformanceTest, SDK, telemetryTest } from "./bundled.ts";
import { documentedCommands, OFFLINE, ROOT, run } from "./commands.ts";
import { productionTest } from "./production.ts";
import { testKeyValueStore } from "./raft_example.ts";
import { smokeTest } from "./smoke.ts";
import { moveOut } from "./starter_move.ts";

/** The programs that a reader has before the installation. */
const TOOLS =
  "node npm npx bash sh env cat curl cut flock grep head sed sleep tail tr sort wc rm cp mkdir base64 sha256sum";
/** Pages whose programs run here, on Node. `tests/docs/` runs them on Deno. */
const PAGES = variants([
  "README.md",
  ...[
    "install",
    "client",
    "access",
    "subscriptions",
    "answers",
    "folds",
    "later",
    "security",
    "workflows",
  ]
    .map((name) => `docs/${name}.md`),
  "docs/answers-from-workers.md",
  ...["outbox", "personal-data", "tests"].map((name) => `docs/recipes/${name}.md`),
]);
/** Pages with a server that they only save, and its file. */
const SERVERS = [
  ["docs/answers.md", "server.ts"],
  ["docs/recipes/mcp.md", "mcp.ts"],
  ["docs/recipes/tanstack-ai.md", "server.ts"],
];
const QUIET = ["--no-audit", "--no-fund"];
/** The usual options of a new project. */
const COMPILER_OPTIONS = {
  target: "es2022",
  lib: ["es2022", "dom"],
  module: "nodenext",
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
};

const folder = await Deno.realPath(await Deno.makeTempDir({ prefix: "ursula-install-" }));
const project = `${folder}/project`;
const [installation = "", starter = ""] = await documentedCommands("docs/install.md", "npm");
const BEFORE = { PATH: `${folder}/tools` };
/** The environment after the installation. */
const after = { PATH: "" };

Deno.test.beforeAll(async () => {
  await Deno.mkdir(BEFORE.PATH);
  // Not every system has all of them.
  const link = `for t in ${TOOLS}; do if p=$(command -v $t); then ln -s "$p" .; fi; done`;
  await run(BEFORE.PATH, ["sh", "-ec", link]);
  await Deno.mkdir(project);
  const printed = await run(project, ["bash", "-ec", `${installation}echo "$PATH"`], BEFORE);
  after.PATH = printed.trim().split("\n").at(-1) ?? "";
  if (isLong) await run(project, ["npm", "install", ...QUIET, `deno@${Deno.version.deno}`], after);
});
Deno.test.afterAll(() => Deno.remove(folder, { recursive: true }));

/** The environment without a network or a cache, because the packages must work by themselves. */
function alone(): Record<string, string> {
  return { ...OFFLINE, ...after, npm_config_cache: `${folder}/npm`, DENO_DIR: `${folder}/deno` };
}

Deno.test("the installation has the three packages, and the commands", async () => {
  const names = Array.from(Deno.readDirSync(`${project}/node_modules/@ursula`), ({ name }) => name);
  assert.deepEqual(names.map((name) => `@ursula/${name}`).sort(), INSTALLED);
  await smokeTest({ command: ["ursula"], cwd: project, env: alone() }, ["ursulactl"]);
});

Deno.test("the commands work with TLS, JWTs, folds and S3, and after a kill", async () => {
  await productionTest(await Deno.makeTempDir({ dir: folder }), alone());
});

Deno.test("the server passes the official suite", () => conformanceTest(alone()));

Deno.test("the server exports telemetry", () =>
  telemetryTest(
    alone(),
    `--import=${SDK}/register --experimental-loader=@opentelemetry/instrumentation/hook.mjs`,
  ));

Deno.test("the bundles keep all exports and their names", async () => {
  const list =
    `(module) => Object.entries(module).map(([key, value]) => [key, value?.name]).sort()`;
  for (const root of ["./", "./client/"]) {
    const { name, exports } = JSON.parse(await readProjectFile(`${root}deno.json`));
    for (const [entry, path] of Object.entries<string>(exports)) {
      const namesIn = (specifier: string) =>
        `import(${JSON.stringify(specifier)}).then(${list}).then(JSON.stringify).then(console.log)`;
      const bundled = await run(
        project,
        ["node", "-e", namesIn(name + entry.slice(1))],
        alone(),
      );
      assert.equal(
        bundled,
        await run(ROOT, [Deno.execPath(), "eval", namesIn(root + path)]),
        entry,
      );
    }
  }
});

Deno.test("a stack trace has the names of the source, and its lines with source maps", async () => {
  const program = `import("@ursula/client").then(({ Ursula }) => new Ursula("no URL"))
    .catch(({ stack }) => console.log(stack))`;
  const stackWith = (...flags: string[]) =>
    run(project, ["node", ...flags, "-e", program], alone());
  assert.match(await stackWith(), /at new Ursula \(.*\.js:/);
  const [, path = "", line] = /at .*\/(client\/.*\.ts):(\d+)/.exec(
    await stackWith("--enable-source-maps"),
  ) ??
    [];
  assert.match((await readProjectFile(path)).split("\n")[Number(line) - 1] ?? "", /\bthrow\b/);
});

Deno.test("the client's source maps stay within its package, and contain the source", async () => {
  const client = `${project}/node_modules/@ursula/client`;
  const maps = Array.from(Deno.readDirSync(client)).filter(({ name }) => name.endsWith(".js.map"));
  assert.notEqual(maps.length, 0);
  for (const { name } of maps) {
    const { sources, sourcesContent } = JSON.parse(await Deno.readTextFile(`${client}/${name}`));
    for (const [at, path] of sources.entries()) {
      assert.equal(sourcesContent[at], await readProjectFile(`client/${path}`));
      assert.doesNotMatch(path, /^\.\./);
    }
  }
});

Deno.test("a node with default options loads nothing that it doesn't use", async () => {
  const program = `const files = [];
    require("node:module").registerHooks({ load: (url, _, next) => (files.push(url), next(url, _)) });
    require("@ursula/server").createNode({ raftMemory: true, cores: 1 }).then(async (node) => {
      await node.listen({ port: 0 });
      await node.close();
      console.log([...files, ...process.moduleLoadList].join("\\n"));
    })`;
  const loaded = (await run(project, ["node", "-e", program], alone())).split("\n");
  const unused = /undici|aws-sdk|\/jose|\/yjs|opentelemetry|commander|cbor-extract|\/page\b/;
  assert.deepEqual(loaded.filter((name) => unused.test(name)), []);
  const files = loaded.filter((name) => name.startsWith("file:"));
  assert.ok(files.length > 5 && files.length < 60, files.join("\n"));
});

Deno.test("@ursula/server works as a library", async (test) => {
  await Deno.writeTextFile(`${project}/app.ts`, APP);

  await test.step("in Node", async () => {
    assert.equal(await run(project, ["node", "app.ts"], alone()), "201 embedded\n");
  });

  await test.step("with require(), and with the client", async () => {
    const program = `console.log(
      typeof require("@ursula/server").createNode,
      typeof require("@ursula/client").Ursula,
      typeof require("@ursula/client/fetch").createDurableFetch)`;
    const printed = await run(project, ["node", "--eval", program], alone());
    assert.equal(printed, "function function function\n");
  });

  await test.step({
    name: "in Deno, with types",
    ignore: !isLong,
    async fn() {
      const command = ["deno", "run", "-A", "--check", "--unstable-net", "app.ts"];
      // The stream that the program has created in Node.
      assert.equal(await run(project, command, alone()), "200 embedded\n");
    },
  });
});

Deno.test("the example of @ursula/server/raft keeps every acknowledged write", async (test) => {
  await test.step("in Node", () => testKeyValueStore(project, ["node"], alone()));
  const deno = [Deno.execPath(), "run", "-A"];
  await test.step("in Deno", () => testKeyValueStore(project, deno, alone()));
});

Deno.test("an older Node says in one line what to do", async () => {
  const node = await installed("node");
  for (const program of ["ursula", "ursulactl"]) {
    const path = `${project}/node_modules/.bin/${program}`;
    const { code, stderr } = await new Deno.Command(node, { args: [path, "--help"] })
      .output();
    assert.equal(code, 1);
    assert.match(new TextDecoder().decode(stderr), /^ursula: .* needs Node 26.*node@26.*\n$/);
  }
});

for (const page of PAGES) {
  Deno.test(`the examples of ${page} work after the installation`, async () => {
    const markdown = await readProjectFile(page);
    const isReadme = page === "README.md";
    const packages = isReadme ? [] : installsOf(markdown);
    if (packages.length > 0) await run(project, ["npm", "install", ...QUIET, ...packages], after);
    // The first commands of the README are for a checkout.
    const text = isReadme ? markdown.slice(markdown.indexOf("\n## ")) : markdown;
    assert.ok(
      await runExamples(text, page, { installation: { folder: project, env: alone() } }) > 0,
    );
  });
}

for (const [page = "", file] of isLong ? SERVERS : []) {
  Deno.test(`the server of ${page} responds on Node`, async () => {
    const markdown = await readProjectFile(page);
    await run(project, ["npm", "install", ...QUIET, ...installsOf(markdown)], after);
    const files = markdown.match(/^```\w+ \w+\.\w+\n[^]*?^```$/gm) ?? [];
    const [, html = ""] = /^```html index\.html\n([^]*?)^```$/m.exec(markdown) ?? [];
    await Deno.writeTextFile(`${project}/index.html`, html);
    const ask = "until curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:8000/ >status; do " +
      "kill -0 $!; sleep 0.1; done; grep -v '^5' status";
    const text = [...files, "```sh", `node ${file} &`, ask, "```"].join("\n");
    await runExamples(text, page, { installation: { folder: project, env: alone() } });
  });
}

for (const name of isLong ? ["document", "support", "dashboard", "whiteboard", "workflow"] : []) {
  Deno.test(`the example ${name} works on Node`, async () => {
    const markdown = await readProjectFile("docs/examples/README.md");
    await run(project, ["npm", "install", ...QUIET, ...installsOf(markdown)], after);
    await cp(`${ROOT}docs/examples`, `${project}/examples`, { recursive: true });
    const [, build, serve] = /^\$ (npx esbuild .*)\n\$ (node .*)$/m.exec(markdown) ?? [];
    const [port = 0] = freePorts(1), url = `http://127.0.0.1:${port}`;
    const commands = [
      `${build}\nPORT=${port} ${serve} >/dev/null &`.replaceAll("document", name),
      `until curl -sf -o /dev/null ${url}/page.js; do kill -0 $!; sleep 0.1; done`,
      `curl -sf -X PUT ${url}/v1/stream/a -H 'Content-Type: text/plain' -d $(printf %02000d 1)`,
      `curl -sf --compressed ${url}/v1/stream/a | cut -c 1998-`,
    ];
    const text = ["```sh", ...commands, "```", "```text", "001", "```"].join("\n");
    await runExamples(text, name, { installation: { folder: project, env: alone() } });
  });
}

Deno.test("@ursula/client and @ursula/adapters work without the server, with types", async () => {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  const app = `${folder}/client`;
  await Deno.mkdir(app);
  await Deno.writeTextFile(`${app}/package.json`, '{ "type": "module" }');
  const install = async (name: string, ...others: string[]) => {
    const { version } = JSON.parse(await readProjectFile(`${name}/deno.json`));
    const archive = `${ROOT}dist/packages/ursula-${name}-${version}.tgz`;
    await run(app, ["npm", "install", ...QUIET, archive, ...others]);
  };
  await install("client");
  const { packages } = JSON.parse(await Deno.readTextFile(`${app}/package-lock.json`));
  assert.deepEqual(Object.keys(packages), ["", "node_modules/@ursula/client"]);

  // The oldest TypeScript that the types are tested with. The starter has the latest.
  await install("adapters", "typescript@5.9");
  const examples = await clientExamples(server.url);
  for (const { line, code } of examples) await Deno.writeTextFile(`${app}/line_${line}.ts`, code);
  // The package has real types, not just `any`.
  await Deno.writeTextFile(`${app}/types.ts`, TYPES);
  const config = { compilerOptions: COMPILER_OPTIONS };
  await Deno.writeTextFile(`${app}/tsconfig.json`, JSON.stringify(config));
  await run(app, ["node_modules/.bin/tsc"]);
  for (const { line, assertPrints } of examples) {
    assertPrints(await run(app, ["node", `line_${line}.js`]));
  }
  // The long run has a whole project with CommonJS.
  const required = `console.log(
    typeof require("@ursula/client").Ursula,
    typeof require("@ursula/adapters/mcp").createEventStore)`;
  const node = ["node", "--no-experimental-require-module", "--eval", required];
  assert.equal(await run(app, node), "function function\n");
});

// `tests/chat` runs the same app without this installation.
Deno.test({ ...browserOptions, ignore: !isLong, name: "the starter works" }, async (test) => {
  const command = ["bash", "-ec", starter];
  const env = { ...BEFORE, REPO: ROOT };
  const chat = `${folder}/my-chat`;
  await run(folder, command, env);

  await test.step("its tests pass", async () => {
    assert.match(await run(chat, ["npm", "test"], { ...BEFORE, ...OFFLINE }), /\bpass [1-9]/);
  });

  await test.step("it doesn't overwrite a folder", async () => {
    await assert.rejects(run(folder, command, env), /my-chat already exists/);
  });

  await test.step({ ...browserOptions, name: "its page answers", fn: () => chatIn(chat) });

  await test.step("its README leads to a server of its own", () => moveOut(chat));
});

/** Starts the starter, logs in, asks a question, and reloads the page. */
async function chatIn(cwd: string): Promise<void> {
  const [port = 0] = freePorts(1);
  await run(cwd, ["node", "node_modules/vite/bin/vite.js", "build"]);
  await using app = new Deno.Command("node", {
    args: ["main.ts"],
    cwd,
    env: { PORT: String(port) },
    stdout: "piped",
  }).spawn();
  // It prints a line when it's ready.
  for await (const _ of app.stdout) break;
  await using browser = await launchBrowser();
  const page = await browser.newPage();
  await page.goto(`http://127.0.0.1:${port}`);
  await page.getByLabel("Name").fill("kim");
  await page.getByLabel("Password").fill("demo");
  await page.getByRole("button", { name: "Log in" }).click();
  await page.getByLabel("Question").fill("Hello?");
  await page.getByRole("button", { name: "Send" }).click();
  await page.getByText("only a demo").waitFor();
  await page.reload();
  await page.getByText(/only a demo.* restart the app\.$/).waitFor();
}

const APP = `
import { createNode } from "@ursula/server";

const node = await createNode({ dataDir: "./app-data", cores: 2, listen: "127.0.0.1:0" });
const { url } = await node.listen();
// @ts-expect-error: the package has types
const wrong: number = url;
const stream = url + "/v1/stream/a";
const made = await fetch(stream, {
  method: "PUT",
  headers: { "content-type": "text/plain" },
  body: "embedded",
});
console.log(made.status, await (await fetch(stream)).text());
await node.close();
`;

const TYPES = `
import { createEventStore } from "@ursula/adapters/mcp";
import { useStream } from "@ursula/adapters/react";
import { Ursula } from "@ursula/client";
import { createDurableFetch } from "@ursula/client/fetch";
const stream = new Ursula("http://127.0.0.1").stream<{ item: string }, Map<string, number>>("a/b");
export async function use(): Promise<void> {
  // @ts-expect-error: another type of message
  await stream.append({ item: 1 });
  // @ts-expect-error: another type of state
  await stream.publishSnapshot([], "1");
  for await (const { item } of stream.open()) item.toUpperCase();
  await createDurableFetch("http://127.0.0.1")("/", { method: "POST" });
  useStream(stream).messages[0]?.item.toUpperCase();
  // @ts-expect-error: it needs the client
  createEventStore();
}
`;

Deno.test("`npm run packages` also builds llms-full.txt", async () => {
  const manual = await Deno.readTextFile(`${ROOT}dist/packages/llms-full.txt`);
  assert.ok(manual.includes(await readProjectFile("docs/reference/client.md")));
});
