/** `ursulactl copy` after one side was started from an old disk, without `--restored`. */

import assert from "node:assert/strict";
import { cp, rename, rm } from "node:fs/promises";
import { COPY_PATHS, isCreatedBy, parseLogPosition, TERM_STARTS_MAX } from "../../protocol/mod.ts";
import * as termStarts from "../../stream/copies/term_starts.ts";
import { eventually } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { JobApp, SUBSCRIPTION } from "./copied_jobs.ts";
import { ask, follow, JSON_TYPE, must, Relay, startSmall, textAt, type WithUrl } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const ONE_GROUP = ["--raft-group-count", "1"];
const put = (server: WithUrl, name: string, body: string) =>
  must(server, "PUT", `/v1/stream/live/${name}`, JSON_TYPE, body);
const arrives = (server: WithUrl, name: string, text: string | number) =>
  eventually(async () => await textAt(server, `/live/${name}`) === text, `${name} is ${text}`);

/** Makes a log longer than it was before its rollback, without a new stream. */
async function regrow(server: WithUrl, path: string): Promise<void> {
  for (let count = 0; count < 50; count++) await must(server, "POST", path, JSON_TYPE, "7");
}

/** Starts a second server from the disk of a primary, as it is now. Both have the same identity. */
async function cloneOf(primary: NodeWithin): Promise<NodeWithin> {
  const clone = await NodeWithin.start({ args: ONE_GROUP });
  for (const node of [primary, clone]) await node.stop();
  await rm(clone.dataDir, { recursive: true });
  await cp(primary.dataDir, clone.dataDir, { recursive: true });
  for (const node of [primary, clone]) await node.restart();
  return clone;
}

Deno.test("a standby keeps a stream that its primary loses in the middle of a round", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using stale = await cloneOf(primary);
  await using standby = await startSmall(1);
  await using relay = new Relay(primary);
  for (let count = 0; count < 10; count++) await put(primary, `s${count}`, "1");
  const copying = follow(relay.url, standby.url);
  await copying.caughtUp;
  relay.intercept = ({ url }, pass) => {
    if (url.includes("/live/s9/")) relay.server = stale;
    return pass();
  };
  await must(primary, "POST", "/live/s9", JSON_TYPE, "2");
  await eventually(() => Promise.resolve(relay.server === stale), "the follower visits the stream");
  const { stdout } = await copying.stop();
  assert.equal(await textAt(standby, "/live/s9"), "[1]");
  assert.match(stdout, /s9: .*was rolled back, so it stays/);
});

Deno.test("a standby never replaces a stream with an earlier incarnation", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await put(primary, "a", "1");
  await using stale = await cloneOf(primary);
  await using standby = await startSmall(1);
  await must(primary, "DELETE", "/live/a");
  await put(primary, "a", "2");
  await follow(primary.url, standby.url).stop();
  // The log grows back without a new stream.
  for (let count = 0; count < 30; count++) await must(stale, "POST", "/live/a", JSON_TYPE, "1");
  const { code } = await follow(stale.url, standby.url).stop();
  assert.deepEqual([code, await textAt(standby, "/live/a")], [1, "[2]"]);
});

Deno.test("a running follower refills a standby that was replaced or rolled back", async () => {
  await using primary = await startSmall(1);
  await using old = await startSmall(1);
  await using standby = await NodeWithin.start({ args: ONE_GROUP });
  await using relay = new Relay(old);
  relay.intercept = (_, pass) => pass().catch(() => new Response(null, { status: 502 }));
  await put(primary, "a", "1");
  const copying = follow(primary.url, relay.url), { dataDir } = standby;
  try {
    await copying.caughtUp;
    relay.server = standby;
    await arrives(standby, "a", "[1]");
    await standby.stop();
    await cp(dataDir, `${dataDir}-saved`, { recursive: true });
    await standby.restart();
    for (const name of ["b", "c"]) await put(primary, name, "1");
    for (const name of ["b", "c"]) await arrives(standby, name, "[1]");
    const { incarnation } = JSON.parse((await must(primary, "GET", "/live/c/copy")).text).stream;
    await eventually(async () => {
      const { transfers } = JSON.parse((await must(standby, "GET", COPY_PATHS.transfers)).text);
      return isCreatedBy(parseLogPosition(transfers[0].position ?? ""), incarnation);
    }, "the record covers both");
    await standby.stop();
    await rm(dataDir, { recursive: true });
    await rename(`${dataDir}-saved`, dataDir);
    await standby.restart();
    for (const name of ["b", "c"]) await arrives(standby, name, "[1]");
  } finally {
    assert.equal((await copying.stop()).code, 0);
  }
});

Deno.test("a standby keeps what its primary has lost while nobody was following", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  for (const name of ["busy", "longer"]) await put(primary, name, "1");
  await using stale = await cloneOf(primary);
  await using standby = await startSmall(1);
  await new JobApp(primary).subscribe();
  await put(primary, "lost", "1");
  await must(primary, "POST", "/live/longer", JSON_TYPE, "2");
  await follow(primary.url, standby.url).stop();
  for (const name of ["busy", "longer"]) await regrow(stale, `/live/${name}`);
  for (const run of [1, 2]) {
    const { code, stdout } = await follow(stale.url, standby.url).stop();
    assert.equal(code, 1, `run ${run}`);
    assert.equal(await textAt(standby, "/live/lost"), "[1]");
    assert.equal(await textAt(standby, "/live/longer"), "[1,2]");
    assert.equal(await textAt(standby, "/live/busy"), await textAt(stale, "/live/busy"));
    assert.equal((await ask(standby, "GET", SUBSCRIPTION)).status, 200);
    assert.match(stdout, /longer: .*rolled back/);
    await stale.stop();
    await stale.restart();
  }
  assert.equal((await ctl(["copy", `${stale.url}/live/longer`, standby.url])).code, 1);
  await ctl(["copy", `${stale.url}/live/longer`, standby.url, "--overwrite"]);
  assert.equal(await textAt(standby, "/live/longer"), await textAt(stale, "/live/longer"));
});

Deno.test("a standby keeps a lost stream that is newer than its record", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using standby = await startSmall(1);
  await put(primary, "busy", "1");
  await follow(primary.url, standby.url).stop();
  await using stale = await cloneOf(primary);
  await put(primary, "lost", "1");
  await ctl(["copy", `${primary.url}/live/lost`, standby.url]);
  await regrow(stale, "/live/busy");
  assert.equal((await follow(stale.url, standby.url).stop()).code, 1);
  assert.equal(await textAt(standby, "/live/lost"), "[1]");
});

Deno.test("restarts of the primary don't keep a standby from repeating deletions", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using standby = await startSmall(1);
  for (const name of ["0", "1", "2"]) await put(primary, name, "1");
  for (const name of ["0", "1", "2"]) {
    await follow(primary.url, standby.url).stop();
    await primary.stop();
    await primary.restart();
    await must(primary, "DELETE", `/live/${name}`);
    assert.equal((await follow(primary.url, standby.url).stop()).code, 0);
    assert.equal(await textAt(standby, `/live/${name}`), 404);
  }
});

Deno.test("a running follower refills a standby whose log has grown back", async () => {
  await using primary = await startSmall(1);
  await using standby = await NodeWithin.start({ args: ONE_GROUP });
  await must(standby, "PUT", "/v1/stream/own/busy", JSON_TYPE, "1");
  await using stale = await cloneOf(standby);
  await using relay = new Relay(standby);
  await put(primary, "a", "1");
  const copying = follow(primary.url, relay.url);
  try {
    await copying.caughtUp;
    // Both logs are equally long for a follower that can't reach the standby meanwhile.
    const { promise: isBack, resolve } = Promise.withResolvers<void>();
    relay.intercept = (_, pass) => isBack.then(pass);
    await stale.stop();
    await stale.restart();
    await regrow(stale, "/own/busy");
    relay.server = stale;
    resolve();
    await arrives(stale, "a", "[1]");
  } finally {
    assert.equal((await copying.stop()).code, 0);
  }
});

Deno.test("copies in both directions repair a rollback, and splice no stream", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using standby = await startSmall(1);
  for (const name of ["both", "behind", "reminded", "deleted"]) await put(primary, name, "1");
  await using stale = await cloneOf(primary);
  for (const name of ["lost", "twice"]) await put(primary, name, "1");
  for (const body of ["2", "3", "4"]) await must(primary, "POST", "/live/both", JSON_TYPE, body);
  await must(primary, "POST", "/live/behind", JSON_TYPE, "2");
  const later = { ...JSON_TYPE, "stream-deliver-at": "2098-01-01T00:00:00Z" };
  await must(primary, "POST", "/live/reminded/later", later, "2");
  await follow(primary.url, standby.url).stop();
  const reminders = async (server: WithUrl) =>
    (await must(server, "GET", "/live/reminded/later")).text.split("2098").length - 1;
  assert.equal((await follow(stale.url, standby.url).stop()).code, 1);
  assert.equal(await reminders(standby), 1);

  await must(stale, "POST", "/live/both", JSON_TYPE, "7");
  await must(stale, "PUT", "/v1/stream/live/busy", JSON_TYPE);
  await regrow(stale, "/live/busy");
  await put(stale, "twice", "7");
  await must(stale, "DELETE", "/live/deleted");
  await follow(stale.url, standby.url).stop();
  assert.equal(await textAt(standby, "/live/deleted"), 404, "a proven deletion is still repeated");
  const back = await ctl(["copy", standby.url, stale.url]);
  assert.match(back.stdout, /both: both sides have got messages/);
  assert.match(back.stdout, /reminded: .*their scheduled messages differ/);
  assert.match(back.stdout, /twice: /);
  assert.doesNotMatch(back.stdout + back.stderr, /--overwrite/);
  const texts = (server: WithUrl) =>
    Promise.all(["both", "behind", "lost"].map((name) => textAt(server, `/live/${name}`)));
  assert.deepEqual(await texts(stale), ["[1,7]", "[1,2]", "[1]"]);
  assert.deepEqual(await texts(standby), ["[1,2,3,4]", "[1,2]", "[1]"]);

  assert.equal((await ctl(["copy", stale.url, standby.url, "--overwrite"])).code, 0);
  assert.equal((await follow(stale.url, standby.url).stop()).code, 0);
  assert.deepEqual(await texts(standby), ["[1,7]", "[1,2]", "[1]"]);
});

Deno.test("a standby continues no stream that its primary rolls back in the middle of a round", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using standby = await startSmall(1);
  await put(primary, "a", "1");
  // An earlier failback has made each side a copy of the other.
  await follow(primary.url, standby.url).stop();
  await must(standby, "POST", "/live/a", JSON_TYPE, "2");
  await follow(standby.url, primary.url).stop();
  await using stale = await cloneOf(primary);
  await using relay = new Relay(primary);
  await must(primary, "POST", "/live/a", JSON_TYPE, "3");
  const copying = follow(relay.url, standby.url);
  await copying.caughtUp;
  await regrow(stale, "/live/a");
  relay.intercept = ({ url }, pass) => {
    if (url.includes("/live/a/")) relay.server = stale;
    return pass();
  };
  await must(primary, "POST", "/live/a", JSON_TYPE, "4");
  await eventually(() => Promise.resolve(relay.server === stale), "the follower visits the stream");
  assert.equal((await copying.stop()).code, 1);
  assert.equal(await textAt(standby, "/live/a"), "[1,2,3]");
});

Deno.test("a standby keeps lost writes if --restored only follows the first start", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using standby = await startSmall(1);
  await put(primary, "a", "1");
  await using stale = await cloneOf(primary);
  await must(primary, "POST", "/live/a", JSON_TYPE, "2");
  await follow(primary.url, standby.url).stop();
  await regrow(stale, "/live/a");
  await stale.stop();
  await stale.restart([...ONE_GROUP, "--restored", "late"]);
  assert.equal((await follow(stale.url, standby.url).stop()).code, 1);
  assert.equal(await textAt(standby, "/live/a"), "[1,2]");
  assert.equal((await ctl(["copy", stale.url, standby.url, "--overwrite"])).code, 0);
});

Deno.test("a standby keeps a subscription that its primary has replaced before a rollback", async () => {
  await using primary = await NodeWithin.start({ args: ONE_GROUP });
  await using standby = await startSmall(1);
  await new JobApp(primary).subscribe();
  await using stale = await cloneOf(primary);
  await must(primary, "DELETE", SUBSCRIPTION);
  await new JobApp(primary).subscribe();
  await follow(primary.url, standby.url).stop();
  const { code, stdout } = await follow(stale.url, standby.url).stop();
  assert.equal(code, 1);
  assert.match(stdout, /subscription .*was rolled back, so it stays/);

  // Once the conflict is resolved, the same command repeats deletions again.
  const copying = follow(stale.url, standby.url);
  await copying.caughtUp;
  await must(standby, "DELETE", SUBSCRIPTION);
  await eventually(
    async () => !/lost_writes/.test((await must(standby, "GET", COPY_PATHS.transfers)).text),
    "the follower trusts its source",
  );
  await must(stale, "DELETE", SUBSCRIPTION);
  assert.equal((await copying.stop()).code, 0);
  assert.equal((await ask(standby, "GET", SUBSCRIPTION)).status, 404);
});

Deno.test("a follower records its position as soon as it has copied a subscription", async () => {
  await using primary = await startSmall(1);
  await using standby = await startSmall(1);
  await put(primary, "wakes", "1");
  const copying = follow(primary.url, standby.url);
  await copying.caughtUp;
  const record = async () => (await must(standby, "GET", COPY_PATHS.transfers)).text;
  const before = JSON.parse(await record()).transfers[0].position;
  const settings = { type: "pull-wake", pattern: "live/*", wake_stream: "live/wakes" };
  await must(primary, "PUT", SUBSCRIPTION, JSON_TYPE, JSON.stringify(settings));
  await eventually(async () => !(await record()).includes(`"${before}"`), "it is recorded", 15_000);
  await copying.stop();
});

Deno.test("ursulactl knows how many terms a group remembers", () => {
  assert.equal(TERM_STARTS_MAX, termStarts.TERM_STARTS_MAX);
});
