/** The rules of the example's workflow engine, and its page. */

import assert from "node:assert/strict";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { type Body, type Entry, Workflow } from "../../docs/examples/workflow/engine.ts";
import { type Action, orderIn } from "../../docs/examples/workflow/order.ts";
import { browserTest } from "../console/browser.ts";
import { eventually } from "../eventually.ts";
import { start } from "../http/client.ts";
import { App } from "./app.ts";

const DAY_MS = 86_400_000;

/** A workflow with a server of its own. Its worker begins with `work()`. */
async function given<Input>(body: Body<Input>) {
  const server = await start({ memory: true, args: ["--core-count", "1"] });
  const ursula = new Ursula(server.url, { retryMs: Infinity });
  const versions: Record<number, Body<Input>> = { 1: body };
  const flow = new Workflow(ursula, "runs", versions);
  const errors: string[] = [];
  const stop = new AbortController();
  let working: Promise<void> | undefined;
  const history = (id: string): Promise<Entry[]> =>
    Array.fromAsync(flow.stream(id).open({ live: false }));
  async function halt(): Promise<void> {
    stop.abort();
    await working;
  }
  return {
    ...{ ursula, flow, versions, history, halt },
    work(graceMs?: number): void {
      const onError = (error: unknown) => errors.push(`${error}`);
      working = flow.work({ signal: stop.signal, leaseMs: 600_000, graceMs, onError });
    },
    reports: (text: RegExp) =>
      eventually(() => errors.some((one) => text.test(one)), () => `${errors}`),
    /** Waits until the run's stream is closed, and returns its outcome. */
    async endOf(id: string): Promise<unknown> {
      await eventually(
        async () => (await flow.stream(id).info())?.closed,
        () => `${id} ends: ${errors}`,
      );
      const end = (await history(id)).find((entry) => entry.type === "ended");
      return end?.error ?? end?.value;
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await halt();
      await server[Symbol.asyncDispose]();
    },
  };
}

Deno.test("a repeated start runs a workflow once, with the first input", async () => {
  const keys: string[] = [];
  await using it = await given<number>(async (run, amount) => {
    await run.step("ask", (key) => keys.push(key));
    return await run.waitFor("approval", DAY_MS) && amount;
  });
  const starts = await Promise.all([it.flow.start("1", 30), it.flow.start("1", 30)]);
  assert.deepEqual(starts.sort(), [false, true]);
  it.work();
  await eventually(() => keys.length > 0);
  await it.flow.start("1", 31);
  assert.ok(await it.flow.send("1", "approval", true));
  assert.equal(await it.endOf("1"), 30);
  assert.ok(!await it.flow.start("1", 32));
  assert.equal((await it.history("1")).filter(({ type }) => type === "started").length, 1);
  assert.equal(keys.length, 1);

  await it.flow.stream("1").delete();
  await it.flow.start("1", 33);
  await eventually(() => new Set(keys).size === 2, "a new run has new keys");
  await assert.rejects(it.flow.start("a/b", 1), /has a slash/);
  await it.ursula.stream("runs/other").create();
  await assert.rejects(it.flow.start("other", 1), /lacks the start of a run/);
});

Deno.test("an approval and its timeout have one winner, and send() names it", async () => {
  await using it = await given<number>(async (run, ms) =>
    await run.waitFor("approval", ms) ?? "late"
  );
  const { flow } = it;
  // Both arrive before a worker looks, in either order.
  const elapse = (id: string) => flow.stream(id).append({ type: "elapsed", name: "approval" });
  for (const id of ["first", "second"]) await flow.start(id, DAY_MS);
  assert.ok(await flow.send("first", "approval", { by: 1 }));
  for (const id of ["first", "second"]) await elapse(id);
  assert.ok(!await flow.send("second", "approval", { by: 1 }));
  it.work();
  assert.deepEqual([await it.endOf("first"), await it.endOf("second")], [{ by: 1 }, "late"]);
  assert.ok(await flow.send("first", "approval", { by: 1 }), "a repeated approval");
  assert.ok(!await flow.send("first", "approval", { by: 2 }));

  await Promise.all([0, 100, 200, 300, 400, 500, 600, 700].map(async (ms) => {
    await flow.start(`${ms}`, 300);
    await new Promise((resolve) => setTimeout(resolve, ms));
    const answers = await Promise.all(
      ["yes", "no"].map((one) => flow.send(`${ms}`, "approval", one)),
    );
    const outcome = await it.endOf(`${ms}`);
    assert.deepEqual(answers, [outcome === "yes", outcome === "no"]);
  }));
});

Deno.test("an order refunds if a step fails for good, unless the payment was declined", async () => {
  const calls: Record<string, Action[]> = {};
  await using it = await given(orderIn((action, { id }) => {
    (calls[id] ??= []).push(action);
    if (id === "outage" && action === "reserve") return Promise.reject(new Error("timeout"));
    return id.includes(action) ? Promise.reject(new GiveUp("no")) : Promise.resolve();
  }));
  const expected = {
    "charge": ["charge: no", "charge"],
    "outage": ["refunded", "charge,reserve,reserve,reserve,refund,release"],
    "notify": ["refunded", "charge,reserve,notify,refund,release"],
    "reserve-refund": ["refund: no", "charge,reserve,refund,release"],
    "rejected": ["refunded", "charge,reserve,refund,release"],
  };
  it.work();
  for (const id in expected) {
    await it.flow.start(id, { item: "tea", approvalMs: DAY_MS });
    await it.flow.send(id, "approval", id !== "rejected");
  }
  for (const [id, result] of Object.entries(expected)) {
    assert.deepEqual([await it.endOf(id), `${calls[id]}`], result, id);
  }
});

Deno.test("a run keeps its version, and waits for a worker that has it", async () => {
  const old: Body<null> = (run) => run.step("old", () => "one");
  await using it = await given(old);
  const both = { 1: old, 2: ((run) => run.step("new", () => "two")) as Body<null> };
  await new Workflow(it.ursula, "runs", both).start("new", null);
  await it.flow.start("old", null);
  delete it.versions[1];
  it.work();
  await it.reports(/runs\/new needs version 2/);
  Object.assign(it.versions, both);
  assert.deepEqual(await Promise.all(["old", "new"].map(it.endOf)), ["one", "two"]);
});

Deno.test("neither a wait nor a shutdown nor a mistake runs a workflow's catch block", async () => {
  let isCaught = false, isHanging = false;
  const bodies: Record<string, Body<null>> = {
    twice: (run) => run.step("a", () => 1).then(() => run.step("a", () => 2)),
    nested: (run) => run.step("a", () => run.step("b", () => 1)),
    duration: (run) => run.sleep("a", NaN),
    forever: (run) => run.waitFor("a", Infinity),
    asleep: (run) => run.sleep("a", DAY_MS),
    unfit: (run) => run.step("a", () => new Map()),
    hanging: (run) =>
      run.step("a", (_, signal) =>
        new Promise((_, reject) => {
          isHanging = true;
          signal.onabort = () => reject(signal.reason);
        }), { attempts: 1 }),
  };
  await using it = await given<null>(async (run) => {
    if (run.id === "bug") throw new RangeError("a bug");
    await bodies[run.id]?.(run, null).finally(() => isCaught = true);
  });
  const ids = [...Object.keys(bodies), "bug"];
  for (const id of ids) await it.flow.start(id, null);
  assert.ok(await it.flow.send("asleep", "a", "wake up"));
  await it.ursula.stream("runs/cut").create({ messages: [{ type: "done", name: "a" }] });
  it.work(0);
  for (const text of [
    /"a" is used twice/,
    /milliseconds/,
    /result of "a".*Map/,
    /a bug/,
    /lacks the start/,
  ]) {
    await it.reports(text);
  }
  const has = async (id: string, text: string) =>
    JSON.stringify(await it.history(id)).includes(text);
  await eventually(() => has("nested", "a step can't contain"));
  for (const id of ["forever", "asleep"]) await eventually(() => has(id, "waiting"));
  await eventually(() => isHanging);
  await it.halt();
  assert.ok(!isCaught);
  for (const id of ids) assert.ok(!await has(id, '"ended"') && !await has(id, '"failed"'), id);
});

Deno.test("the steps in Promise.all() run once each, and return what JSON has stored", async () => {
  const calls: string[] = [];
  await using it = await given<null>(async (run) => {
    const step = (name: string) => run.step(name, () => (calls.push(name), new Date(0)));
    const results = await Promise.all([step("a").then(() => step("b")), step("ç")]);
    return results.map((result) => typeof result);
  });
  it.work();
  await it.flow.start("1", null);
  assert.deepEqual(await it.endOf("1"), ["string", "string"]);
  assert.deepEqual(calls.sort(), ["a", "b", "ç"]);
});

browserTest("a page follows an order live, and approves it after a crash", async () => {
  await using app = await App.start("workflow");
  const page = await app.open("/", { viewport: { width: 320, height: 568 } });
  const button = (name: string) => page.getByRole("button", { name });
  async function order(item: string): Promise<void> {
    await page.getByLabel("Item").fill(item);
    await page.getByLabel("Seconds").fill("3600");
    await button("Order").click();
    await page.getByText(`Ordered: ${item}`).waitFor();
  }
  await order("<b>Tea</b>");
  await button("Approve").waitFor();
  await app.kill();
  await button("Approve").click();
  await page.getByText(/can't be reached|Reconnecting/).waitFor();
  await app.startAgain();
  await page.reload();
  await button("Approve").click();
  await page.getByText("The order is shipped.").waitFor();
  const lines = await page.locator("li").allTextContents();
  assert.deepEqual(lines.map((line) => line.replace(/ until .*/, "")), [
    ...["Ordered: <b>Tea</b>", "charge: done", "reserve: done", "approval: waiting"],
    ...["approval: approved", "packing: waiting", "packing: time is up", "notify: done"],
    "The order is shipped.",
  ]);

  const id = new URL(page.url()).hash.slice(1);
  const requests = [
    [`${id}/approval`, "false"],
    ["none/approval", "true"],
    ["1", "null"],
    ["1", "{"],
  ];
  const statuses = requests.map(async ([path, data]) =>
    (await page.request.post(`${app.url}/api/orders/${path}`, { data })).status()
  );
  assert.deepEqual(await Promise.all(statuses), [409, 404, 400, 400]);
  await order("A unicorn");
  await page.getByText(/reserve: failed \(A unicorn is out of stock\)/).waitFor();
  await page.getByText("The order is refunded.").waitFor();
});
