/** `ursulactl restore` beside a running app: whole streams, interruptions, jobs and retention. */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { JobApp, jobsOf } from "./copied_jobs.ts";
import { ask, BYTES, JSON_TYPE, must, operating, Relay, textAt } from "./copies.ts";

Deno.test.sanitizer({ ops: false, resources: false });

/** A node whose operator reaches it through a relay. */
async function given() {
  const node = await NodeWithin.start({ args: ["--raft-group-count", "4"] }),
    relay = new Relay(node);
  const { run, json } = operating({ url: relay.url, adminUrl: node.adminUrl });
  const folder = `${node.dataDir}/../backups`;
  return {
    ...{ node, relay, run, json },
    backUp: () => json("backup", "--to", folder),
    restore: (...args: string[]) => run("restore", ...args, "--from", folder, "--yes"),
    async [Symbol.asyncDispose]() {
      await relay[Symbol.asyncDispose]();
      await node[Symbol.asyncDispose]();
    },
  };
}

Deno.test("restore shows nothing of a stream until it has all, and spares one that is written to", async () => {
  await using site = await given();
  const { node, relay, backUp, restore } = site, large = "x".repeat(700_000);
  for (const name of ["gone", "idle", "busy"]) {
    await must(node, "PUT", `/v1/stream/users/${name}`, BYTES);
    for (const _ of [1, 2, 3, 4]) await must(node, "POST", `/users/${name}`, BYTES, large);
  }
  await backUp();
  await must(node, "DELETE", "/users/gone");
  await must(node, "POST", "/users/idle", BYTES, "y");
  const seen = new Set<string>();
  let appends = 0;
  relay.intercept = async ({ method, url }, pass) => {
    if (method === "POST" && url.includes("/busy/") && appends++ === 0) {
      await must(node, "POST", "/users/busy", BYTES, "zz");
    }
    const response = await pass();
    const { streams } = JSON.parse((await must(node, "GET", "/users/streams")).text);
    const sizes = streams.map((one: Record<string, string>) =>
      `${one.stream_id} ${Number(one.tail_offset)}`
    );
    for (const size of sizes) seen.add(size);
    if (!`${sizes}`.includes("idle")) seen.add("idle is missing");
    return response;
  };
  const { code, stdout } = await restore("/users", "--overwrite");
  assert.equal(code, 1);
  assert.match(stdout, /busy: somebody has written to it since this command began/);
  assert.deepEqual([...seen].sort(), [
    "busy 2800000",
    "busy 2800002",
    "gone 2800000",
    "idle 2800000",
    "idle 2800001",
  ]);
  assert.equal(
    JSON.parse((await must(node, "GET", "/users")).text).bytes,
    3 * 2_800_000 + 2,
    "no draft is left",
  );
});

Deno.test("an unfinished restore shows in status, and continues from its backup without wiping appends", async () => {
  await using site = await given();
  const { node, relay, run, json, backUp, restore } = site;
  for (const name of "ab") await must(node, "PUT", `/v1/stream/users/${name}`, JSON_TYPE, "1");
  const { id } = await backUp();
  await json("rm", "/users", "--yes");
  relay.intercept = ({ url }, pass) =>
    url.includes("/users/b/") ? Promise.resolve(new Response(null, { status: 400 })) : pass();
  assert.equal((await restore("/users", "--overwrite")).code, 1);
  assert.match(
    (await run("status")).stdout,
    new RegExp(`restore of /users from backup ${id} is unfinished`),
  );
  relay.intercept = (_, pass) => pass();
  await backUp();
  await must(node, "POST", "/users/a", JSON_TYPE, "2");
  assert.equal((await restore("/users", "--overwrite")).code, 0);
  assert.deepEqual(
    [await textAt(node, "/users/a"), await textAt(node, "/users/b")],
    ["[1,2]", "[1]"],
  );
  assert.doesNotMatch((await run("status")).stdout, /unfinished/);
  // A finished restore protects nothing.
  assert.equal((await restore("/users", "--overwrite", "--backup", id)).code, 0);
  assert.equal(await textAt(node, "/users/a"), "[1]");
});

Deno.test("an unfinished restore doesn't continue from a source that lacks its backup", async () => {
  await using site = await given();
  const { node, relay, run, json, backUp, restore } = site, other = `${node.dataDir}/../other`;
  await must(node, "PUT", "/v1/stream/users/a", JSON_TYPE, "1");
  await json("backup", "--to", other);
  await must(node, "POST", "/users/a", JSON_TYPE, "2");
  const { id } = await backUp();
  await json("rm", "/users", "--yes");
  relay.intercept = ({ url }, pass) =>
    url.includes("/users/a/") ? Promise.resolve(new Response("", { status: 400 })) : pass();
  assert.equal((await restore("/users")).code, 1);
  relay.intercept = (_, pass) => pass();
  const { code, stdout, stderr } = await run("restore", "/users", "--from", other, "--yes");
  assert.equal(code, 0, stderr);
  assert.match(stdout, new RegExp(`from backup ${id} is unfinished, but this source lacks`));
  assert.equal(await textAt(node, "/users/a"), "[1]");
  assert.doesNotMatch((await run("status")).stdout, /unfinished/);
});

for (const stillExists of [false, true]) {
  Deno.test(`restored jobs wait for the operator, in a subscription that ${stillExists ? "exists" : "was deleted"}`, async () => {
    await using site = await given();
    const { node, json, backUp, restore } = site, app = new JobApp(node);
    await app.subscribe();
    await app.add("a", "done", "bad");
    const [bad] = await app.work("bad");
    await app.add("a", "open");
    await json("flush-cold", "--all");
    await backUp();
    const [open] = await app.work();
    await json("rm", "/jobs", "--yes");
    if (stillExists) await app.subscribe();

    const { code, stdout } = await restore("/jobs");
    assert.equal(code, 0, stdout);
    assert.match(
      stdout,
      /jobs of 1 stream held until you run: ursulactl subscriptions resume --bucket jobs\n$/,
    );
    await app.add("a", "new");
    assert.equal(await app.hasJob(), false);
    assert.deepEqual(await app.letters(), [`${bad} open`]);
    await json("subscriptions", "resume", "--bucket", "jobs");
    const calls = await app.work("open");
    assert.deepEqual([jobsOf(calls), calls[1]], [["new", "open"], open]);
    assert.deepEqual(await app.letters(), [`${bad} open`, `${open} open`]);
    await json("subscriptions", "retry", "mailer");
    assert.deepEqual(await app.work(), [bad, open]);
    assert.deepEqual(await app.letters(), [`${bad} resolved`, `${open} resolved`]);
    assert.equal(await textAt(node, "/jobs/done"), '["done","new","bad","open"]');
  });
}

Deno.test("restored jobs that a surviving output has answered don't run again", async () => {
  await using site = await given();
  const { node, json, backUp, restore } = site, app = new JobApp(node);
  await app.subscribe();
  await app.add("a", "first");
  await backUp();
  await app.add("a", "second");
  await app.work();
  await json("rm", "/jobs/in/", "--yes");
  assert.equal((await restore("/jobs/in/")).code, 0);
  await json("subscriptions", "resume");
  await app.add("a", "third");
  assert.deepEqual(jobsOf(await app.work()), ["third"]);
  assert.match(
    (await restore("/jobs/in/", "--as", "/others")).stdout,
    /subscription mailer: left out/,
  );
});

Deno.test("restore stops before it writes what retention would delete, and its advice works", async () => {
  await using site = await given();
  const { node, json, backUp, restore } = site;
  await must(node, "PUT", "/v1/stream/logs/a", JSON_TYPE, "1");
  await backUp();
  await json("retain", "/logs", "--max-age", "1s");
  await eventually(async () => await textAt(node, "/logs/a") === "[]", "the message is too old");
  await must(node, "DELETE", "/logs/a");
  const { code, stderr } = await restore("/logs");
  assert.deepEqual([code, (await ask(node, "GET", "/logs/a")).status], [1, 404]);
  const [, advice = ""] = /"ursulactl (retain .*)"/.exec(stderr) ?? [];
  assert.equal((await restore("/logs/a", "--as", "/logs/b", "--retention", "keep")).code, 0);
  await json(...advice.split(" "));
  assert.deepEqual([(await restore("/logs")).code, await textAt(node, "/logs/a")], [0, "[1]"]);
});

Deno.test("restore stops before it writes what a newer fold of the bucket would trim", async () => {
  await using site = await given();
  const { node, backUp, restore } = site, body = JSON.stringify([{ a: "x".repeat(5_000) }]);
  const bind = (trim: boolean) =>
    must(node, "PUT", `/logs/streams/fold?trim=${trim}&snapshot_every=4096`, {
      ...JSON_TYPE,
      "stream-replace": "true",
    }, '{"builtin":"json-merge-patch"}');
  await must(node, "PUT", "/v1/stream/logs/a", JSON_TYPE, body);
  await backUp();
  await must(node, "DELETE", "/logs/a");
  await bind(true);
  const { code, stderr } = await restore("/logs");
  assert.deepEqual([code, await textAt(node, "/logs/a")], [1, 404]);
  assert.match(stderr, /a fold would at once delete .* with one without trim/);
  await bind(false);
  assert.deepEqual([(await restore("/logs")).code, await textAt(node, "/logs/a")], [0, body]);
});

Deno.test("an exemption from retention survives a backup, a restore and a copy", async () => {
  await using site = await given();
  const { node, json, backUp, restore } = site;
  await must(node, "PUT", "/v1/stream/logs/a", JSON_TYPE, "[1,2]");
  await json("retain", "/logs/a", "--max-age", "0", "--max-bytes", "0");
  await json("retain", "/logs", "--max-age", "1s", "--max-bytes", "1B");
  await backUp();
  assert.equal((await restore("/logs/a", "--as", "/logs/b")).code, 0);
  assert.equal((await restore("/logs/a", "--as", "/logs/c", "--retention", "drop")).code, 0);
  await json("copy", "/logs/a", `${node.url}/logs/d`);
  for (const name of ["a", "b", "c", "d"]) {
    const { headers } = await must(node, "HEAD", `/logs/${name}`);
    const limits = [headers.get("stream-max-age"), headers.get("stream-max-bytes")];
    assert.deepEqual(limits, ["3155760000", "9007199254740991"], name);
    assert.equal(await textAt(node, `/logs/${name}`), "[1,2]");
  }
});

Deno.test("restore and copy say which retention they cause, also in a dry run", async () => {
  await using site = await given();
  const { node, json, run, backUp } = site;
  await must(node, "PUT", "/v1/stream/logs/a", JSON_TYPE, "1");
  await json("retain", "/logs", "--max-age", "1h");
  await backUp();
  const policy = "newest messages for 3600 s and of any size";
  const from = ["--from", `${node.dataDir}/../backups`];
  const dry = await run("restore", "/logs", "--as", "/other", "--retention", "keep", ...from);
  assert.match(dry.stdout, new RegExp(`/other would keep its ${policy}, as in the source`));
  assert.match(dry.stdout, new RegExp(`the policy of /other applies, which keeps the ${policy}`));
  assert.equal((await ask(node, "GET", "/other")).status, 404);
  const { stdout } = await run("copy", "/logs", `${node.url}/other`);
  assert.match(stdout, new RegExp(`/other now keeps its ${policy}`));
});

Deno.test("a restored subscription gets the open jobs of streams that still exist", async () => {
  await using site = await given();
  const { node, json, backUp, restore } = site, app = new JobApp(node);
  await app.subscribe();
  await app.add("a", "done");
  await app.work();
  await app.add("a", "open");
  await backUp();
  await app.subscription.delete();
  await app.add("a", "missed");
  assert.equal((await restore("/jobs")).code, 0);
  await json("subscriptions", "resume");
  assert.deepEqual(jobsOf(await app.work()), ["missed", "open"]);
});

Deno.test("each restore with --overwrite takes jobs back together with their outputs", async () => {
  await using site = await given();
  const { node, json, backUp, restore } = site, app = new JobApp(node);
  await app.subscribe();
  await app.add("a", "done");
  await app.work();
  await app.add("a", "open");
  await backUp();
  for (const _ of [1, 2]) {
    assert.equal((await restore("/jobs", "--overwrite")).code, 0);
    await json("subscriptions", "resume");
    await app.work();
    assert.equal(await textAt(node, "/jobs/done"), '["done","open"]');
  }
});

Deno.test("a continued restore reopens the jobs whose output it replaces", async () => {
  await using site = await given();
  const { node, relay, json, backUp, restore } = site, app = new JobApp(node);
  await app.subscribe();
  await app.add("a", "done");
  await app.work();
  await app.add("a", "open");
  await backUp();
  for (const code of [1, 0]) {
    relay.intercept = ({ url }, pass) =>
      code === 1 && url.includes("/done/copy-draft")
        ? Promise.resolve(new Response(null, { status: 400 }))
        : pass();
    assert.equal((await restore("/jobs", "--overwrite")).code, code);
    await json("subscriptions", "resume");
    await app.work();
  }
  assert.equal(await textAt(node, "/jobs/done"), '["done","open"]');
});
