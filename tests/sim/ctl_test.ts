import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { createAdminHandler } from "../../http/admin/plane.ts";
import type { Handler } from "../../http/handler.ts";
import { respond } from "../../http/reply.ts";
import { openColdStore } from "../../storage/cold/mod.ts";
import { GivenCluster } from "../fixtures/ctl_cluster.ts";
import { GivenApi } from "../fixtures/ctl_planes.ts";
import { givenPlane } from "../fixtures/plane.ts";
import { storeBackup } from "../fixtures/stored_backup.ts";
import { SimClock } from "./clock.ts";
import { INTERRUPTED, KILLED, SimCtl } from "./ctl.ts";
import { SimFiles } from "./ctl_files.ts";
import { SimProcess, simulateGlobals } from "./globals.ts";
import { ADMIN_PORT, CLIENT_PORT, type SimHost } from "./host.ts";
import { SimHttp } from "./http.ts";
import { SimRandom } from "./random.ts";
import { Trace } from "./trace.ts";

const URL = `http://node-1:${CLIENT_PORT}`;
const NODES = ["--url", URL];

/** A machine that never fails. */
function hostWith(hostname: string, handlerAt: (port: number) => Handler): SimHost {
  const always = { closed: new Promise<void>(() => {}), awake: () => Promise.resolve() };
  return { hostname, serverAt: (port) => ({ handle: handlerAt(port), ...always }) };
}

/** One node, which has two names, and the operator's computer. */
async function given(seed = 1) {
  const node = await givenPlane();
  const { clock, plane, runtime, errors } = node;
  const admin = createAdminHandler({
    serving: () => ({ nodeId: 1, node: runtime, context: plane.context, streams: plane.handle }),
    console: false,
    hostNames: ["node-1", "alias"],
    gate: undefined,
    onError: (reason) => errors.push(reason),
  });
  const hostOf = (hostname: string) =>
    hostWith(hostname, (port) => port === ADMIN_PORT ? admin : plane.handle);
  const [random, trace] = [new SimRandom(seed), new Trace(clock)];
  const http = new SimHttp({ clock, random: random.fork(), hostOf, trace });
  const senders: string[] = [];
  http.observers.add(({ sender }) => void senders.push(sender));
  const globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
  const ctl = new SimCtl({ clock, random: random.fork(), trace });
  const close = async () => {
    globals[Symbol.dispose]();
    await node.close();
    assert.deepEqual(errors, []);
  };
  return { clock, random, trace, http, senders, ctl, [Symbol.asyncDispose]: close };
}

/** A client appends and reads live while commands run, and responses get lost. */
async function digestOf(seed: number): Promise<string> {
  await using world = await given(seed);
  const { clock, ctl, http, trace } = world;
  const ursula = new Ursula(URL);
  const stream = ursula.stream<number>("shop/orders");
  await clock.until(stream.create());
  http.faults.lostResponse = 0.1;
  const numbers = Array.from({ length: 20 }, (_, at) => at);
  const read = async (messages: AsyncIterable<unknown>) => {
    const found = [];
    for await (const message of messages) {
      trace.line(`read ${JSON.stringify(message)}`);
      if (found.push(message) === numbers.length) return found;
    }
  };
  const write = async () => {
    for (const number of numbers) await stream.append(number);
    await stream.close();
  };
  const commands = [
    ["cat", "/shop/orders", "--follow", ...NODES],
    ["status", ...NODES],
    ["folds", ...NODES, "--url", `http://alias:${CLIENT_PORT}`],
    ["tokens", "new", "kim"],
  ].map((args) => ctl.start(args).result);
  const [found, , , cat] = await clock.until(
    Promise.all([
      read(stream.open()),
      read(ursula.follow("shop/*", { from: "-1" })),
      write(),
      ...commands,
    ]),
  );
  assert.deepEqual(found, numbers);
  assert.equal(cat?.stdout, `${numbers.join("\n")}\n`);
  return trace.digest();
}

Deno.test("a seed repeats a run with the client and several commands at once", async () => {
  const digests = [await digestOf(1), await digestOf(2), await digestOf(1), await digestOf(2)];
  assert.deepEqual(digests.slice(2), digests.slice(0, 2));
  assert.notEqual(digests[0], digests[1]);
});

Deno.test("SimCtl gives a command its files and input, and returns its output", async () => {
  await using world = await given();
  const { clock, ctl } = world;
  const manifest = { nodes: [{ id: 1, http_url: URL, admin_url: `http://node-1:${ADMIN_PORT}` }] };
  await clock.until(ctl.writeFile("nodes.json", JSON.stringify(manifest)));
  const run = (line: string, stdin?: string) =>
    clock.until(ctl.start([...line.split(" "), "--config", "nodes.json"], { stdin }).result);
  assert.equal((await run("append /shop/log --create", "hello")).code, 0);
  assert.deepEqual(await run("cat /shop/log"), { code: 0, stdout: "hello", stderr: "" });
  assert.match((await run("status")).stdout, /node/i);
  assert.equal((await run("statsu")).code, 1);
});

Deno.test("SimCtl verifies a copy of a bucket on its own disk", async () => {
  await using world = await given();
  const { clock, random, ctl } = world;
  const io = { clock, random, disk: ctl.disk };
  const store = await openColdStore({ kind: "fs", root: "/copy" }, io);
  await clock.until(storeBackup(store, "0123456789abcdef", "2026-01-01t00-00-00-000z"));
  const { code, stderr } = await clock.until(ctl.start(["backup", "verify", "./copy"]).result);
  assert.equal(code, 0, stderr);
});

Deno.test("SimCommand sends nothing more after a kill, or an interrupt that it ignores", async () => {
  await using world = await given();
  const { clock, ctl, senders } = world;
  for (const [end, code] of [["kill", KILLED], ["interrupt", INTERRUPTED]] as const) {
    const command = ctl.start(["wait-ready", "--expected-groups", "9", ...NODES]);
    await clock.run(3_000);
    assert.ok(senders.includes(command.name));
    command[end]();
    assert.equal((await command.result).code, code);
    await clock.run(10);
    senders.length = 0;
    await clock.run(10_000);
    assert.equal(senders.length, 0);
  }
});

Deno.test("SimCommand.interrupt() lets a command that listens end by itself", async () => {
  await using world = await given();
  const { clock, ctl } = world;
  await clock.until(new Ursula(URL).stream("shop/orders").create());
  const command = ctl.start(["tail", "/shop/orders", ...NODES]);
  await clock.run(1_000);
  command.interrupt();
  assert.equal((await clock.until(command.result)).code, 0);
});

Deno.test("SimFiles.lock() keeps others out until its process is killed", async () => {
  await using world = await given();
  const { clock, ctl: { disk } } = world;
  const process = new SimProcess("one");
  const lock = (owner = new SimProcess("other")) =>
    clock.until(new SimFiles(disk, owner).lock("backups/lock"));
  const file = await lock(process);
  assert.ok(file);
  await clock.until(file.append("a"));
  assert.equal(await lock(), undefined);
  process.kill();
  void file.append("b");
  assert.equal((await lock())?.text, "a");
});

Deno.test("SimCtl runs a restart command outside of its process, which a second interrupt ends", async () => {
  const [clock, random] = [new SimClock(), new SimRandom(1)];
  const hostOf = (hostname: string) =>
    hostWith(hostname, () => async ({ method, url }) => {
      const path = url.slice(url.indexOf("/", "http://".length));
      const response = api.respond(Number(hostname.at(-1)), method, path);
      return respond(response.status, {}, await response.bytes());
    });
  const { fetch } = new SimHttp({ clock, random, hostOf });
  using _globals = simulateGlobals({ clock, random, fetch });
  const api = new GivenApi(new GivenCluster());
  const nodes = api.cluster.nodes.flatMap(({ id }) => ["--url", `http://node-${id}:4437`]);
  const ctl = new SimCtl({ clock, random });
  const calls: unknown[] = [];
  const shell = (line: string) => {
    calls.push(line, SimProcess.current);
    return new Promise<number>(() => {});
  };
  const command = ctl.start(["restart", "--restart-cmd", "restart {node_id}", ...nodes], { shell });
  let result: unknown;
  command.result.then((found) => result = found);
  await clock.run(10_000);
  command.interrupt();
  await clock.run(1_000);
  assert.equal(result, undefined);
  assert.deepEqual(calls, ["restart 1", undefined]);
  command.interrupt();
  assert.equal((await command.result).code, 1);
});
