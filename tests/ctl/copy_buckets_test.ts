/** When `ursulactl copy` gives a bucket that has streams the settings of the source's bucket. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { ask, follow, JSON_TYPE, must, startSmall, textAt, type WithUrl } from "./copies.ts";
import { ctl, type CtlResult } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const OWN = /it has streams of its own, such as \/\w+\/own, so it doesn't get the source's/;

async function create(server: WithUrl, path: string, body = "1"): Promise<void> {
  await must(server, "PUT", `/v1/stream${path}`, JSON_TYPE, body);
}

async function settingsOf(server: WithUrl, id: string) {
  const { max_age, max_bytes, default_ttl, folder_quota } = JSON.parse(
    (await must(server, "GET", `/${id}`)).text,
  );
  const { builtin } = JSON.parse((await ask(server, "GET", `/${id}/streams/fold`)).text);
  const { quota } = await new Ursula(server.url).bucket(id).usage("kim");
  return { max_age, max_bytes, default_ttl, folder_quota, builtin, quota };
}

async function setAll(server: WithUrl, id: string): Promise<void> {
  const bucket = new Ursula(server.url).bucket(id);
  await bucket.create({
    maxAgeSeconds: 900,
    maxBytes: 5_000,
    defaultTtlSeconds: 800,
    folderQuota: 70_000,
  });
  await bucket.setQuota("kim", 60_000);
  await bucket.fold.set("json-merge-patch", { trim: true });
}

/** Runs `copy --follow` until it has caught up, and `meanwhile` has ended. It has to succeed. */
async function followed(from: string, to: string, meanwhile?: () => unknown): Promise<CtlResult> {
  const running = follow(from, to);
  await running.caughtUp;
  try {
    await meanwhile?.();
  } finally {
    await running.stop();
  }
  const result = await running.stop();
  assert.equal(result.code, 0, result.stdout + result.stderr);
  return result;
}

for (const id of ["events", "renamed"]) {
  Deno.test(`no run changes the settings of a bucket with streams of its own (/${id})`, async () => {
    await using from = await startSmall(1);
    await using to = await startSmall(2);
    await setAll(from, "events");
    await create(from, "/events/clicks");
    await create(to, `/${id}/own`);
    const before = await settingsOf(to, id),
      urls = [`${from.url}/events`, `${to.url}/${id}`] as const;
    for (let run = 0; run < 2; run++) {
      const { stdout, stderr } = await followed(...urls);
      assert.deepEqual(await settingsOf(to, id), before);
      for (const text of [stdout, stderr]) {
        assert.match(
          text,
          /retention, default TTL and quotas; .* set it with ursulactl retain; it keeps another fold/,
        );
      }
    }
    assert.equal((await must(to, "HEAD", `/${id}/clicks`)).headers.get("stream-max-age"), "900");
    assert.match((await ctl(["copy", ...urls, "--follow", "--dry-run"])).stdout, OWN);

    await must(to, "DELETE", `/${id}/own`);
    assert.doesNotMatch((await followed(...urls)).stdout, /doesn't get/);
    assert.deepEqual(await settingsOf(to, id), await settingsOf(from, "events"));
  });
}

Deno.test("a bucket stops following its source's settings once it has a stream of its own", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await create(from, "/events/clicks");
  const setAge = async (seconds: string) => {
    await must(from, "PUT", "/events", { "stream-max-age": seconds });
    const age = async () =>
      (await must(to, "HEAD", "/events/clicks")).headers.get("stream-max-age");
    await eventually(async () => await age() === seconds, "the copy has the limit");
  };
  const { stderr } = await followed(from.url, to.url, async () => {
    await setAge("900");
    await create(to, "/events/own");
    await setAge("800");
    await new Ursula(from.url).bucket("events").setQuota("kim", 60_000);
  });
  const { max_age, quota } = await settingsOf(to, "events");
  assert.deepEqual([max_age, quota ?? undefined], [900, undefined]);
  assert.match(stderr, OWN);
});

Deno.test("a standby gets new settings despite wake streams, and copies of deleted streams", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  for (const name of ["clicks", "ends"]) await create(from, `/events/${name}`);
  await create(from, "/events/wakes", "[]");
  const subscription = { type: "pull-wake", pattern: "clicks", wake_stream: "wakes" };
  await must(from, "PUT", "/events/__ds/subscriptions/s", JSON_TYPE, JSON.stringify(subscription));
  await followed(from.url, to.url);
  await must(from, "DELETE", "/events/ends");
  await create(from, "/events/blank");
  await create(to, "/events/blank", "[]");
  await setAll(from, "events");
  await followed(from.url, to.url);
  assert.deepEqual(await settingsOf(to, "events"), await settingsOf(from, "events"));
});

Deno.test("a dry run for a standby expects the settings that its bucket would get", async () => {
  await using from = await startSmall(1);
  await using to = await startSmall(1);
  await must(from, "PUT", "/events", { "stream-max-bytes": "4" });
  await create(from, "/events/a");
  await followed(from.url, to.url);
  await must(from, "PUT", "/events", { "stream-max-bytes": "inherit" });
  await create(from, "/events/b", "[1,2,3]");
  const { code, stdout, stderr } = await ctl(["copy", from.url, to.url, "--follow", "--dry-run"]);
  assert.equal(code, 0, stdout + stderr);
  assert.equal((await settingsOf(to, "events")).max_bytes, 4);
  await followed(from.url, to.url);
  assert.equal(await textAt(to, "/events/b"), "[1,2,3]");
});

Deno.test("a failback mirrors the settings, but only of the buckets that it brings back", async () => {
  await using primary = await startSmall(1);
  await using standby = await startSmall(1);
  await create(primary, "/events/clicks");
  await followed(`${primary.url}/events`, standby.url);
  await create(primary, "/events/late");
  await create(primary, "/other/own");
  const before = await settingsOf(primary, "other");
  for (const id of ["events", "other"]) await setAll(standby, id);
  await followed(standby.url, primary.url);
  assert.deepEqual(await settingsOf(primary, "events"), await settingsOf(standby, "events"));
  assert.deepEqual(await settingsOf(primary, "other"), before);
});
