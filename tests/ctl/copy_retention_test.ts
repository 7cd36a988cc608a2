/** `ursulactl copy` into a bucket whose retention or fold deletes messages. */

import assert from "node:assert/strict";
import { eventually, pause } from "../http/expect.ts";
import { serverFixture, SMALL } from "../server.ts";
import { BYTES, follow, JSON_TYPE, must, Relay, textAt } from "./copies.ts";
import { ctl, type CtlResult } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const node = serverFixture({ env: SMALL, memory: true });

const LARGE = JSON.stringify(["a", "b", "c"].map((key) => ({ [key]: "x".repeat(2_000) })));
const REFUSED = /the target bucket's (.*) deletes messages that the source keeps/;

function copy(...args: string[]): Promise<CtlResult> {
  return ctl(["copy", ...args, "--url", node().url]);
}

async function create(path: string, body: string, headers = {}): Promise<void> {
  await must(node(), "PUT", `/v1/stream${path}`, { ...JSON_TYPE, ...headers }, body);
}

async function givenTrimming(bucket: string): Promise<void> {
  await must(node(), "PUT", bucket);
  const fold = `${bucket}/streams/fold?trim&snapshot_every=4096`;
  await must(node(), "PUT", fold, JSON_TYPE, '{"builtin":"json-merge-patch"}');
}

function assertConflict({ code, stdout, stderr }: CtlResult, policy: string): void {
  assert.deepEqual([code, REFUSED.exec(stdout)?.[1]], [1, policy], stdout + stderr);
  assert.match(stderr, /1 stream (would )?not (be )?copied; keep the source, and copy to another/);
}

Deno.test("copy leaves out a stream that is too old for the target's bucket, and copies the others", async () => {
  await must(node(), "PUT", "/recent", { "stream-max-age": "1" });
  await create("/aged/old", "[1,2]");
  await create("/aged/empty", "[]");
  await create("/aged/longer", "[3]", { "stream-max-age": "3600" });
  await create("/aged/same", "[4]", { "stream-max-age": "1" });
  await pause(1_100);
  for (const flags of [["--dry-run"], [], ["--overwrite"]]) {
    assertConflict(await copy("/aged", "/recent", ...flags), "maximum age");
    assert.equal(await textAt(node(), "/recent/old"), 404);
  }
  assert.equal(await textAt(node(), "/recent/empty"), "[]");
  assert.equal(await textAt(node(), "/recent/longer"), "[3]");
  assert.equal((await copy("/aged/old", "/recent/old", "--follow", "--dry-run")).code, 0);
  const standby = follow("/aged/old", "/recent/old", "--url", node().url);
  await standby.caughtUp;
  assert.equal((await standby.stop()).code, 0);
  assert.notEqual(await textAt(node(), "/recent/old"), 404);
});

Deno.test("copy doesn't grow a copy beyond the size that the target's bucket keeps", async () => {
  await must(node(), "PUT", "/small", { "stream-max-bytes": "4", "stream-max-age": "3600" });
  await create("/sized/a", "[1,2]", { "stream-max-age": "60" });
  assert.equal((await copy("/sized/a", "/small/a")).code, 0);
  await must(node(), "POST", "/sized/a", JSON_TYPE, "3");
  assertConflict(await copy("/sized/a", "/small/a", "--overwrite"), "maximum size");
  assert.equal(await textAt(node(), "/small/a"), "[1,2]");
  await must(node(), "PUT", "/small", { "stream-max-bytes": "inherit" });
  assert.equal((await copy("/sized/a", "/small/a")).code, 0);
  assert.equal(await textAt(node(), "/small/a"), "[1,2,3]");
});

Deno.test("copy only leaves out the streams that a bucket's fold would trim", async () => {
  await givenTrimming("/states");
  await create("/events/large", LARGE);
  await create("/events/short", '{"a":1}');
  await create("/events/bytes", LARGE, BYTES);
  await create("/events/folded", LARGE);
  await must(node(), "PUT", "/events/folded/fold", JSON_TYPE, '{"builtin":"json-merge-patch"}');
  assertConflict(await copy("/events", "/states"), "fold with trim");
  const texts = ["large", "short", "bytes", "folded"].map((id) => textAt(node(), `/states/${id}`));
  assert.deepEqual(await Promise.all(texts), [404, '[{"a":1}]', LARGE, LARGE]);
});

Deno.test("copy fails afterwards if it may not read the bucket that deletes its messages", async () => {
  await givenTrimming("/hidden");
  await create("/shown/a", LARGE);
  await using relay = new Relay(node());
  relay.intercept = (request, pass) =>
    new URL(request.url).pathname === "/hidden"
      ? Promise.resolve(new Response(null, { status: 403 }))
      : pass();
  const run = (): Promise<CtlResult> => ctl(["copy", "/shown/a", "/hidden/a", "--url", relay.url]);
  assertConflict(await run(), "fold with trim");
  await eventually(async () => await textAt(node(), "/hidden/a") === 410, "the fold has trimmed");
  assertConflict(await run(), "fold with trim");
});

Deno.test("copy accepts one message above the maximum size, because the newest one stays", async () => {
  const large = "x".repeat(300);
  await must(node(), "PUT", "/tiny", { "stream-max-bytes": "100" });
  await create("/single/bytes", large, BYTES);
  await create("/single/json", `["${large}"]`);
  for (const flags of [["--dry-run"], [], []]) {
    const { code, stdout, stderr } = await copy("/single", "/tiny", ...flags);
    assert.equal(code, 0, stdout + stderr);
  }
  assert.equal(await textAt(node(), "/tiny/bytes"), large);
  assert.equal(await textAt(node(), "/tiny/json"), `["${large}"]`);
  await must(node(), "POST", "/single/bytes", BYTES, "y");
  assertConflict(await copy("/single/bytes", "/tiny/bytes"), "maximum size");
  await create("/single/two", `[1,"${large}"]`);
  assertConflict(await copy("/single/two", "/tiny/two"), "maximum size");
});
