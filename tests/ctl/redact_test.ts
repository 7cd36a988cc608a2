/** `ursulactl redact`, with a real node. `tests/sim/erasure_test.ts` looks at what stays stored. */

import assert from "node:assert/strict";
import { readMultipart } from "../../client/encoding/multipart.ts";
import { GiveUp, Ursula } from "../../client/mod.ts";
import { shellWord } from "../../ctl/shell.ts";
import { authFileOf, bearer, tokenOf } from "../fixtures/tokens.ts";
import { exampleModule } from "../folds/modules.ts";
import { eventually, pause } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { ON_DENO } from "../nodejs/program.ts";
import { needing } from "../platform.ts";
import { serverFixture, SMALL } from "../server.ts";
import { JobApp, jobsOf } from "./copied_jobs.ts";
import {
  ask,
  BYTES,
  follow,
  JSON_TYPE,
  must,
  operating,
  Relay,
  startSmall,
  textAt,
  viewOf,
  type WithUrl,
} from "./copies.ts";
import { ctl, type CtlResult } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

// A node in this process would disturb the leak checks of the files that are loaded with this one.
const node = serverFixture({ env: SMALL, memory: true });

const SECRET = "sk-live-4711", STARS = "*".repeat(SECRET.length);
const WASM = { "content-type": "application/wasm" };

async function redact(
  { url }: WithUrl,
  path: string,
  { secret = SECRET, args = ["--yes"], env = {} } = {},
): Promise<CtlResult> {
  const result = await ctl(["redact", path, ...args, "--url", url], { stdin: `${secret}\n`, env });
  assert.ok(!(result.stdout + result.stderr).includes(secret), "it has printed the secret");
  return result;
}

async function mustRedact(...args: Parameters<typeof redact>): Promise<string> {
  const { code, stdout, stderr } = await redact(...args);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function stateOf(server: WithUrl, path: string, headers = {}) {
  return JSON.parse((await must(server, "GET", `${path}/copy-state?since=all`, headers)).text);
}

/** Expects a failure that leaves the stream and no draft. */
async function assertRefused(server: WithUrl, path: string, why: RegExp, secret = SECRET) {
  const before = await stateOf(server, path);
  const { code, stdout, stderr } = await redact(server, path, { secret });
  assert.deepEqual([code, stdout], [1, ""]);
  assert.match(stderr, why);
  const { stream, has_draft } = await stateOf(server, path);
  assert.deepEqual([stream?.incarnation, has_draft], [before.stream?.incarnation, false]);
}

function create(path: string, body: unknown = [SECRET], headers = {}, server: WithUrl = node()) {
  return must(
    server,
    "PUT",
    `/v1/stream${path}`,
    { ...JSON_TYPE, ...headers },
    JSON.stringify(body),
  );
}

function bind(path: string, builtin: string, query = "") {
  return must(node(), "PUT", `${path}/fold${query}`, JSON_TYPE, JSON.stringify({ builtin }));
}

function untilTrimmed(path: string): Promise<true> {
  return eventually(
    async () => (await stateOf(node(), path)).stream.first_position > 0,
    "messages are deleted",
  );
}

/** Expects that clients see the same as before, but with stars. */
async function assertMasked(path: string): Promise<void> {
  const seen = async () => {
    const { stream: { first_offset, has_own_fold, has_own_max_age, has_own_max_bytes, work } } =
      await stateOf(node(), path);
    const parts = readMultipart(await fetch(`${node().url}${path}/copy/${first_offset}`));
    const times = await Array.fromAsync(parts, ({ time }) => time);
    const own = [has_own_fold, has_own_max_age, has_own_max_bytes];
    return JSON.stringify([await viewOf(node(), path), times, own, work]);
  };
  const before = await seen();
  assert.ok(before.includes(SECRET));
  await mustRedact(node(), path);
  assert.equal(await seen(), before.replaceAll(SECRET, STARS));
}

Deno.test("redact counts, and with --yes masks the secret and changes nothing else", async () => {
  const path = "/runs/finished", limit = { "stream-max-age": "864000" };
  await create(path, [{ a: 1 }, { key: SECRET }], { ...limit, "stream-ttl": "3600" });
  // The stream's own settings must stay its own, although they equal these.
  await must(node(), "PUT", "/runs", { ...limit, "stream-max-bytes": "1000000" });
  await bind("/runs/streams", "json-merge-patch");
  await bind(path, "json-merge-patch");
  await must(node(), "PUT", `${path}/snapshot/8`, JSON_TYPE, `{"first":"${SECRET}"}`);
  await pause(5);
  const last = {
    ...{ ...JSON_TYPE, "stream-closed": "true", "stream-seq": "b" },
    ...{ "producer-id": "p", "producer-epoch": "0", "producer-seq": "0" },
  };
  await must(node(), "POST", path, last, `{"again":"x${SECRET}"}`);
  const { headers } = await must(node(), "GET", `${path}?offset=8`);

  assert.match(await mustRedact(node(), path, { args: [] }), /in 3 places; to mask it, add --yes/);
  assert.deepEqual(JSON.parse(await mustRedact(node(), path, { args: ["--json"] })), {
    stream: path,
    matches: 3,
    masked: false,
  });
  await assertMasked(path);
  const cached = { "if-none-match": `${headers.get("etag")}` };
  assert.equal((await ask(node(), "GET", `${path}?offset=8`, cached)).status, 200);
  assert.equal((await ask(node(), "POST", path, last, "{}")).status, 204, "it is a duplicate");
  await assertRefused(node(), path, /no match; a secret that is split over JSON messages/);
});

Deno.test("redact --yes deletes the checkpoint, also without a match", async () => {
  for (const [path, message] of [["/saved/match", SECRET], ["/saved/other", "other"]] as const) {
    const { headers } = await create(path, [message]), checkpoint = `${path}/checkpoint`;
    const at = `${checkpoint}/${headers.get("stream-next-offset")}`;
    await must(node(), "PUT", at, JSON_TYPE, JSON.stringify(btoa(SECRET)));
    const counted = await redact(node(), path, { args: [] });
    assert.equal((await ask(node(), "GET", checkpoint)).status, 200);
    const { code, stderr } = await redact(node(), path);
    assert.equal((await ask(node(), "GET", checkpoint)).status, 404);
    assert.equal(code, message === SECRET ? 0 : 1);
    if (message === SECRET) continue;
    assert.match(counted.stderr, /its checkpoint isn't searched; to delete it, add --yes/);
    assert.match(stderr, /found no match; .* its checkpoint isn't searched, and was deleted/);
  }
});

Deno.test("redact masks a secret across byte messages and pages", async () => {
  const path = "/bytes/output", padding = "x".repeat(2 ** 20 - 4);
  await must(node(), "PUT", `/v1/stream${path}`, BYTES, padding);
  for (const part of [...SECRET, padding + SECRET.slice(0, 7), SECRET.slice(7)]) {
    await must(node(), "POST", path, BYTES, part);
  }
  const stdout = await mustRedact(node(), path);
  assert.match(
    stdout,
    /in 2 places; running readers and writers fail.*\n.*\n.*--erase-interval\n$/,
  );
  const { text } = await must(node(), "GET", `${path}?max_bytes=all`);
  assert.ok(text === padding + STARS + padding + STARS);
});

Deno.test("redact masks the state of a fold that is all that remains of the secret", async () => {
  const rows = [{ key: "a", value: SECRET }, { key: "b", value: "x".repeat(5_000) }];
  await create("/folded/limited", [], { "stream-max-bytes": "100" });
  await bind("/folded/limited", "latest-by-key");
  await create("/folded/trimmed", []);
  await bind("/folded/trimmed", "latest-by-key", "?trim=true&snapshot_every=4096");
  for (const path of ["/folded/limited", "/folded/trimmed"]) {
    await must(node(), "POST", path, JSON_TYPE, JSON.stringify([...rows, { key: "c", value: 1 }]));
    await untilTrimmed(path);
    await assertMasked(path);
  }
});

Deno.test("a WebAssembly fold starts again if the stream has all its messages", async () => {
  await create("/folded/module");
  await must(node(), "PUT", "/folded/module/fold", WASM, await exampleModule("last_messages"));
  await assertMasked("/folded/module");
});

Deno.test("redact refuses streams that it can't replace, or that would keep the secret", async () => {
  const refuses = (name: string, why: RegExp, secret?: string) =>
    assertRefused(node(), `/refused/${name}`, why, secret);
  await create("/refused/source");
  await refuses("missing", /no such stream/);
  await must(node(), "PUT", "/refused/fork", { "stream-forked-from": "/refused/source" });
  await refuses("source", /it has forks/);
  await refuses("fork", /it is a fork/);
  await must(node(), "DELETE", "/refused/source");
  await refuses("source", /forks keep its data/);

  await must(node(), "PUT", "/refused/doc", BYTES, SECRET);
  await bind("/refused/doc", "yjs");
  await refuses("doc", /Yjs/);
  await create("/refused/module", [], { "stream-max-bytes": "8" });
  await must(node(), "PUT", "/refused/module/fold", WASM, await exampleModule("balance"));
  await must(node(), "POST", "/refused/module", JSON_TYPE, "[250,-30,100,200,300]");
  await untilTrimmed("/refused/module");
  await refuses("module", /WebAssembly/);
  await create("/refused/unused", [{ a: SECRET }, { b: "x".repeat(5_000) }]);
  await bind("/refused/unused", "json-merge-patch", "?trim=true&snapshot_every=4096");
  await untilTrimmed("/refused/unused");
  const discarding = { ...JSON_TYPE, "stream-replace": "true", "stream-discard-state": "true" };
  await must(node(), "PUT", "/refused/unused/fold", discarding, '{"builtin":"latest-by-key"}');
  await refuses("unused", /a snapshot that its fold doesn't use/);

  await create("/refused/later");
  await must(node(), "POST", "/refused/later", { ...JSON_TYPE, "stream-delay": "3600" }, "1");
  await refuses("later", /scheduled messages/);
  await create("/refused/number", ["47114711", 47114711]);
  await refuses("number", /invalid JSON/, "47114711");
  await create("/refused/seq", [SECRET], { "stream-seq": SECRET });
  await refuses("seq", /in its Stream-Seq/);
  await create(`/refused/${SECRET}`);
  await refuses(SECRET, /in its name/);
  await create("/refused/stars", ["abcabc*"]);
  await refuses("stars", /form the secret again/, "abc*");
});

Deno.test("redact only masks binary messages and snapshots with --binary", async () => {
  const document = `DOC\0\0\0\x0c${SECRET}`;
  await must(node(), "PUT", "/v1/stream/binary/changes", BYTES, document);
  await create("/binary/saved", [1]);
  await must(node(), "PUT", "/binary/saved/snapshot/2", BYTES, document);
  for (const [path, read] of [["/binary/changes", ""], ["/binary/saved", "/snapshot/2"]] as const) {
    await assertRefused(node(), path, /nothing was masked: .*binary data.*add --binary/);
    const dry = await redact(node(), path, { args: [] });
    assert.deepEqual([dry.code, /add --binary/.test(dry.stderr)], [1, true]);
    await mustRedact(node(), path, { args: ["--binary"] });
    assert.equal(await textAt(node(), path + read), document);
    await mustRedact(node(), path, { args: ["--binary", "--yes"] });
    assert.equal(await textAt(node(), path + read), document.replace(SECRET, STARS));
  }
});

Deno.test("redact masks a log whose binary snapshot has no match", async () => {
  await must(node(), "PUT", "/v1/stream/binary/log", BYTES, `\x1b[32m${SECRET}\x1b[0m\r\n`);
  await must(node(), "PUT", "/binary/log/snapshot/0", BYTES, "\0\x01");
  await mustRedact(node(), "/binary/log");
  assert.equal(await textAt(node(), "/binary/log?offset=0"), `\x1b[32m${STARS}\x1b[0m\r\n`);
});

Deno.test("redact quotes the name of the dead-letter stream that it suggests", async () => {
  await using server = await startSmall(1);
  const app = new JobApp(server), name = "jobs/failed;x";
  await app.subscribe(name);
  await app.add("a", "broken");
  await app.work("broken");
  const [letter] = await Array.fromAsync(app.subscription.failed());
  await operating(server).json("subscriptions", "discard", "mailer", `${letter?.id}`);
  const { stderr } = await redact(server, "/jobs/in/a", { secret: "broken" });
  assert.ok(stderr.includes(`redact ${shellWord(`/${name}`)} first`), stderr);
});

Deno.test("redact refuses open jobs and dead letters, and keeps finished jobs finished", async () => {
  await using server = await startSmall(2);
  const app = new JobApp(server), path = "/jobs/in%2Fa", name = "/jobs/in/a";
  const refuses = async (why: RegExp) => assert.match((await redact(server, name)).stderr, why);
  await app.subscribe();
  await app.add("a", "one", SECRET);
  await refuses(/mailer has open jobs/);
  await app.work(SECRET);
  await refuses(/mailer has dead letters/);
  const [letter] = await Array.fromAsync(app.subscription.failed());
  await operating(server).json("subscriptions", "discard", "mailer", `${letter?.id}`);
  await app.add("b", "fails");
  await app.work("fails");
  // The error of each dead letter is "broken".
  await must(server, "POST", path, JSON_TYPE, '"broken"');
  await app.work();
  const quoted = await redact(server, name, { secret: "broken" });
  assert.match(quoted.stderr, /redact \/jobs\/failed first/);
  const letters = await app.letters();
  await mustRedact(server, "/jobs/failed", { secret: "broken" });
  await mustRedact(server, name, { secret: "broken" });
  await mustRedact(server, name);

  assert.equal(await textAt(server, path), `["one","${STARS}","******"]`);
  assert.deepEqual(await app.letters(), letters.map((one) => one.replace(SECRET, STARS)));
  assert.equal(await app.hasJob(), false);
  await app.add("a", "next");
  assert.deepEqual(jobsOf(await app.work()), ["next"]);
  assert.equal(await textAt(server, "/jobs/done"), '["one","broken","next"]');
});

Deno.test("redact refuses while the error of a failed retry quotes the secret", async () => {
  await using server = await startSmall(1);
  const app = new JobApp(server);
  await app.subscribe("other/failed");
  await app.add("a", SECRET);
  await app.add("b", "fails");
  await app.work("fails");
  await app.subscription.retry();
  const stop = new AbortController();
  const working = app.subscription.consume(() => {
    throw new GiveUp(`${SECRET} is refused`);
  }, { signal: stop.signal, onError() {} });
  const first = async () => (await Array.fromAsync(app.subscription.failed()))[0];
  await eventually(async () => (await first())?.retryError !== undefined, "the retry fails")
    .finally(() => (stop.abort(), working));
  const id = (await first())?.id ?? "";
  for (const name of ["/other/failed", "/jobs/in/a"]) {
    const { stderr } = await redact(server, name);
    assert.ok(stderr.includes(`discard the dead letter ${id} of the subscription mailer`), stderr);
  }
  await app.subscription.discard(id);
  await mustRedact(server, "/jobs/in/a");
});

Deno.test("redact refuses a token that can't see all jobs", async () => {
  const file = await Deno.makeTempFile(), scopes = ["read", "write"];
  await Deno.writeTextFile(
    file,
    authFileOf({
      all: { scopes, buckets: ["*"] },
      bucket: { scopes, buckets: ["jobs"] },
      writer: {
        scopes,
        buckets: ["*"],
        streams: { "jobs/**": ["read", "append", "create", "delete"] },
      },
    }),
  );
  await using server = await startSmall(1, ["--auth-file", file]);
  const app = new JobApp(server, tokenOf("all"));
  const as = (name: string) =>
    redact(server, "/jobs/in/a", { env: { URSULA_TOKEN: tokenOf(name) } });
  await app.subscribe("other/failed");
  await app.add("a", SECRET);
  await app.work();
  assert.match((await as("writer")).stderr, /the permission manage/);
  assert.match((await as("bucket")).stderr, /may not use all subscriptions/);
  assert.equal((await stateOf(server, "/jobs/in%2Fa", bearer("all"))).stream.revision, 0);
  assert.equal((await as("all")).code, 0);
  await Deno.remove(file);
});

Deno.test("a concurrent change fails redact, and stays", async () => {
  await using relay = new Relay(node());
  const post = (path: string, headers: object, body?: string) =>
    must(node(), "POST", path, { ...JSON_TYPE, ...headers }, body);
  // The first ones happen just before the swap, and the others while the draft is built.
  const changes: [string, (path: string) => Promise<unknown>][] = [
    ["copy-state", (path) => post(path, {}, "2")],
    ["copy-state", (path) => post(path, { "stream-closed": "true" })],
    ["copy-state", (path) => post(path, { "stream-delay": "3600" }, "2")],
    ["copy-state", (path) => must(node(), "PUT", `${path}-fork`, { "stream-forked-from": path })],
    ["copy-draft", (path) => must(node(), "PUT", `${path}/snapshot/0`, JSON_TYPE, "1")],
    ["copy-draft", (path) => must(node(), "PATCH", path, { "stream-max-age": "864000" })],
    ["copy-draft", (path) => bind(path, "json-merge-patch")],
    [
      "copy-draft",
      (path) =>
        new Ursula(node().url).subscription("late").create({
          pattern: path.slice(1),
          since: "beginning",
        }),
    ],
  ];
  for (const [at, [resource, change]] of changes.entries()) {
    const path = `/busy/${at}`;
    await create(path);
    await pause(5);
    let changed: object | undefined;
    relay.intercept = async ({ method, url }, pass) => {
      if (!changed && method !== "GET" && url.endsWith(resource)) {
        changed = await change(path).then(() => viewOf(node(), path));
      }
      return await pass();
    };
    await assertRefused(relay, path, /nothing was masked: .*(changed meanwhile|open jobs)/);
    assert.deepEqual(await viewOf(node(), path), changed);
  }
});

Deno.test("redact loses nothing if it is killed after any request, and discards its draft", async () => {
  await using relay = new Relay(node());
  const padding = "x".repeat(2 ** 20), both = `${SECRET} other-key`;
  const read = async (path: string) =>
    (await must(node(), "GET", `${path}/snapshot/0`)).text +
    (await must(node(), "GET", `${path}?offset=0&max_bytes=all`)).text.replaceAll(padding, "");
  for (let last = 1, isDone = false; !isDone; last++) {
    const path = `/killed/${last}`;
    await create(path, [both + padding, both]);
    await must(node(), "PUT", `${path}/snapshot/0`, JSON_TYPE, JSON.stringify(both));
    const before = await read(path);
    let writes = 0;
    // The last write arrives, but the command gets no response to it, and can do nothing more.
    relay.intercept = async ({ method }, pass) => {
      if (writes < last) {
        const response = await pass();
        if (method === "GET" || ++writes < last) return response;
      }
      return new Response(null, { status: 400 });
    };
    const { code, stderr } = await redact(relay, path);
    isDone = !(await stateOf(node(), path)).has_draft;
    assert.equal(code, 1);
    assert.match(stderr, isDone ? /may or may not be masked/ : /nothing was masked/);
    const left = isDone ? before.replaceAll(SECRET, STARS) : before;
    assert.equal(await read(path), left);
    await mustRedact(node(), path, { secret: "other-key" });
    assert.equal(await read(path), left.replaceAll("other-key", "*********"));
    assert.equal(isDone, last === 4, "it writes a draft, its snapshot and two steps");
  }
});

Deno.test("redact waits out an overload, and notices a swap whose response is lost", async () => {
  await using relay = new Relay(node());
  await create("/lost/response");
  let steps = 0;
  relay.intercept = async ({ method }, pass) => {
    if (method !== "POST" || ++steps > 2) return await pass();
    if (steps === 2) await pass();
    return new Response(null, { status: steps === 1 ? 503 : 502 });
  };
  await mustRedact(relay, "/lost/response");
  assert.equal(await textAt(node(), "/lost/response"), `["${STARS}"]`);
});

Deno.test(
  needing("script of util-linux", "redact hides a secret that is pasted into a terminal"),
  async () => {
    await create("/typed/key", [`${SECRET}\n${SECRET}`, SECRET]);
    const program = ON_DENO.map((part) => part.replace(/mod\.ts$/, "ctl/mod.ts"));
    const command = [...program, "redact", "/typed/key", "--yes", "--url", node().url];
    const args = ["-qec", command.map((word) => shellWord(word)).join(" "), "/dev/null"];
    await using child = new Deno.Command("script", { args, stdin: "piped", stdout: "piped" })
      .spawn();
    const keys = child.stdin.getWriter();
    let shown = "";
    for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) {
      shown += text;
      if (shown.endsWith("Secret: ")) {
        await keys.write(
          new TextEncoder().encode(`${SECRET}\r${SECRET}\r`),
        );
      }
    }
    assert.equal((await child.status).code, 0, shown);
    assert.ok(!shown.includes(SECRET), shown);
    assert.equal(await textAt(node(), "/typed/key"), `["${STARS}**${STARS}","${SECRET}"]`);
  },
);

Deno.test("a standby replaces its copy of a redacted stream", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await create("/runs/a", [SECRET], {}, from);
  const copy = follow(from.url, to.url);
  await copy.caughtUp;
  await mustRedact(from, "/runs/a");
  await eventually(async () => await textAt(to, "/runs/a") === `["${STARS}"]`, "it is masked");
  assert.equal((await copy.stop()).code, 0);
});

Deno.test("after a recovery, redact only refuses streams whose offsets would change", async () => {
  const args = ["--raft-group-count", "1"];
  await using lost = await NodeWithin.start({ args });
  const folder = `${lost.dataDir}/../backup`;
  await create("/runs/old", [SECRET], {}, lost);
  await operating(lost).json("backup", "--to", folder);
  await using server = await NodeWithin.start({ args: [...args, "--recover", folder] });
  await eventually(async () => (await ask(server, "GET", "/readyz")).status === 200, "it is ready");
  await assertRefused(server, "/runs/old", /from before a recovery/);
  const { code } = await ctl(["copy", "/runs/old", "/runs/new", "--url", server.url]);
  assert.equal(code, 0);
  const { tail_offset } = (await stateOf(server, "/runs/new")).stream;
  await mustRedact(server, "/runs/new");
  assert.equal((await stateOf(server, "/runs/new")).stream.tail_offset, tail_offset);
});
