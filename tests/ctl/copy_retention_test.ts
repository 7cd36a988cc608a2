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

function assertStuck(result: CtlResult, policy: string): void {
  assertConflict(result, policy);
  assert.doesNotMatch(result.stdout, /the target has everything/);
}

function assertSwitchable({ code, stdout, stderr }: CtlResult): void {
  assert.deepEqual(
    [code, stdout.includes("the target has everything")],
    [0, true],
    stdout + stderr,
  );
}

async function following(from: string, to: string, ...flags: string[]) {
  const running = follow(from, to, "--url", node().url, ...flags);
  await running.caughtUp;
  return running;
}

/** Waits until a read of a stream returns this text or status. */
async function becomes(path: string, expected: string | number): Promise<void> {
  await eventually(async () => await textAt(node(), path) === expected, `${path} is ${expected}`);
}

async function untilTrimmed(path: string): Promise<void> {
  const isTrimmed = async () =>
    (await must(node(), "HEAD", path)).headers.has("stream-earliest-offset");
  await eventually(isTrimmed, `${path} is trimmed`);
}

Deno.test("copy leaves out a stream that is too old for the target's bucket, and copies the others", async () => {
  await must(node(), "PUT", "/recent", { "stream-max-age": "1" });
  await create("/aged/old", "[1,2]");
  await create("/aged/empty", "[]");
  await create("/aged/longer", "[3]", { "stream-max-age": "3600" });
  await create("/aged/same", "[4]", { "stream-max-age": "1" });
  await pause(1_100);
  for (const flags of [["--dry-run"], [], ["--overwrite"], ["--follow", "--dry-run"]]) {
    assertConflict(await copy("/aged", "/recent", ...flags), "maximum age");
    assert.equal(await textAt(node(), "/recent/old"), 404);
  }
  assert.equal(await textAt(node(), "/recent/empty"), "[]");
  assert.equal(await textAt(node(), "/recent/longer"), "[3]");
  const standby = follow("/aged/old", "/recent/old", "--url", node().url);
  await standby.caughtUp;
  assertStuck(await standby.stop(), "maximum age");
  assert.equal(await textAt(node(), "/recent/old"), 404);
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

Deno.test("copy --follow leaves out a stream that is created later, until the policy is changed", async () => {
  await must(node(), "PUT", "/narrow", { "stream-max-bytes": "4" });
  await create("/wide/in/first", "1");
  const running = await following("/wide/in/", "/narrow/in/");
  await create("/wide/in/late", "[1,2,3]");
  await must(node(), "POST", "/v1/stream/wide/in/first", JSON_TYPE, "2");
  await becomes("/v1/stream/narrow/in/first", "[1,2]");
  assert.equal(await textAt(node(), "/v1/stream/narrow/in/late"), 404);
  await must(node(), "PUT", "/narrow", { "stream-max-bytes": "inherit" });
  await becomes("/v1/stream/narrow/in/late", "[1,2,3]");
  const result = await running.stop();
  assertSwitchable(result);
  assert.match(result.stderr, /late: .* maximum size .* \(ursulactl retain\)/);
});

Deno.test("copy --follow --overwrite keeps another stream rather than a copy that would be trimmed", async () => {
  await givenTrimming("/taken");
  await create("/taken/a", '{"own":1}');
  await create("/taking/a", LARGE);
  assertStuck(await (await following("/taking", "/taken", "--overwrite")).stop(), "fold with trim");
  assert.equal(await textAt(node(), "/taken/a"), '[{"own":1}]');
});

Deno.test("copy --follow keeps updating a copy that outgrows the target's policy, and doesn't call it complete", async () => {
  await must(node(), "PUT", "/bounded", { "stream-max-bytes": "4" });
  await create("/growing/a", "1");
  const running = await following("/growing/a", "/bounded/a");
  for (const body of ["[2,3,4]", "5"]) {
    const { headers } = await must(node(), "POST", "/growing/a", JSON_TYPE, body);
    const tail = async () =>
      (await must(node(), "HEAD", "/bounded/a")).headers.get("stream-next-offset");
    await eventually(async () => await tail() === headers.get("stream-next-offset"), "it follows");
    await untilTrimmed("/bounded/a");
  }
  assertStuck(await running.stop(), "maximum size");

  await must(node(), "PUT", "/bounded", { "stream-max-bytes": "inherit" });
  assertSwitchable(await (await following("/growing/a", "/bounded/a")).stop());
  assert.equal(await textAt(node(), "/bounded/a"), "[1,2,3,4,5]");
});

Deno.test("copy --follow checks idle streams at the end if the target's bucket has got a policy", async () => {
  await create("/idle/a", "[1,2]");
  const running = await following("/idle", "/aging");
  await must(node(), "PUT", "/aging", { "stream-max-age": "1" });
  await untilTrimmed("/aging/a");
  assertStuck(await running.stop(), "maximum age");
});

Deno.test("copy --follow brings back what a policy has deleted before it was removed", async () => {
  await create("/lasting/a", "[1,2]");
  const running = await following("/lasting", "/passing");
  await must(node(), "PUT", "/passing", { "stream-max-bytes": "2" });
  await untilTrimmed("/passing/a");
  // The second of these arrives in a round that has begun after the policy was set.
  for (const name of ["b", "c"]) {
    await create(`/lasting/${name}`, "1");
    await becomes(`/passing/${name}`, "[1]");
  }
  await must(node(), "PUT", "/passing", { "stream-max-bytes": "inherit" });
  assertSwitchable(await running.stop());
  assert.equal(await textAt(node(), "/passing/a"), "[1,2]");
});

Deno.test("copy only replaces a snapshot that has deleted messages of a copy with --overwrite", async () => {
  await create("/whole/a", "[1,2]");
  assert.equal((await copy("/whole", "/compacted")).code, 0);
  await must(node(), "PUT", "/compacted/a/snapshot/2", JSON_TYPE, "[1]");
  const { code, stdout } = await (await following("/whole", "/compacted")).stop();
  assert.equal(code, 1);
  assert.match(stdout, /has deleted messages that the source keeps; .* with --overwrite/);
  assert.equal((await copy("/whole/a", "/compacted/a", "--overwrite")).code, 0);
  assert.equal(await textAt(node(), "/compacted/a"), "[1,2]");
});

Deno.test("copy --follow checks all streams of a bucket that it may not read", async () => {
  await givenTrimming("/unseen");
  await create("/seen/a", LARGE);
  await using relay = new Relay(node());
  relay.intercept = (request, pass) =>
    new URL(request.url).pathname === "/unseen"
      ? Promise.resolve(new Response(null, { status: 403 }))
      : pass();
  const running = follow("/seen/a", "/unseen/a", "--url", relay.url);
  await running.caughtUp;
  assertStuck(await running.stop(), "fold with trim");
});

Deno.test("copy --follow accepts a policy that the source has too, or that deletes nothing yet", async () => {
  await must(node(), "PUT", "/same", { "stream-max-bytes": "4" });
  await must(node(), "PUT", "/roomy", { "stream-max-age": "3600" });
  await create("/same/a", "[1,2,3]");
  const running = await following("/same", "/roomy");
  await must(node(), "POST", "/same/a", JSON_TYPE, "4");
  const result = await running.stop();
  assertSwitchable(result);
  assert.doesNotMatch(result.stdout, /replaced/);
});
