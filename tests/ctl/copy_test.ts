/** `ursulactl copy` between two Ursulas. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { COPY_PATHS } from "../../protocol/mod.ts";
import { eventually } from "../http/expect.ts";
import {
  ask,
  BYTES,
  fillBucket,
  follow,
  JSON_TYPE,
  must,
  Relay,
  startSmall,
  textAt,
  viewOf,
  viewsOf,
} from "./copies.ts";
import { ctl, ctlJson } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

Deno.test("copy brings all that clients can see, also if it is cut off at any write", async () => {
  await using from = await startSmall(4);
  await using to = await startSmall(3);
  const names = await fillBucket(from, "users");
  const wanted = await viewsOf(from, "users", names);

  const plan = await ctl(["copy", from.url, to.url, "--dry-run"]);
  assert.match(plan.stdout, /^10 streams would be copied \(1.1 MiB\)$/m, plan.stderr);
  assert.equal((await ask(to, "GET", "/users")).status, 404);

  // Each run gets one more write through, and never learns the result of its last one.
  await using relay = new Relay(to);
  const applied = new Set<string>();
  let isCut = false, runs = 0;
  relay.intercept = async (request, pass) => {
    const lost = new Response(null, { status: 502 });
    if (isCut) return lost;
    const write =
      `${request.method} ${request.url} ${request.headers.get("stream-copy-progress")} ` +
      request.headers.get("stream-message-key");
    if (request.method === "GET" || applied.has(write)) return await pass();
    isCut = true;
    applied.add(write);
    await pass();
    return lost;
  };
  for (let code = 1; code !== 0; runs++, isCut = false) {
    const result = await ctl(["copy", from.url, relay.url, "--timeout", "0s"]);
    if ((code = result.code) !== 0) {
      assert.match(result.stderr, /502; run this again to continue/, result.stdout);
    }
  }
  assert.ok(runs > 30, `${runs}`);
  assert.deepEqual(await viewsOf(to, "users", names), wanted);
  const { messages } = JSON.parse((await must(to, "GET", "/users/reminders/later")).text);
  assert.deepEqual(messages.map(({ held }: { held: boolean }) => held), [true, true]);

  const again = await ctl(["copy", from.url, to.url]);
  assert.equal(
    again.stdout,
    "0 streams copied (0 messages, 0 bytes)\n10 streams copied earlier\n" +
      "compared: all these messages are in the target, at the same offsets\n" +
      "2 scheduled messages held until you run: ursulactl subscriptions resume --bucket users\n",
  );

  const woken = await ctl(["copy", from.url, to.url, "--wake-workers"]);
  assert.match(woken.stderr, /--wake-workers has no effect on streams that were copied earlier/);
  const renamed = await ctl(["copy", `${from.url}/users`, `${to.url}/others`, "--dry-run"]);
  assert.match(renamed.stderr, /workers don't get these messages.*--wake-workers/);
  const bare = await ctl(["copy", new URL(from.url).host, to.url]);
  assert.deepEqual([bare.code, bare.stdout], [1, ""]);
  assert.match(bare.stderr, /write http:\/\/127/);

  // Within a cluster, and twice at once.
  const args = ["copy", "/users", "/others", "--url", to.url];
  await Promise.all([ctl(args), ctl(args)]);
  await ctlJson(args);
  assert.deepEqual(await viewsOf(to, "others", names), wanted);
  const endless = await ctl(["copy", "/users", "/users/old/", "--url", to.url]);
  assert.match(endless.stderr, /is among the streams that are copied/);
});

Deno.test("copy overwrites nothing unasked, and wakes no workers unasked", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  for (const name of ["taken", "used", "forked", "free"]) {
    await must(from, "PUT", `/v1/stream/jobs/${name}`, JSON_TYPE, "1");
  }
  for (const name of ["taken", "forked"]) {
    await must(to, "PUT", `/v1/stream/jobs/${name}`, JSON_TYPE, "7");
  }
  await must(to, "PUT", "/v1/stream/forks/1", { "stream-forked-from": "/jobs/forked" });
  await must(to, "PUT", "/v1/stream/wakes", JSON_TYPE);
  const subscription = "/v1/stream/__ds/subscriptions/worker";
  await must(
    to,
    "PUT",
    subscription,
    JSON_TYPE,
    '{"type":"pull-wake","pattern":"jobs/*","wake_stream":"wakes"}',
  );
  const waiting = async () =>
    JSON.parse((await must(to, "GET", subscription)).text).messages_waiting;
  const copy = (...more: string[]) => ctl(["copy", `${from.url}/jobs`, to.url, ...more]);

  const first = await copy();
  assert.equal(first.code, 1);
  assert.match(first.stdout, /^\/jobs\/taken: another stream has this name$/m);
  assert.match(first.stderr, /2 streams not copied; .*--overwrite would delete .* in every/);
  assert.deepEqual(
    [await textAt(to, "/jobs/taken"), await textAt(to, "/jobs/free"), await waiting()],
    ["[7]", "[1]", 0],
  );

  await must(to, "POST", "/jobs/used", JSON_TYPE, "8");
  assert.equal(await waiting(), 1);
  assert.doesNotMatch((await copy()).stdout, /used/);
  for (const name of ["used", "free"]) await must(from, "POST", `/jobs/${name}`, JSON_TYPE, "2");
  assert.match((await copy("--wake-workers")).stdout, /used: somebody has written to the copy/);
  assert.deepEqual([await textAt(to, "/jobs/used"), await waiting()], ["[1,8]", 2]);

  assert.match(
    (await copy("--overwrite")).stdout,
    /forked: it can't be replaced while it has forks/,
  );
  const texts = await Promise.all(
    ["taken", "used", "forked"].map((name) => textAt(to, `/jobs/${name}`)),
  );
  assert.deepEqual(texts, ["[1]", "[1,2]", "[7]"]);
});

Deno.test("copy --follow mirrors changes, and takes neither silence nor an empty cluster for a deletion", async () => {
  await using from = await startSmall(2);
  await using empty = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  const names = ["grows", "closes", "ends", "renewed", "trimmed", "used", "reminded"];
  for (const name of names) await must(from, "PUT", `/v1/stream/live/${name}`, JSON_TYPE, "1");
  await must(from, "POST", "/live/reminded/later", {
    ...JSON_TYPE,
    "stream-delay": "900",
    "stream-message-key": "k",
  }, "2");
  await must(to, "PUT", "/v1/stream/live/own", JSON_TYPE, "9");
  const isMirrored = async (name: string) =>
    JSON.stringify(await viewOf(to, `/live/${name}`).catch(() => {})) ===
    JSON.stringify(await viewOf(from, `/live/${name}`));
  const mirrored = async (...names: string[]) => {
    for (const name of names) await eventually(() => isMirrored(name), `${name} is mirrored`);
  };
  const following = follow(relay.url, to.url);
  await mirrored(...names);

  await must(from, "POST", "/live/grows", JSON_TYPE, "[2,3]");
  await must(from, "POST", "/live/closes", { "stream-closed": "true" });
  await must(to, "POST", "/live/used", JSON_TYPE, "8");
  for (const name of ["ends", "renewed", "used"]) await must(from, "DELETE", `/live/${name}`);
  for (const name of ["renewed", "new"]) await must(from, "PUT", `/live/${name}`, BYTES, "new");
  await must(from, "POST", "/live/trimmed", JSON_TYPE, "[2,3]");
  await must(from, "PUT", "/live/trimmed/snapshot/4", JSON_TYPE, "[1,2]");
  await must(from, "DELETE", "/live/reminded/later?key=k");
  await mirrored("grows", "closes", "renewed", "new", "trimmed", "reminded");
  await eventually(async () => await textAt(to, "/live/ends") === 404, "a deleted stream is gone");
  await must(from, "PUT", "/live/grows/snapshot/2", JSON_TYPE, "[1]");
  await must(from, "PATCH", "/live/new", { "stream-max-age": "900" });
  await mirrored("grows", "new");

  let asked = 0;
  const rounds = async (respond: Relay["intercept"]) => {
    asked = 0;
    relay.intercept = (request, pass) => {
      if (new URL(request.url).pathname === COPY_PATHS.changes) asked++;
      return respond(request, pass);
    };
    await eventually(() => Promise.resolve(asked >= 3), "it has asked again");
  };
  await rounds(() => Promise.resolve(new Response("gone", { status: 404 })));
  relay.server = empty;
  await rounds((_, pass) => pass());
  relay.server = from;
  assert.ok(await isMirrored("closes"));

  await must(from, "POST", "/live/new", BYTES, "last");
  const { code, stdout, stderr } = await following.stop();
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /the target has everything/);
  assert.match(stderr, /used: it stays although the source has deleted it/);
  assert.ok(await isMirrored("new"));
  assert.deepEqual(
    [await textAt(to, "/live/own"), await textAt(to, "/live/used")],
    ["[9]", "[1,8]"],
  );
});

Deno.test("copy --follow writes nothing once it has said that you can switch", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  for (const name of ["ends", "grows"]) {
    await must(from, "PUT", `/v1/stream/live/${name}`, JSON_TYPE, "1");
  }
  let interrupt = () => {}, switching: Promise<unknown> | undefined;
  relay.intercept = async (_, pass) => (await switching, pass());
  const { code, stdout } = await ctl(["copy", relay.url, to.url, "--follow"], {
    onStart: (it) => interrupt = it,
    onOutput(text) {
      if (text.includes("caught up")) interrupt();
      if (!text.includes("you can switch")) return;
      switching = Promise.all([
        must(to, "DELETE", "/live/ends"),
        must(from, "POST", "/live/grows", JSON_TYPE, "2"),
      ]);
    },
  });
  assert.match(stdout, /ends: it was not compared.*\n.*grows: the source has got more messages/);
  assert.deepEqual(
    [code, await textAt(to, "/live/ends"), await textAt(to, "/live/grows")],
    [0, 404, "[1]"],
  );
});

Deno.test("copy --follow doesn't advise another run once you can have switched", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await using relay = new Relay(from);
  await must(from, "PUT", "/v1/stream/live/a", JSON_TYPE, "1");
  let interrupt = () => {};
  const flags = ["--follow", "--overwrite", "--timeout", "0s"];
  const { code, stderr } = await ctl(["copy", relay.url, to.url, ...flags], {
    onStart: (it) => interrupt = it,
    onOutput(text) {
      if (text.includes("caught up")) interrupt();
      if (!text.includes("you can switch")) return;
      relay.intercept = () => Promise.resolve(new Response(null, { status: 502 }));
    },
  });
  assert.equal(code, 1);
  assert.match(stderr, /502; everything was copied, .* do not run this again, because --overwrite/);
});

Deno.test("copy sends each side only its own token, and explains what it can't use", async () => {
  await using node = await startSmall(1);
  await using from = new Relay(node);
  await using to = new Relay(node);
  await must(node, "PUT", "/v1/stream/users/a", JSON_TYPE, "1");
  const seen = new Set<string>();
  for (const [side, relay] of Object.entries({ from, to })) {
    relay.intercept = (
      request,
      pass,
    ) => (seen.add(`${side} ${request.headers.get("authorization")}`), pass());
  }
  for (const env of [{}, { URSULA_FROM_TOKEN: "old" }] as Record<string, string>[]) {
    await ctlJson(["copy", `${from.url}/users/a`, `${to.url}/others`, "--token", "new"], { env });
  }
  assert.deepEqual([...seen].sort(), ["from Bearer old", "from null", "to Bearer new"]);
  const mistakes = [
    [[`${from.url}/users/b`, `${to.url}/others`], /1 stream not copied/],
    [[`${from.url}/users`, `${to.url}/others/a`], /is one stream/],
    [[`${from.url}/users//`, to.url], /expected a stream, a prefix or a bucket/],
    [["ftp://127.0.0.1/", to.url], /expected a URL/],
    [[from.url, to.url, "--names", "-"], /--names: expected a name/],
  ] as const;
  for (const [args, message] of mistakes) {
    assert.match((await ctl(["copy", ...args])).stderr, message);
  }
  from.intercept = () => Promise.resolve(new Response(null, { status: 401 }));
  assert.match((await ctl(["copy", from.url, to.url])).stderr, /goes into URSULA_FROM_TOKEN/);
});

Deno.test("a dry run names the forks and sources that can't be replaced, and its advice works", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(3);
  const names = ["kept", "kept-fork", "gone", "gone-fork"];
  for (const name of names) await must(from, "PUT", `/v1/stream/chats/${name}`, JSON_TYPE, "1");
  for (const name of ["kept", "gone"]) {
    await must(to, "PUT", `/v1/stream/chats/${name}`, JSON_TYPE, "7");
    await must(to, "PUT", `/chats/${name}-fork`, { "stream-forked-from": `/chats/${name}` });
  }
  await must(to, "DELETE", "/chats/gone");
  const copy = (...more: string[]) => ctl(["copy", from.url, to.url, "--overwrite", ...more]);
  for (const { code, stdout } of [await copy("--dry-run"), await copy()]) {
    assert.equal(code, 1);
    for (const name of names) assert.match(stdout, new RegExp(`/${name}: .*docs/copy.md#forks`));
  }
  for (const name of ["kept-fork", "gone-fork"]) await must(to, "DELETE", `/chats/${name}`);
  assert.equal((await copy()).code, 0);
  for (const name of names) assert.equal(await textAt(to, `/chats/${name}`), "[1]");
});

Deno.test("copy names a stream whose state of an earlier fold it leaves out", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  const path = "/docs/a", fork = "/docs/fork";
  const rows = JSON.stringify(Array.from({ length: 300 }, (_, n) => ({ key: `${n}`, value: n })));
  const bind = (at: string, builtin: string) =>
    must(from, "PUT", `${at}/fold`, JSON_TYPE, JSON.stringify({ builtin, snapshot_every: 4096 }));
  const isStored = (at: string, fold: string) =>
    eventually(
      async () =>
        JSON.parse((await must(from, "GET", `${at}/copy-state`)).text).stream.base?.fold === fold,
      `a state of ${fold}`,
    );
  await must(from, "PUT", `/v1/stream${path}`, JSON_TYPE, rows);
  await bind(path, "totals-by-key");
  await must(from, "PATCH", path, { "stream-max-bytes": "500" });
  await isStored(path, "totals-by-key");
  // A fork gets the state, but not the fold.
  await must(from, "PUT", fork, { "stream-forked-from": path });
  assert.doesNotMatch((await ctl(["copy", from.url, to.url, "--dry-run"])).stdout, /left out/);
  await bind("/docs/streams", "latest-by-key");
  await must(from, "POST", fork, JSON_TYPE, rows);
  await isStored(fork, "latest-by-key");
  assert.match(
    (await ctl(["copy", from.url, to.url])).stdout,
    /docs\/fork: .*totals-by-key.* left out/,
  );
});

Deno.test("copy never gives the fold of one stream to the target's bucket", async () => {
  await using server = await startSmall(2);
  const ursula = new Ursula(server.url);
  for (const name of ["site/streams", "site/orders", "other/kept"]) {
    await ursula.stream(name).create();
    await ursula.stream(name).append({ name });
  }
  await ursula.bucket("site").fold.set("json-merge-patch");

  const { code, stdout, stderr } = await ctl(["copy", `${server.url}/site`, `${server.url}/other`]);
  assert.equal(await ursula.bucket("other").fold.info(), undefined);
  assert.notEqual(code, 0);
  assert.match(stdout + stderr, /other\/streams has no route for "fold"/);
  assert.deepEqual((await ursula.stream("other/orders").state()).state, { name: "site/orders" });
});
