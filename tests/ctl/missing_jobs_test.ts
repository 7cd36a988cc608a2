/** Copies whose source's token doesn't get open jobs, or the positions of an output. */

import assert from "node:assert/strict";
import { COPY_PATHS } from "../../protocol/mod.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { eventually } from "../http/expect.ts";
import { JobApp, jobsOf } from "./copied_jobs.ts";
import { follow, must, startSmall, textAt } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const TOKENS = authFileOf({
  all: { scopes: ["read", "write"], buckets: ["*"] },
  reader: { scopes: ["read"], buckets: ["*"] },
  /** Sees no subscriptions. */
  narrow: { scopes: ["read"], streams: { "jobs/*/**": ["read"] } },
  /** Gets cursors, but not the subscription, whose wake stream is in another bucket. */
  bucket: { scopes: ["read", "write"], buckets: ["jobs"] },
});
const ACCEPT = "--accept-missing-jobs";

/** A source with tokens and a subscription, and an empty target. */
async function given() {
  await using resources = new AsyncDisposableStack();
  const file = resources.adopt(await Deno.makeTempFile(), (path) => Deno.remove(path));
  await Deno.writeTextFile(file, TOKENS);
  const from = resources.use(await startSmall(1, ["--auth-file", file]));
  const to = resources.use(await startSmall(1));
  const [old, moved] = [new JobApp(from, tokenOf("all")), new JobApp(to)];
  await old.subscribe();
  const argsFor = (token: string) => [`${from.url}/jobs`, to.url, "--from-token", tokenOf(token)];
  const kept = resources.move();
  return {
    ...{ from, to, old, moved, argsFor },
    copy: (token: string, ...flags: string[]) => ctl(["copy", ...argsFor(token), ...flags]),
    async work(): Promise<string[]> {
      await must(to, "POST", COPY_PATHS.resume);
      return jobsOf(await moved.work());
    },
    [Symbol.asyncDispose]: () => kept.disposeAsync(),
  };
}

for (const token of ["reader", "narrow", "bucket"]) {
  Deno.test(`copy fails until a stronger token than ${token} has brought the open jobs`, async () => {
    await using sites = await given();
    const { to, old, moved, copy } = sites;
    assert.equal((await copy(token)).code, 0, "there are no jobs to leave out");
    await old.add("a", "done");
    await old.work();
    await old.add("a", "open");
    for (const flags of [["--dry-run"], [], []]) {
      const { code, stderr } = await copy(token, ...flags);
      assert.match(stderr, /open jobs of \/jobs\/in\/a.* --accept-missing-jobs/);
      assert.equal(code, 1);
    }
    assert.equal(await textAt(to, "/v1/stream/jobs/in/a"), '["done","open"]');
    assert.equal((await copy(token, ACCEPT)).code, 0);
    await moved.subscribe();
    assert.equal((await copy("all")).code, 0);
    assert.deepEqual(await sites.work(), ["open"]);
    assert.equal(await textAt(to, "/jobs/done"), '["done","open"]');
  });
}

Deno.test("copy fails until a stronger token has brought the positions of an output", async () => {
  await using sites = await given();
  await sites.old.add("a", "done");
  await sites.old.work();
  const { code, stdout, stderr } = await sites.copy("reader", "--json");
  assert.deepEqual([code, JSON.parse(stdout).missing], [1, { positions: ["/jobs/done"] }]);
  assert.match(stderr, /positions of \/jobs\/done/);
  assert.equal((await sites.copy("all")).code, 0);
  const { headers } = await must(sites.to, "HEAD", "/jobs/done?input=/v1/stream/jobs/in/a");
  assert.match(headers.get("stream-input") ?? "", /7~/);
});

Deno.test("copy doesn't claim to have brought open jobs into a stream that is in use", async () => {
  await using sites = await given();
  await sites.old.add("a", "open");
  await sites.copy("reader");
  await sites.moved.add("a", "new");
  const { code, stderr } = await sites.copy("all");
  assert.equal(code, 1);
  assert.match(stderr, /earlier copy .* \/jobs\/in\/a/);
});

Deno.test("no jobs are missing with --wake-workers, which can't bring them later", async () => {
  await using sites = await given();
  await sites.moved.subscribe();
  await sites.old.add("a", "first");
  assert.equal((await sites.copy("reader", "--wake-workers")).code, 0);
  assert.deepEqual(await sites.work(), ["first"]);
  await sites.old.add("b", "second");
  for (const flags of [[], ["--wake-workers"]]) {
    assert.equal((await sites.copy("reader", ...flags)).code, 1);
  }
});

Deno.test("copy --follow warns of open jobs, goes on, and judges the last state", async () => {
  await using sites = await given();
  const { to, old } = sites;
  await old.add("a", "one");
  const first = follow(...sites.argsFor("reader"));
  await first.caughtUp;
  await old.add("b", "two");
  await eventually(async () => await textAt(to, "/v1/stream/jobs/in/b") === '["two"]', "arrived");
  const stopped = await first.stop();
  assert.equal(stopped.stderr.match(/going on/g)?.length, 1);
  assert.doesNotMatch(stopped.stdout, /has everything/);
  assert.equal(stopped.code, 1);

  const second = follow(...sites.argsFor("reader"));
  await second.caughtUp;
  const stop = new AbortController();
  const working = old.subscription.consume(() => {}, stop);
  await eventually(async () => (await old.subscription.info())?.waiting === 0, "no job is open");
  stop.abort();
  await working;
  const { code, stdout } = await second.stop();
  assert.deepEqual([code, /has everything/.test(stdout)], [0, true]);
});
