/** `ursulactl redact`, if its stream changes while the request with the swap is on its way. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { serverFixture, SMALL } from "../server.ts";
import { JSON_TYPE, must, Relay, textAt, viewOf } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const node = serverFixture({ env: SMALL, memory: true });

const SECRET = "sk-live-4711", FOLD = '{"builtin":"json-merge-patch"}';

const CHANGES: Readonly<Record<string, (bucket: string) => Promise<unknown>>> = {
  age: (bucket) => must(node(), "PATCH", `${bucket}/a`, { "stream-max-age": "864000" }),
  size: (bucket) => must(node(), "PATCH", `${bucket}/a`, { "stream-max-bytes": "9999" }),
  snapshot: (bucket) => must(node(), "PUT", `${bucket}/a/snapshot/0`, JSON_TYPE, "1"),
  fold: (bucket) => must(node(), "PUT", `${bucket}/a/fold`, JSON_TYPE, FOLD),
  "bucket-fold": (bucket) => must(node(), "PUT", `${bucket}/streams/fold`, JSON_TYPE, FOLD),
  jobs: (bucket) =>
    new Ursula(node().url).subscription("late")
      .create({ pattern: `${bucket.slice(1)}/a`, since: "beginning" }),
};

for (const [what, change] of Object.entries(CHANGES)) {
  Deno.test(`redact fails, and keeps a change that precedes its swap: ${what}`, async () => {
    const bucket = `/late-${what}`, path = `${bucket}/a`;
    // The stream's own limit has to stay, although it equals this one.
    await must(node(), "PUT", bucket, { "stream-max-age": "864000" });
    await must(node(), "PUT", path, JSON_TYPE, JSON.stringify(SECRET));
    await using relay = new Relay(node());
    const redact = (url: string) => ctl(["redact", path, "--yes", "--url", url], { stdin: SECRET });
    let changed: object | undefined;
    relay.intercept = async ({ method, url }, pass) => {
      if (method === "POST" && url.endsWith("copy-state")) {
        changed = await change(bucket).then(() => viewOf(node(), path));
      }
      return await pass();
    };
    const { code, stderr } = await redact(relay.url);
    assert.equal(code, 1);
    assert.match(stderr, /nothing was masked: the stream has changed meanwhile \(it has new data/);
    assert.deepEqual(await viewOf(node(), path), changed);
    if (what === "jobs") return;
    assert.equal((await redact(node().url)).code, 0);
    assert.ok(!`${await textAt(node(), path)}`.includes(SECRET));
  });
}
