/** `Stream-Folder-Quota` and `Stream-Default-TTL`, also through the client, `ursulactl` and copies. */

import assert from "node:assert/strict";
import { Ursula } from "../../../client/mod.ts";
import { SERVER_JSON } from "../../../stream/mod.ts";
import { JobApp } from "../../ctl/copied_jobs.ts";
import {
  ask,
  BYTES,
  follow,
  JSON_TYPE,
  must,
  operating,
  startSmall,
  type WithUrl,
} from "../../ctl/copies.ts";
import { ctlJson } from "../../ctl/ctl.ts";
import { eventually } from "../expect.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const store = async (server: WithUrl, name: string, kB: number) =>
  (await ask(server, "PUT", `/v1/stream/users/${name}`, BYTES, "x".repeat(kB * 1_000))).status;
const ttlOf = async (server: WithUrl, name: string) =>
  (await must(server, "HEAD", `/v1/stream/${name}`)).headers.get("stream-ttl");

Deno.test("each folder has its own quota, and changes take effect at once", async () => {
  await using node = await startSmall(8);
  const users = new Ursula(node.url).bucket("users"), { json, run } = operating(node);
  await json("retain", "/users", "--folder-quota", "100kB");
  for (const user of ["kim", "kimberly", "sam"]) {
    assert.equal(await store(node, `${user}/a`, 60), 201);
  }
  assert.equal(await store(node, "kim/deep/b", 60), 507);
  assert.equal(await store(node, "kim/a", 60), 200, "a repeated create adds nothing");
  assert.equal(await store(node, "shared", 200), 201);
  const { bytes, quota } = await users.usage("kim");
  assert.deepEqual([Math.floor(bytes / 1_000), quota], [60, 100_000]);
  assert.equal(JSON.parse((await must(node, "GET", "/users?folder=kim")).text).streams, 1);

  await json("retain", "/users/kim/", "--folder-quota", "1GB");
  assert.deepEqual([await store(node, "kim/b", 60), await store(node, "sam/b", 60)], [201, 507]);
  await assert.rejects(users.setQuota(JSON.parse("null"), "1GB"), { code: "invalid_query" });
  await users.setQuota("kim", 0);
  assert.equal(await store(node, "kim/c", 1), 507);
  await must(node, "DELETE", "/v1/stream/users/kim/a");
  assert.equal(await store(node, "kim/c", 1), 201);

  await users.create({ folderQuota: 0 });
  await users.setQuota("sam", "70kB");
  assert.deepEqual([await store(node, "kim/d", 200), await store(node, "sam/b", 60)], [201, 507]);
  assert.equal((await run("retain", "/users/kim/a", "--folder-quota", "1")).code, 1);
  await assert.rejects(users.setQuota("", 1), { code: "invalid_query" });
  await json("rm", "/users", "--yes");
  assert.equal(await store(node, "sam/a", 200), 201, "a new bucket has no quotas");
});

Deno.test("a full folder confirms duplicates, and takes what frees room", async () => {
  await using node = await startSmall(2);
  const path = "/users/kim%2Fa", body = "x".repeat(90_000);
  const append = async (seq: number) =>
    (await ask(node, "POST", path, {
      ...BYTES,
      "producer-id": "p",
      "producer-epoch": "0",
      "producer-seq": `${seq}`,
    }, body)).status;
  await must(node, "PUT", "/users", { "stream-folder-quota": "100kB" });
  await must(node, "PUT", path, BYTES);
  assert.deepEqual([await append(0), await append(0), await append(1)], [200, 204, 507]);
  assert.equal(
    (await ask(node, "PUT", "/users/kim%2Fb", { "stream-forked-from": path })).status,
    507,
  );
  await must(node, "PUT", `${path}/snapshot/90000`, BYTES, "small");
  assert.equal(await append(1), 200);
  await must(node, "PUT", "/users", { "stream-folder-quota": "1" });
  await must(node, "POST", path, { "stream-closed": "true" });
});

Deno.test("wakes and dead letters have no default TTL, and pass a quota that no request passes", async () => {
  await using node = await startSmall(4);
  const app = new JobApp(node), jobs = app.ursula.bucket("jobs");
  await jobs.create({ defaultTtlSeconds: 900 });
  const [wakeStream, deadLetterStream] = ["jobs/own/wakes", "jobs/own/failed"];
  await app.subscription.create({ pattern: "jobs/in/*", wakeStream, deadLetterStream });
  await jobs.setQuota("own", 1);
  await app.add("a", "bad");
  const [bad] = await app.work("bad");
  assert.deepEqual(await app.letters(), [`${bad} open`]);
  const ttls = await Promise.all(
    [wakeStream, deadLetterStream, "jobs/done"].map((name) => ttlOf(node, name)),
  );
  assert.deepEqual(ttls, [null, null, "900"]);
  const write = {
    path: `/v1/stream/${wakeStream}`,
    headers: { "content-type": SERVER_JSON },
    length: 8,
  };
  await ask(node, "POST", "/__ursula/writes", JSON_TYPE, `${JSON.stringify([write])}\n"forged"`);
  assert.doesNotMatch((await must(node, "GET", write.path)).text, /forged/);
});

Deno.test("a default TTL only goes to new streams without a lifetime, whose create can be repeated", async () => {
  await using node = await startSmall(4);
  const put = async (name: string, headers = {}) =>
    (await ask(node, "PUT", `/v1/stream/runs/${name}`, headers)).status;
  await put("old");
  await operating(node).json("retain", "/runs", "--default-ttl", "1h");
  await put("own", { "stream-ttl": "70" });
  await put("dated", { "stream-expires-at": "2099-01-01T00:00:00Z" });
  await put("fork", { "stream-forked-from": "/runs/own" });
  await put("plain");
  const ttls = await Promise.all(
    ["old", "own", "dated", "fork", "plain"].map((name) => ttlOf(node, `runs/${name}`)),
  );
  assert.deepEqual(ttls, [null, "70", null, "70", "3600"]);
  await must(node, "PUT", "/runs", { "stream-default-ttl": "1" });
  assert.deepEqual(
    [
      await put("old"),
      await put("plain"),
      await put("own"),
      await put("plain", { "stream-ttl": "5" }),
    ],
    [200, 200, 409, 409],
  );
  await put("brief");
  await eventually(
    async () => (await ask(node, "HEAD", "/runs/brief")).status === 404,
    "it has expired",
  );
  assert.equal((await ask(node, "PUT", "/runs", { "stream-default-ttl": "soon" })).status, 400);
});

Deno.test("a copy passes quotas, keeps lifetimes, and brings the settings of the bucket", async () => {
  await using from = await startSmall(2);
  await using to = await startSmall(3);
  const [source, target] = [
    new Ursula(from.url).bucket("users"),
    new Ursula(to.url).bucket("users"),
  ];
  await store(from, "kim/old", 50);
  await source.create({ defaultTtlSeconds: 900, folderQuota: 20_000 });
  await source.setQuota("sam", 30_000);
  await store(from, "sam/new", 1);
  await ctlJson(["copy", from.url, to.url]);
  assert.deepEqual(
    [await ttlOf(to, "users/kim/old"), await ttlOf(to, "users/sam/new")],
    [null, "900"],
  );
  assert.deepEqual([await store(to, "sam/new", 1), await store(to, "kim/more", 1)], [200, 507]);
  assert.equal((await target.usage("sam")).quota, 30_000);
  const copying = follow(from.url, to.url);
  await copying.caughtUp;
  await source.setQuota("sam", 0);
  assert.deepEqual([(await copying.stop()).code, (await target.usage("sam")).quota], [0, 20_000]);
});

Deno.test("a copy names the settings that a bucket in use doesn't get", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await new Ursula(from.url).bucket("users").setQuota("kim", "1GB");
  await store(to, "sam/a", 1);
  const { stdout } = await operating(to).run("copy", `${from.url}/users`, "/");
  assert.match(stdout, /^.users: .* quotas; .* set it with ursulactl retain/m);
});

Deno.test("a full folder can still replace a scheduled message", async () => {
  await using node = await startSmall(1);
  const schedule = async (body: string) =>
    (await ask(node, "POST", "/users/kim%2Fa/later", {
      ...BYTES,
      "stream-delay": "999",
      "stream-message-key": "k",
    }, body)).status < 300;
  await store(node, "kim/a", 2);
  await schedule("a");
  await new Ursula(node.url).bucket("users").setQuota("kim", 1_000);
  assert.deepEqual([await schedule("b"), await schedule("longer")], [true, false]);
});

Deno.test("a result that a quota refuses is stored later, without running its job again", async () => {
  await using node = await startSmall(1);
  const app = new JobApp(node), users = app.ursula.bucket("users"), stop = new AbortController();
  await must(node, "PUT", "/v1/stream/users/kim/out", JSON_TYPE);
  await users.setQuota("kim", 1);
  await app.subscribe();
  await app.add("a", "job");
  const reused = { n: 0 };
  let calls = 0, refusals = 0;
  const working = app.subscription.consume(() => Object.assign(reused, { n: ++calls }), {
    output: "users/kim/out",
    signal: stop.signal,
    onError: () => void refusals++,
  });
  await eventually(() => Promise.resolve(refusals > 0), "the result is refused");
  reused.n = 9;
  await users.setQuota("kim", 0);
  const stored = async () => (await must(node, "GET", "/v1/stream/users/kim/out")).text;
  await eventually(async () => await stored() !== "[]", "it is stored").finally(() => stop.abort());
  await working;
  assert.deepEqual([calls, await stored()], [1, '[{"n":1}]']);
});
