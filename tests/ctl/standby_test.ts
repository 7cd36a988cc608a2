/** The procedures of docs/copy.md between two clusters: move in, fail over and fail back. */

import assert from "node:assert/strict";
import { readMultipart } from "../../client/encoding/multipart.ts";
import { COPY_PATHS } from "../../protocol/mod.ts";
import { groupOf } from "../../shard/assignment.ts";
import { eventually } from "../http/expect.ts";
import { JobApp, jobsOf, SUBSCRIPTION } from "./copied_jobs.ts";
import {
  ask,
  follow,
  JSON_TYPE,
  must,
  operating,
  Relay,
  startSmall,
  textAt,
  type WithUrl,
} from "./copies.ts";
import { ctl, ctlJson } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const LATER = { ...JSON_TYPE, "stream-deliver-at": "2098-01-01T00:00:00Z" };
const put = (server: WithUrl, name: string, body: string) =>
  must(server, "PUT", `/v1/stream/live/${name}`, JSON_TYPE, body);
const post = (server: WithUrl, name: string, body: string, headers = {}) =>
  must(server, "POST", `/live/${name}`, { ...JSON_TYPE, ...headers }, body);
const arrives = (server: WithUrl, name: string, text: string | number) =>
  eventually(async () => await textAt(server, `/live/${name}`) === text, `${name} is ${text}`);

async function scheduledIn(server: WithUrl, name: string): Promise<string[]> {
  const found = await Array.fromAsync(new JobApp(server).ursula.stream(`live/${name}`).waiting());
  return found.map(({ id }) => id);
}

Deno.test("copy brings times, producers and scheduled messages, also more than fit into a request", async () => {
  await using from = await startSmall(2);
  await using to = await startSmall(1);
  const producer = (seq: number) => ({
    "producer-id": "p",
    "producer-epoch": "3",
    "producer-seq": `${seq}`,
  });
  const timesIn = async ({ url }: WithUrl) =>
    (await Array.fromAsync(readMultipart(await fetch(`${url}/live/a/bootstrap`)))).map(({ time }) =>
      time
    );
  await put(from, "a", "[]");
  for (const seq of [0, 1]) {
    await post(from, "a", `${seq}`, producer(seq));
    for (let n = 0; n < 30; n++) await post(from, "a/later", `"${"x".repeat(60_000)}"`, LATER);
    await ctlJson(["copy", from.url, to.url]);
    assert.equal((await post(to, "a", `${seq}`, producer(seq))).status, 204);
  }
  assert.deepEqual(await timesIn(to), await timesIn(from));
  assert.deepEqual(await scheduledIn(to, "a"), await scheduledIn(from, "a"));
  await post(to, "a", "2", producer(2));
  assert.equal(await textAt(to, "/live/a"), "[0,1,2]");
});

Deno.test("a script can create a copied subscription again, and then new jobs run", async () => {
  await using from = await startSmall(2);
  await using to = await startSmall(3);
  const [old, moved] = [new JobApp(from), new JobApp(to)];
  await old.subscribe("letters/all");
  await old.add("a", "bad");
  const [bad] = await old.work("bad");
  await old.add("b", "open");
  await ctlJson(["copy", `${from.url}/jobs`, to.url]);
  await moved.add("a", "new");
  assert.equal(await moved.hasJob(), false);
  const options = { pattern: "jobs/in/*", deadLetterStream: "letters/all", leaseMs: 50_000 };
  assert.equal(await moved.subscription.create(options), true);
  assert.deepEqual(jobsOf(await moved.work()), ["new"]);
  await moved.add("b", "next");
  assert.deepEqual(jobsOf(await moved.work()), ["next", "open"]);
  // The dead-letter stream wasn't copied.
  await eventually(
    async () => `${await moved.letters()}` === `${bad} open`,
    "the letter is written again",
  );
  await ctlJson(["copy", `${from.url}/jobs`, to.url]);
  await operating(to).json("subscriptions", "resume");
  assert.deepEqual(await moved.work(), []);
});

Deno.test("failover and failback run each job once, name conflicts, and revive nothing", async () => {
  await using primary = await startSmall(2);
  await using standby = await startSmall(3);
  const [first, second] = [new JobApp(primary), new JobApp(standby)];
  const copying = follow(primary.url, standby.url);
  await copying.caughtUp;
  for (const name of ["idle", "grows", "erased", "both", "ahead", "timer"]) {
    await put(primary, name, "1");
  }
  await post(primary, "timer/later", "2", { ...LATER, "stream-message-key": "k" });
  await first.subscribe();
  await first.add("a", "one", "bad");
  const [bad] = await first.work("bad");
  await first.add("a", "two");
  await eventually(
    async () => (await ask(standby, "GET", SUBSCRIPTION)).status === 200,
    "it is copied",
  );
  const { stdout: status } = await operating(standby).run("status");
  assert.match(status, /is a standby/);
  assert.doesNotMatch(status, /resume/);
  assert.equal((await copying.stop()).code, 0);
  for (const name of ["both", "ahead"]) await post(primary, name, "7");
  await put(primary, "late", "1");

  await operating(standby).json("subscriptions", "resume");
  assert.deepEqual(jobsOf(await second.work()), ["two"]);
  await second.add("a", "three");
  for (const name of ["grows", "both"]) await post(standby, name, "2");
  await must(standby, "DELETE", "/live/erased");
  await must(standby, "DELETE", "/live/timer/later?key=k");
  await post(standby, "timer/later", "3", LATER);

  // The old service starts again by mistake.
  let interrupt = () => {};
  const stale = await ctl(
    ["copy", `${primary.url}/live`, standby.url, "--follow", "--names", "-"],
    {
      stdin: "erased\nboth\ngrows\ntimer",
      onStart: (given) => interrupt = given,
      onOutput: (text) => text.includes("caught up") && interrupt(),
    },
  );
  assert.deepEqual([stale.code, await textAt(standby, "/live/erased")], [1, 404]);
  assert.doesNotMatch(stale.stdout + stale.stderr, /--overwrite|has everything/);

  const back = await ctl(["copy", standby.url, primary.url, "--json"]),
    report = JSON.parse(back.stdout);
  const namesIn = (list: { stream: string }[]) => list.map(({ stream }) => stream);
  assert.deepEqual([back.code, namesIn(report.conflicts)], [1, ["/live/both", "/live/erased"]]);
  assert.deepEqual(namesIn(report.remarks), ["/live/ahead", "/live/late"]);
  assert.deepEqual(report.replaced, []);
  assert.deepEqual(await scheduledIn(primary, "timer"), await scheduledIn(standby, "timer"));
  await ctlJson(["copy", `${standby.url}/live/both`, primary.url, "--overwrite"]);
  await must(primary, "DELETE", "/live/erased");
  const returning = follow(standby.url, primary.url);
  await returning.caughtUp;
  await post(standby, "grows", "3");
  assert.equal((await returning.stop()).code, 0);
  await operating(primary).json("subscriptions", "resume");
  await operating(primary).json("subscriptions", "retry", "mailer");
  const calls = await first.work();
  assert.deepEqual([jobsOf(calls), calls[0]], [["bad", "three"], bad]);
  const { incarnation } = await second.ursula.stream("jobs/in/a").info() ?? {};
  assert.ok(
    calls[1]?.includes(` ${incarnation}.`),
    "it keeps the id that it has got on the standby",
  );

  const again = follow(primary.url, standby.url);
  await again.caughtUp;
  await post(primary, "grows", "4");
  const last = await again.stop();
  assert.equal(last.code, 0, last.stdout);
  assert.doesNotMatch(last.stdout, /replaced/);
  const texts = await Promise.all(
    ["grows", "both", "ahead", "late", "erased"].map((name) => textAt(standby, `/live/${name}`)),
  );
  assert.deepEqual(texts, ["[1,2,3,4]", "[1,2]", "[1,7]", "[1]", 404]);
  await operating(standby).json("subscriptions", "resume");
  assert.deepEqual([await second.work(), await second.letters()], [[], [`${bad} resolved`]]);
});

Deno.test("copy --follow only overwrites until it has caught up, and leaves idle streams alone", async () => {
  await using from = await startSmall(2);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  for (const name of ["early", "idle"]) await put(from, name, "1");
  for (const name of ["early", "late"]) await put(to, name, "9");
  const copying = follow(relay.url, to.url, "--overwrite"), paths = new Set<string>();
  await copying.caughtUp;
  relay.intercept = ({ url }, pass) => (paths.add(new URL(url).pathname), pass());
  await put(from, "late", "1");
  for (const text of ["[1,2]", "[1,2,2]"]) {
    await post(from, "early", "2");
    await arrives(to, "early", text);
  }
  assert.deepEqual([...paths].filter((path) => /idle|streams$/.test(path)), []);
  await must(from, "PUT", "/live", { "stream-max-age": "900" });
  assert.deepEqual([(await copying.stop()).code, await textAt(to, "/live/late")], [1, "[9]"]);
  assert.equal((await must(to, "HEAD", "/live/idle")).headers.get("stream-max-age"), "900");
});

Deno.test("a copy follows a stream back to the lower limit of its bucket", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await must(from, "PUT", "/live", { "stream-max-age": "900" });
  await put(from, "a", "1");
  for (const [limit, shown] of [["unlimited", "3155760000"], ["inherit", "900"]] as const) {
    await must(from, "PATCH", "/live/a", { "stream-max-age": limit });
    await ctlJson(["copy", from.url, to.url]);
    assert.equal((await must(to, "HEAD", "/live/a")).headers.get("stream-max-age"), shown);
  }
});

Deno.test("copy appends nothing behind a message that somebody else has just written", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(to);
  await put(from, "a", "1");
  await ctlJson(["copy", from.url, to.url]);
  await post(from, "a", "2");
  relay.intercept = async (
    { method },
    pass,
  ) => (method === "POST" && await post(to, "a", "9"), pass());
  assert.deepEqual(
    [(await ctl(["copy", from.url, relay.url])).code, await textAt(to, "/live/a")],
    [1, "[1,9]"],
  );
});

Deno.test("copy --follow fails after Ctrl-C while the source is written to", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  await put(from, "a", "1");
  relay.intercept = async (
    { url },
    pass,
  ) => (url.includes(COPY_PATHS.changes) && await post(from, "a", "2"), pass());
  const copying = follow(relay.url, to.url);
  await copying.caughtUp;
  const { code, stdout, stderr } = await copying.stop();
  assert.deepEqual([code, /has everything/.test(stdout)], [1, false]);
  assert.match(stderr, /still writes to the source/);
});

Deno.test("copy --follow gets past a cache, from a source without the routes for copies", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  const cache = new Map<string, Response>();
  relay.intercept = async ({ method, url }, pass) => {
    if (/copy|__ursula/.test(url)) {
      return Response.json({ error: { code: "not_found", message: "" } }, { status: 404 });
    }
    const response = cache.get(method + url) ?? await pass();
    cache.set(method + url, response.clone());
    return response;
  };
  await put(from, "a", "1");
  const copying = follow(`${relay.url}/live`, to.url);
  await copying.caughtUp;
  await post(from, "a", "2", { "stream-closed": "true" });
  const { code, stdout } = await copying.stop(),
    { text, headers } = await must(to, "GET", "/live/a");
  assert.deepEqual([code, text, headers.get("stream-closed")], [0, "[1,2]", "true"]);
  assert.match(stdout, /^left out: .*producers/m);
});

Deno.test("a standby doesn't count a job as finished before it has its output", async () => {
  await using primary = await startSmall(1);
  await using standby = await startSmall(1);
  await using relay = new Relay(primary);
  const first = new JobApp(primary);
  await first.subscribe();
  await first.add("a", "one");
  const copying = follow(relay.url, standby.url);
  await copying.caughtUp;
  const worked = Promise.withResolvers<void>();
  relay.intercept = async ({ url }, pass) => {
    await worked.promise;
    return url.includes("/done") ? new Response(null, { status: 502 }) : pass();
  };
  await first.work();
  await first.add("a", "two");
  worked.resolve();
  await eventually(
    async () => await textAt(standby, "/v1/stream/jobs/in/a") === '["one","two"]',
    "the input is copied",
  );
  assert.equal((await copying.stop()).code, 1);
  await operating(standby).json("subscriptions", "resume");
  await new JobApp(standby).work();
  assert.equal(await textAt(standby, "/jobs/done"), '["one","two"]');
});

Deno.test("a failback settles a message that both sides have delivered, and holds the old primary's subscriptions", async () => {
  await using primary = await startSmall(1);
  await using standby = await startSmall(2);
  const first = new JobApp(primary), copying = follow(primary.url, standby.url);
  await first.subscribe();
  await first.add("a", "open");
  await copying.caughtUp;
  const soon = { "stream-deliver-at": new Date(Date.now() + 8_000).toISOString() };
  for (const name of ["timer", "written"]) {
    await put(primary, name, "1");
    await post(primary, `${name}/later`, "2", soon);
  }
  await put(primary, "ahead", "1");
  await post(primary, "ahead/later", "3", LATER);
  await copying.stop();
  await post(primary, "ahead", "2");
  await post(primary, "written/later", "7", LATER);
  await operating(standby).json("subscriptions", "resume");
  await must(standby, "PATCH", SUBSCRIPTION, JSON_TYPE, '{"max_attempts":9}');
  for (const name of ["timer", "written"]) {
    for (const side of [primary, standby]) await arrives(side, name, "[1,2]");
    await post(standby, name, "3");
  }
  const { conflicts } = JSON.parse(
    (await ctl(["copy", standby.url, primary.url, "--json"])).stdout,
  );
  assert.deepEqual(conflicts.map(({ stream }: { stream: string }) => stream), ["/live/written"]);
  assert.equal(await textAt(primary, "/live/timer"), "[1,2,3]");
  assert.equal(JSON.parse((await must(primary, "GET", SUBSCRIPTION)).text).max_attempts, 9);
  assert.equal(await first.hasJob(), false);
  assert.equal(JSON.parse((await must(primary, "GET", COPY_PATHS.resume)).text).messages, 1);
  await operating(primary).json("subscriptions", "resume");
  assert.deepEqual(jobsOf(await first.work()), ["open"]);
});

for (const isForgotten of [false, true]) {
  Deno.test(`a copy ${isForgotten ? "from the old primary" : "in the wrong direction"} revives and holds nothing`, async () => {
    await using primary = await startSmall(1);
    await using standby = await startSmall(2);
    const first = new JobApp(primary);
    await first.subscribe();
    await first.add("a", "bad");
    const [bad] = await first.work("bad");
    await first.add("b", "open");
    for (const name of ["erased", "timer"]) await put(primary, name, "1");
    for (const key of "kl") {
      await post(primary, "timer/later", "2", { ...LATER, "stream-message-key": key });
    }
    await follow(primary.url, standby.url).stop();
    const [stale, live] = isForgotten ? [primary, standby] : [standby, primary],
      app = new JobApp(live);
    await operating(live).json("subscriptions", "resume");
    await operating(live).json("subscriptions", "discard", "mailer", `${bad?.split(" ")[1]}`);
    await must(live, "DELETE", "/live/erased");
    await must(live, "DELETE", "/live/timer/later?key=k");
    assert.equal((await ctl(["copy", stale.url, live.url])).code, 1);
    assert.deepEqual(
      [await textAt(live, "/live/erased"), (await scheduledIn(live, "timer")).length],
      [404, 1],
    );
    assert.deepEqual(
      [jobsOf(await app.work()), await app.letters()],
      [["open"], [`${bad} resolved`]],
    );
  });
}

Deno.test("open jobs that a first copy has left out come with the second", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  const [old, moved] = [new JobApp(from), new JobApp(to)];
  for (const app of [old, moved]) await app.subscribe();
  await old.add("a", "done");
  await old.work();
  await old.add("a", "open");
  // What a token that can only read gets.
  relay.intercept = async ({ url }, pass) => {
    if (!url.includes(COPY_PATHS.subscriptions) && !url.includes("/copy-state")) return pass();
    const found = await (await pass()).json();
    if (found.stream) delete found.stream.work;
    return Response.json(found.subscriptions ? { ...found, subscriptions: [] } : found);
  };
  for (const { url } of [relay, from]) await ctlJson(["copy", `${url}/jobs`, to.url]);
  await operating(to).json("subscriptions", "resume");
  assert.deepEqual(jobsOf(await moved.work()), ["open"]);
});

Deno.test("a failback with --overwrite reopens the jobs whose output it replaces", async () => {
  await using primary = await startSmall(1);
  await using standby = await startSmall(1);
  const app = new JobApp(primary);
  await app.subscribe();
  await app.add("a", "done");
  await app.work();
  await app.add("a", "open");
  await follow(primary.url, standby.url).stop();
  const calls = await app.work();
  await operating(standby).json("subscriptions", "resume");
  await ctlJson(["copy", standby.url, primary.url, "--overwrite"]);
  await operating(primary).json("subscriptions", "resume");
  assert.deepEqual(
    [await app.work(), await textAt(primary, "/jobs/done")],
    [calls, '["done","open"]'],
  );
});

Deno.test("an interrupted --overwrite reopens the dead letter whose result it has replaced", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(to);
  const app = new JobApp(to);
  await app.subscribe();
  await app.add("a", "done", "bad");
  await app.work("bad");
  await ctlJson(["copy", to.url, from.url]);
  await operating(to).json("subscriptions", "retry", "mailer");
  await app.work();
  const alone = await ctl(["copy", `${from.url}/jobs/done`, to.url, "--overwrite", "--dry-run"]);
  assert.match(alone.stdout, /don't run again, because their input, such as .jobs.in.a,/);
  relay.intercept = async (_, pass) =>
    await textAt(to, "/jobs/done") === '["done"]' ? new Response(null, { status: 502 }) : pass();
  assert.equal(
    (await ctl(["copy", from.url, relay.url, "--overwrite", "--timeout", "0s"])).code,
    1,
  );
  await ctlJson(["copy", from.url, to.url, "--overwrite"]);
  for (const args of [["resume"], ["retry", "mailer"]]) {
    await operating(to).json("subscriptions", ...args);
  }
  await app.work();
  assert.equal(await textAt(to, "/jobs/done"), '["done","bad"]');
});

/** Appends more than one step of a copy takes. */
async function addBacklog(server: WithUrl, name: string): Promise<void> {
  for (let n = 0; n < 6; n++) await post(server, name, `"${"x".repeat(1_100_000)}"`);
}

Deno.test("an interrupted update leaves a copy as it was, and a failover discards the rest", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(to);
  const hasDraft = async () =>
    (await (await fetch(`${to.url}/live/a/copy-state`)).json()).has_draft;
  await put(from, "a", "[1]");
  await ctlJson(["copy", from.url, to.url]);
  await addBacklog(from, "a");
  let steps = 0;
  relay.intercept = async ({ method, url }, pass) =>
    method === "POST" && url.endsWith("/copy-state") && ++steps > 1
      ? new Response(null, { status: 502 })
      : await pass();
  assert.equal((await ctl(["copy", from.url, relay.url, "--timeout", "0s"])).code, 1);
  assert.deepEqual([await textAt(to, "/live/a"), await hasDraft()], ["[1]", true]);
  await operating(to).json("subscriptions", "resume");
  assert.equal(await hasDraft(), false);
});

Deno.test("a message that is scheduled on a stream or a fork during a failback survives later copies", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(2);
  await using relay = new Relay(to);
  await put(to, "a", "[1]");
  const headers = { "content-type": "application/json", "stream-forked-from": "/live/a" };
  await (await fetch(`${to.url}/live/fork`, { method: "PUT", headers })).text();
  await ctlJson(["copy", to.url, from.url]);
  const names = ["a", "fork"], left = new Set(names);
  for (const name of names) await addBacklog(from, name);
  relay.intercept = async ({ method, url }, pass) => {
    const response = await pass(), name = /(\w+)\/copy-state$/.exec(url)?.[1] ?? "";
    if (method === "POST" && left.delete(name)) await post(to, `${name}/later`, '"own"', LATER);
    return response;
  };
  await ctl(["copy", from.url, relay.url]);
  for (const name of names) await post(from, name, "2");
  await ctl(["copy", from.url, to.url]);
  for (const name of names) assert.equal((await scheduledIn(to, name)).length, 1, name);
});

Deno.test("an interrupted failback leaves forks as they were, in whichever group they are", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(3, [
    "--cold-backend",
    "memory",
    "--cold-flush-min-hot-bytes",
    "1",
  ]);
  await using relay = new Relay(to);
  const forks = [0, 1, 2].map((group) => {
    for (let n = 0;; n++) if (groupOf(`live/fork${n}`, 3) === group) return `fork${n}`;
  });
  const hasDraft = async (name: string) =>
    JSON.parse((await must(to, "GET", `/live/${name}/copy-state`)).text).has_draft;
  await put(to, "a", "[1]");
  for (const name of forks) {
    await must(to, "PUT", `/live/${name}`, { "stream-forked-from": "/live/a" });
  }
  await post(to, "a", "2");
  await ctlJson(["copy", to.url, from.url]);
  for (const name of forks) {
    await addBacklog(from, name);
    let steps = 0;
    relay.intercept = async ({ method, url }, pass) =>
      method === "POST" && url.endsWith("/copy-state") && ++steps > 1
        ? new Response(null, { status: 502 })
        : await pass();
    const interrupted = ["copy", `${from.url}/live/${name}`, relay.url, "--timeout", "0s"];
    assert.equal((await ctl(interrupted)).code, 1);
    assert.ok(await textAt(to, `/live/${name}`) === "[1]", `${name} is half updated`);
    await must(to, "DELETE", `/live/${name}/copy-draft`);
    assert.equal(await hasDraft(name), false);
    steps = 0;
    await ctl(interrupted);
    assert.equal(await hasDraft(name), true);
  }
  await ctlJson(["copy", from.url, to.url]);
  for (const name of ["a", ...forks]) {
    const messagesIn = (server: WithUrl) =>
      Array.fromAsync(new JobApp(server).ursula.stream(`live/${name}`).open({ live: false }));
    assert.deepEqual(await messagesIn(to), await messagesIn(from));
    assert.equal(await hasDraft(name), false);
  }
});
