/** `ursulactl copy` leaves each stream with the state of its source, whatever happens to the fold. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { exampleModule, rebuilt } from "../folds/modules.ts";
import { eventually } from "../http/expect.ts";
import { ask, follow, JSON_TYPE, must, startSmall, type WithUrl } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const PATH = "/shop/sales";

async function copy(from: WithUrl, to: WithUrl): Promise<string> {
  const { code, stdout, stderr } = await ctl(["copy", from.url, to.url]);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

const stateOf = async (server: WithUrl) => (await ask(server, "GET", `${PATH}/state`)).text;

const incarnationOf = async (server: WithUrl) =>
  (await must(server, "HEAD", PATH)).headers.get("stream-incarnation");

/** Appends messages, and waits until a limit has deleted older ones. */
async function appendAndLose(server: WithUrl, messages: string): Promise<void> {
  const first = async () =>
    (await must(server, "HEAD", PATH)).headers.get("stream-earliest-offset");
  const before = await first();
  await must(server, "POST", PATH, JSON_TYPE, messages);
  await eventually(async () => await first() !== before, "the limit deletes messages");
}

Deno.test("copy keeps the numeric keys of a fold off, and gets the state after a swap", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(2);
  const stream = new Ursula(from.url).stream("shop/sales");
  const sale = (key: unknown) => JSON.stringify({ key, value: 1 });
  await stream.create({ maxBytes: 60 });
  await must(
    from,
    "PUT",
    `${PATH}/fold`,
    JSON_TYPE,
    '{"builtin":"totals-by-key","numeric_keys":false}',
  );
  await appendAndLose(from, `[${["tea", 1, 2, 3, 4].map(sale)}]`);
  await copy(from, to);
  await stream.append({ key: 5, value: 1 });
  await copy(from, to);
  assert.deepEqual(Object.keys(JSON.parse(await stateOf(to))), ["tea"]);

  const changes = [
    () => stream.fold.set("totals-by-key", { replace: true }),
    // The settings stay the same.
    () => stream.fold.delete({ discardState: true }).then(() => stream.fold.set("totals-by-key")),
    () => stream.fold.set("latest-by-key", { replace: true, discardState: true }),
  ];
  for (const [at, change] of changes.entries()) {
    await change();
    await appendAndLose(from, `[${[10, 20, 30].map((key) => sale(key + at))}]`);
    await copy(from, to);
    assert.equal(await stateOf(to), await stateOf(from));
  }
  const incarnation = await incarnationOf(to);
  await copy(from, to);
  assert.equal(await incarnationOf(to), incarnation, "only a change makes a new copy");
  await stream.fold.delete({ discardState: true });
  await copy(from, to);
  assert.equal((await ask(to, "GET", `${PATH}/fold`)).status, 404);
});

Deno.test("copy keeps decimal strings off or on, as they are in the source", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  const stream = new Ursula(from.url).stream("shop/sales");
  await stream.create();
  await stream.append({ key: "tea", value: "12.50" });
  const headers = { ...JSON_TYPE, "stream-replace": "true" };
  for (const decimal_strings of [false, true, false]) {
    const body = JSON.stringify({ builtin: "totals-by-key", decimal_strings });
    await must(from, "PUT", `${PATH}/fold`, headers, body);
    await copy(from, to);
    assert.equal(JSON.parse(await stateOf(to)).tea?.sum, decimal_strings ? 12.5 : undefined);
  }
});

Deno.test("a standby follows the swaps of a bucket's module, and a failback changes nothing", async () => {
  await using from = await startSmall(2);
  await using to = await startSmall(1);
  const bucket = new Ursula(from.url).bucket("shop"), module = await exampleModule("balance");
  await bucket.create({ maxBytes: 4 });
  await bucket.fold.set(module);
  await must(from, "PUT", PATH, JSON_TYPE);
  await appendAndLose(from, "[100,20,3]");
  const standby = follow(from.url, to.url);
  await standby.caughtUp;
  const digestOf = async (server: WithUrl) =>
    JSON.parse((await must(server, "GET", `${PATH}/fold`)).text).module;
  for (const [build, discardState, total] of [[1, true, "3"], [2, false, "3"]] as const) {
    const incarnation = await incarnationOf(to);
    await bucket.fold.set(rebuilt(module, build), { replace: true, discardState });
    await eventually(async () => await incarnationOf(to) !== incarnation, "the copy is new");
    assert.deepEqual([await stateOf(from), await stateOf(to)], [total, total]);
  }
  await standby.stop();

  const before = [await incarnationOf(from), await digestOf(from)];
  await must(to, "POST", PATH, JSON_TYPE, "7");
  await copy(to, from);
  assert.deepEqual([await incarnationOf(from), await digestOf(from)], before);
  assert.equal(await stateOf(from), "10");
});

Deno.test("copy replaces the fold of a stream with forks in place, and says so", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  const stream = new Ursula(from.url).stream("shop/sales"), module = await exampleModule("balance");
  await stream.create({ maxBytes: 4 });
  await stream.fold.set(module);
  await appendAndLose(from, "[100,20,3]");
  await copy(from, to);
  await must(to, "PUT", "/shop/fork", { "stream-forked-from": PATH });
  await stream.fold.set(rebuilt(module, 1), { replace: true, snapshotEvery: 9 });
  assert.match(await copy(from, to), /shop\/sales: its fold has changed/);
  assert.equal(await stateOf(to), "123");
});

for (const follows of [false, true]) {
  Deno.test(`copy repairs a failed fold with trim as in the source (follow ${follows})`, async () => {
    await using from = await startSmall(1);
    await using to = await startSmall(1);
    const stream = new Ursula(from.url).stream("shop/sales");
    await stream.create();
    // The copy's fold has no reason to run, and so to fail, before the repair arrives.
    await stream.fold.set("json-merge-patch", { trim: true, snapshotEvery: 1 << 30 });
    await stream.append({ title: "A" });
    const { offset } = await stream.append({ photo: "x".repeat(17_000_000) });
    await stream.append({ author: "Lee" });
    assert.match(await stateOf(from), /fold_failed/);
    const standby = follows ? follow(from.url, to.url) : undefined;
    try {
      await (standby?.caughtUp ?? copy(from, to));
      await stream.publishSnapshot({ title: "A" }, offset);
      if (!follows) await copy(from, to);
      const hasSnapshot = async () => (await ask(to, "GET", `${PATH}/snapshot`)).status === 200;
      await eventually(hasSnapshot, "the repair arrives");
      assert.deepEqual(JSON.parse(await stateOf(to)), { title: "A", author: "Lee" });
    } finally {
      await standby?.stop();
    }
  });
}

Deno.test("copy reports that a bucket with streams keeps another fold than its source", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  const [source, target] = [new Ursula(from.url).bucket("shop"), new Ursula(to.url).bucket("shop")];
  const remark = /shop: .*keeps another fold/, module = await exampleModule("balance");
  await source.create();
  await source.fold.set(module);
  await must(from, "PUT", PATH, JSON_TYPE, "1");
  await copy(from, to);
  assert.doesNotMatch(await copy(from, to), remark);
  assert.doesNotMatch(await copy(to, from), remark);
  await source.fold.set("totals-by-key", { replace: true });
  assert.match(await copy(from, to), remark);
  await target.fold.set("totals-by-key", { replace: true });
  assert.doesNotMatch(await copy(from, to), remark);
  await source.fold.delete();
  assert.match(await copy(from, to), remark);
});
