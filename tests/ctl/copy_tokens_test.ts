/** Copies with the tokens of the guide, and of an output with tokens that don't cover its input. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { COPY_PATHS } from "../../protocol/mod.ts";
import { readProjectFile } from "../conventions/source.ts";
import { authFileOf, bearer, tokenOf } from "../fixtures/tokens.ts";
import { eventually } from "../http/expect.ts";
import { must, operating, Relay, startSmall } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const GUIDE = await readProjectFile("docs/copy.md");

/** The scopes that the guide names for the token in a variable. */
function scopesOf(variable: string): string[] {
  const [item = ""] = new RegExp(`^- \\*\\*\`${variable}\`.*(\\n  .*)*`, "m").exec(GUIDE) ?? [];
  return ["read", "write", "admin"].filter((scope) => new RegExp(`\\b${scope}\\b`, "i").test(item));
}

const TOKENS = authFileOf({
  source: { scopes: scopesOf("URSULA_FROM_TOKEN"), buckets: ["*"] },
  target: { scopes: scopesOf("URSULA_TOKEN"), buckets: ["*"] },
  all: { scopes: ["read", "write", "admin"], buckets: ["*"] },
  results: { scopes: ["read", "write"], buckets: ["results"] },
});

const ACCEPT = "--accept-missing-jobs";

type Site = { readonly url: string };

async function start() {
  const file = await Deno.makeTempFile();
  await Deno.writeTextFile(file, TOKENS);
  const node = await startSmall(1, ["--auth-file", file]), { url } = node;
  const ursula = new Ursula(url, { token: tokenOf("all") });
  return {
    url,
    adminUrl: node.adminUrl,
    ursula,
    async addJob(job: string) {
      await ursula.subscription("mails").create({ pattern: "jobs/*" });
      await ursula.stream("jobs/a").create();
      await ursula.stream("jobs/a").append(job);
    },
    /** Runs the open jobs, and returns all results. */
    async work(id = "mails") {
      await must(node, "POST", COPY_PATHS.resume, bearer("all"));
      await eventually(async () => {
        const wake = await ursula.subscription(id).claim();
        await wake?.consume(({ message }) => message, { output: "results/a" });
        return Boolean(wake);
      }, "there is a claim");
      return await Array.fromAsync(ursula.stream("results/a").open({ live: false }));
    },
    async [Symbol.asyncDispose]() {
      await node[Symbol.asyncDispose]();
      await Deno.remove(file);
    },
  };
}

function copy(
  from: Site,
  to: Site,
  path: string,
  fromToken = "all",
  toToken = "all",
  ...flags: string[]
) {
  const env = { URSULA_FROM_TOKEN: tokenOf(fromToken), URSULA_TOKEN: tokenOf(toToken) };
  return ctl(["copy", from.url + path, to.url + path, ...flags], { env });
}

Deno.test("the tokens of the guide can fill a standby, and fail over to it", async () => {
  await using primary = await start();
  await using standby = await start();
  await primary.addJob("first");
  const copied = await copy(primary, standby, "/", "source", "target");
  assert.equal(copied.code, 0, copied.stdout + copied.stderr);
  const resume = (token: string) =>
    operating(standby, { URSULA_TOKEN: tokenOf(token) }).run("subscriptions", "resume");
  assert.match((await resume("source")).stderr, /scope admin/);
  const resumed = await resume("target");
  assert.match(resumed.stdout, /^1 subscription can run now/, resumed.stderr);
  assert.match(GUIDE, /\[fail over\]\(#fail-over\)[^.]*`admin`/);
  const jobs: unknown[] = [];
  await eventually(async () => {
    const wake = await standby.ursula.subscription("mails").claim();
    await wake?.consume(({ message }) => void jobs.push(message));
    return Boolean(wake);
  }, "there is a claim");
  assert.deepEqual(jobs, ["first"]);
});

for (const path of ["/", "/jobs"]) {
  Deno.test(`after a copy of ${path}, results only return with tokens for their input`, async () => {
    await using primary = await start();
    await using standby = await start();
    await primary.addJob("first");
    await copy(primary, standby, path);
    assert.deepEqual(await standby.work(), ["first"]);
    const refusals = [
      ["results", "results", /source's token must be able to read \/jobs\/a/],
      ["all", "results", /target's token must be able to manage its input \/jobs\/a/],
      ["results", "all", /source's token must be able to read \/jobs\/a/],
    ] as const;
    for (const [fromToken, toToken, reason] of refusals) {
      const { code, stdout } = await copy(standby, primary, "/results", fromToken, toToken);
      assert.match(stdout, reason);
      assert.equal(code, 1);
    }
    assert.equal((await copy(standby, primary, "/results")).code, 0);
    await primary.addJob("second");
    assert.deepEqual(await primary.work(), ["first", "second"]);
  });
}

Deno.test("a token for the output is enough if the target doesn't run its subscription", async () => {
  await using primary = await start();
  await using standby = await start();
  await using archive = await start();
  await archive.ursula.subscription("audit").create({ pattern: "results/*" });
  await primary.addJob("first");
  await copy(primary, standby, "/jobs");
  await primary.work();
  for (const target of [standby, archive]) {
    const { code, stdout } = await copy(primary, target, "/results", "results", "results", ACCEPT);
    assert.equal(code, 0, stdout);
  }
  assert.deepEqual(await standby.work(), ["first"]);
});

Deno.test("a token for the output is enough if the source shows that no results return", async () => {
  await using primary = await start();
  await using staging = await start();
  await primary.addJob("first");
  await primary.work();
  await staging.addJob("other");
  // The first token shows that the input is no copy. With the second, there is nothing to write.
  for (const fromToken of ["all", "results"]) {
    const { code, stdout } = await copy(primary, staging, "/results", fromToken, "results", ACCEPT);
    assert.equal(code, 0, stdout);
  }
  assert.deepEqual(await staging.work(), ["first", "other"]);
});

const STAGINGS = [
  { source: "production", toToken: "results", warning: /target's token may not manage its input/ },
  { source: "production", toToken: "all", warning: /source's token may not read its input/ },
  { source: "a migrated cluster", toToken: "results", warning: /may not manage its input/ },
];
for (const { source, toToken, warning } of STAGINGS) {
  Deno.test(`a bucket token copies results from ${source} to staging (token: ${toToken})`, async () => {
    await using first = await start();
    await using second = await start();
    await using staging = await start();
    await first.addJob("first");
    await first.work();
    const primary = source === "production" ? first : second;
    if (primary === second) await copy(first, second, "/");
    await staging.addJob("other");
    for (const [expected, ...flags] of [[1], [1], [0, ACCEPT]] as const) {
      const { code, stdout } = await copy(
        primary,
        staging,
        "/results",
        "results",
        toToken,
        ...flags,
      );
      assert.equal(code, expected, stdout);
      assert.match(stdout, warning);
    }
    assert.equal((await copy(primary, staging, "/results")).code, 0);
    assert.deepEqual(await staging.work(), ["first", "other"]);
  });
}

Deno.test("returning results need a token for the input, even after their subscription was replaced", async () => {
  await using primary = await start();
  await using standby = await start();
  await primary.addJob("first");
  await copy(primary, standby, "/jobs");
  await standby.work();
  await standby.ursula.subscription("mails").delete();
  await standby.ursula.subscription("next").create({ pattern: "jobs/*" });
  await standby.ursula.stream("jobs/a").append("second");
  await standby.work("next");
  const { stdout } = await copy(standby, primary, "/results", "all", "results");
  assert.match(stdout, /target's token must be able to manage/);
  assert.equal((await copy(standby, primary, "/results", "results", "results")).code, 1);
  assert.deepEqual(await primary.work(), ["first"]);
});

Deno.test("a target that doesn't say whether it has subscriptions needs a token for the input", async () => {
  await using primary = await start();
  await using standby = await start();
  await using relay = new Relay(primary);
  relay.intercept = async ({ url }, pass) =>
    url.includes(COPY_PATHS.subscriptions)
      ? Response.json({ ...await (await pass()).json(), has_own: undefined })
      : await pass();
  await primary.addJob("first");
  // The standby has no record of the primary then.
  await using between = await start();
  await copy(primary, between, "/jobs");
  await copy(between, standby, "/jobs");
  await standby.work();
  const { stdout } = await copy(standby, relay, "/results", "all", "results");
  assert.match(stdout, /target's token must be able to manage/);
});

Deno.test("restore fails if its token can't access the input of an output", async () => {
  await using site = await start();
  await site.addJob("first");
  await site.work();
  const folder = await Deno.makeTempDir();
  try {
    await operating(site, { URSULA_TOKEN: tokenOf("all") }).json("backup", "--to", `${folder}/b`);
    await using other = await start();
    const { run } = operating(other, { URSULA_TOKEN: tokenOf("results") });
    const args = ["restore", "/results", "--from", `${folder}/b`, "--yes"];
    const { code, stderr } = await run(...args);
    assert.match(stderr, /can't access the inputs of \/results\/a/);
    assert.deepEqual([code, (await run(...args, ACCEPT)).code], [1, 0]);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
