/** `ursulactl rm`, with a real node. */

import assert from "node:assert/strict";
import { readdir, readFile } from "node:fs/promises";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { serverFixture, SMALL, startServer } from "../server.ts";
import { ctl, ctlJson } from "./ctl.ts";
import { Front } from "./front.ts";
import { contentOf, isCompressed } from "../fixtures/stored_object.ts";

const server = serverFixture({ env: SMALL, memory: true });
/** The last line after a deletion. */
const COPIES = /deleted data stays .* indefinitely; .*--erase-interval\n$/;

async function rm(place: string, args: string[] = [], url = server().url) {
  const result = await ctl(["rm", place, ...args, "--url", url]);
  if (result.stdout.includes("nothing is left")) assert.match(result.stdout, COPIES);
  return { ...result, stdout: result.stdout.replace(COPIES, "") };
}

async function create(...names: string[]): Promise<void> {
  const ursula = new Ursula(server().url);
  for (const name of names) await ursula.stream(name).create();
}

async function namesIn(bucket: string): Promise<string[]> {
  const streams = await Array.fromAsync(new Ursula(server().url).bucket(bucket).streams());
  return streams.map(({ name }) => name.slice(bucket.length + 1));
}

function refusal(status: number, code: string, message: string): Response {
  return Response.json({ error: { code, message } }, { status });
}

Deno.test("rm deletes everything below a prefix, whatever the names are", async () => {
  const names = ["a b", "a#1", "a?b=1", "100%", "a%2Fb", "a\nb", "a/b/c", "*", "'$(x)'", "é", " "];
  const others = ["kim", "kim#", "kimberly/a", "lee/kim/a"];
  await create(...names.map((name) => `people/kim/${name}`), ...others.map((o) => `people/${o}`));
  const shown = await rm("/people/kim/");
  assert.equal(shown.code, 0);
  assert.match(
    shown.stdout,
    /^(\/people\/kim\/.*\n){5}… and 6 more\n11 streams would be .*--yes\n$/,
  );
  assert.equal((await namesIn("people")).length, names.length + others.length);

  const { code, stdout } = await rm("/people/kim/", ["--yes"]);
  assert.equal(stdout, "11 streams deleted\nnothing is left below /people/kim/\n");
  assert.equal(code, 0);
  assert.deepEqual(await namesIn("people"), others);
  const again = await rm("people/kim/", ["--yes"]);
  assert.deepEqual(
    [again.code, again.stdout.split("\n").at(-2)],
    [0, "nothing is left below /people/kim/"],
  );
});

Deno.test("rm deletes a single stream, and not those below it", async () => {
  await create("single/a b", "single/a b/c", "single/a b2");
  assert.match((await rm("/single/a b")).stdout, /^\/single\/a b\n1 stream would be deleted/);
  const result = await ctlJson(["rm", "/single/a b", "--yes", "--url", server().url]);
  assert.deepEqual(result, { place: "/single/a b", deleted: 1, left: 0 });
  const { code, stderr } = await rm("/single/a b", ["--yes"]);
  assert.equal(code, 1);
  assert.match(stderr, /there is no stream \/single\/a b; to delete those below it, use '.*b\/'$/m);
  assert.deepEqual(await namesIn("single"), ["a b/c", "a b2"]);
  assert.match(
    (await rm("/single/a b2", ["--yes"])).stdout,
    /nothing is left of \/single\/a b2\n$/,
  );
});

Deno.test("rm refuses places that can't have streams, and a bucket with a slash", async () => {
  await create("whole/a");
  for (const place of ["/whole/", "/", "/whole/a//", "/whole/../a", "/missing/a/"]) {
    const { code, stdout, stderr } = await rm(place, ["--yes"]);
    assert.deepEqual([place, code, stdout], [place, 1, ""]);
    assert.match(
      stderr,
      /^ursulactl: rm: (usage: expected a stream|failed: .*(not the name|exist))/,
    );
  }
  assert.deepEqual(await namesIn("whole"), ["a"]);
});

Deno.test("rm deletes a bucket with its streams", async () => {
  await create("all/a", "all/b/c");
  await new Ursula(server().url).stream("all/a").append("12345678");
  assert.match(
    (await rm("/all")).stdout,
    /^the bucket and its 2 streams would be deleted \(11 bytes\)/m,
  );
  assert.equal(
    (await rm("/all", ["--yes"])).stdout,
    "2 streams deleted\nnothing is left of /all\n",
  );
  await assert.rejects(namesIn("all"), { code: "bucket_not_found" });
});

Deno.test("with --erase-interval, no file keeps what was deleted, and rm says until when", async () => {
  const erasing = ["--erase-interval", "1s", "--bootstrap-max-age", "100ms"];
  const flushing = ["--cold-flush-bytes", "64KiB", "--cold-flush-interval-ms", "50"];
  const args = [...erasing, ...flushing, "--raft-group-count", "1"];
  await using node = await startServer({ env: SMALL, args });
  const ursula = new Ursula(node.url);
  const [kim, lee] = [ursula.stream("people/kim"), ursula.stream("people/lee")];
  for (const stream of [kim, lee]) await stream.create();
  // A small part of an object, and a message that is only in the journal.
  await kim.append("secret of kim");
  const others = Array.from({ length: 4 }, () => "x".repeat(25_000));
  for (const message of others) await lee.append(message);
  const holders = async (text: string) => {
    const files = await readdir(node.dataDir, { recursive: true });
    const contents = await Promise.all(
      files.map((file) => readFile(`${node.dataDir}/${file}`).catch(() => undefined)),
    );
    return files.filter((_, at) => contents[at] && contentOf(contents[at]).includes(text));
  };
  const isCold = async () =>
    (await holders("secret of kim")).some((file) => file.startsWith("cold"));
  // Each look reads whole segments of the journal.
  const lookMs = 500;
  await eventually(isCold, "the message is in an object", 30_000, lookMs);
  for (const file of await holders("secret of kim")) {
    if (file.endsWith(".object")) {
      assert.ok(isCompressed(await readFile(`${node.dataDir}/${file}`)));
    }
  }
  await kim.append("last secret of kim");
  const { stdout } = await ctl(["rm", "/people/kim", "--yes", "--url", node.url]);
  assert.match(stdout, /the data .* will be gone by \d{4}-.*Z; forks and backups .*\n$/);
  await eventually(
    async () => (await holders("secret of kim")).length === 0,
    "no file has it",
    120_000,
    lookMs,
  );
  assert.deepEqual(await Array.fromAsync(lee.open({ live: false })), others);
});

Deno.test("rm also deletes streams that are created meanwhile, up to a limit", async () => {
  let created = 0;
  let most = 3;
  await using front = new Front(server().url, async (request, pass) => {
    if (request.method === "DELETE" && created < most) await create(`busy/kim/${created++}`);
    return await pass();
  });
  await create("busy/kim/first");
  const { stdout } = await rm("/busy/kim/", ["--yes"], front.url);
  assert.equal(stdout, "4 streams deleted\nnothing is left below /busy/kim/\n");
  most = Infinity;
  await create("busy/kim/first");
  const { code, stderr } = await rm("/busy/kim/", ["--yes"], front.url);
  assert.equal(code, 1);
  assert.match(stderr, /failed: 1 stream left, such as \/busy\/kim\/\d+: it was created meanwhile/);
});

Deno.test("rm goes on after a stream that can't be deleted, and says which and why", async () => {
  let isRefusing = true;
  await using front = new Front(server().url, async (request, pass) => {
    const isHeld = request.method === "DELETE" && request.url.endsWith("/0");
    return isHeld && isRefusing ? refusal(403, "forbidden", "not allowed") : await pass();
  });
  await create(...Array.from({ length: 40 }, (_, at) => `held/kim/${at}`));
  const { code, stdout, stderr } = await rm("/held/kim/", ["--yes"], front.url);
  assert.deepEqual([code, stdout], [1, "39 streams deleted\n"]);
  assert.match(stderr, /failed: 1 stream left, such as \/held\/kim\/0: not allowed$/m);
  isRefusing = false;
  assert.match((await rm("/held/kim/", ["--yes"], front.url)).stdout, /nothing is left below/);
});

Deno.test("rm stops if the server can't answer, and continues when it is run again", async () => {
  let deletes = 0;
  await using front = new Front(server().url, async (request, pass) => {
    const fails = request.method === "DELETE" && ++deletes > 30;
    // The client doesn't repeat a request after this error.
    return fails ? refusal(500, "cold_damaged", "broken") : await pass();
  });
  await create(...Array.from({ length: 60 }, (_, at) => `halfway/kim/${at}`));
  const { code, stderr } = await rm("/halfway/kim/", ["--yes"], front.url);
  assert.equal(code, 1);
  assert.match(
    stderr,
    /failed: \d+ streams deleted, but not all: broken; to continue, run this again/,
  );
  const left = (await namesIn("halfway")).length;
  assert.ok(left > 0 && left < 60);
  assert.match(
    (await rm("/halfway/kim/", ["--yes"])).stdout,
    new RegExp(`^${left} streams deleted`),
  );
  assert.deepEqual(await namesIn("halfway"), []);
});

Deno.test("rm doesn't confirm an erasure for a name that was mistyped", async () => {
  await create("typos/tickets/1");
  for (const place of ["/typos/*", "/typos/tickets/*", "/typos/**/"]) {
    const { code, stdout, stderr } = await rm(place, ["--yes"]);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /takes no patterns/);
  }
  assert.match((await rm("/typos/", ["--yes"])).stderr, /for the whole bucket, use \/typos$/m);
  assert.match((await rm("/typos/tickts/", ["--yes"])).stderr, /found no stream.*check the name/);
  assert.deepEqual(await namesIn("typos"), ["tickets/1"]);
  await create("typos/*");
  assert.match((await rm("/typos/*", ["--yes"])).stdout, /^1 stream deleted/);
});

async function fork(source: string, name: string): Promise<void> {
  const path = (key: string) => `/v1/stream/${key.split("/").map(encodeURIComponent).join("/")}`;
  const headers = { "stream-forked-from": path(source) };
  const response = await fetch(server().url + path(name), { method: "PUT", headers });
  await response.body?.cancel();
  assert.equal(response.status, 201);
}

/** What `rm` prints about the streams that forks keep. */
function kept(...names: string[]): string {
  return `forks keep all bytes of ${names.length} deleted stream${names.length > 1 ? "s" : ""}:\n` +
    names.map((name) => `${name}\n`).join("") +
    "to erase them, delete the forks and their forks, then run this again\n";
}

Deno.test("rm names the streams that forks keep, also if they were deleted before", async () => {
  await create("runs/1/a", "runs/1/a\nb", "runs/1/plain", "runs/10/a");
  await fork("runs/1/a", "retries/a");
  await fork("runs/1/a\nb", "retries/b");
  await fork("runs/10/a", "retries/c");
  assert.deepEqual(await rm("/runs/10/a", ["--yes"]), {
    code: 0,
    stdout: `1 stream deleted\n${kept("/runs/10/a")}`,
    stderr: "",
  });
  const both = kept("/runs/1/a", "/runs/1/a\\x0ab");
  assert.equal((await rm("/runs/1/", ["--yes"])).stdout, `3 streams deleted\n${both}`);
  for (const args of [["--yes"], []]) {
    const again = await rm("/runs/1/", args);
    assert.deepEqual(again, { code: 0, stdout: `0 streams deleted\n${both}`, stderr: "" });
  }
  assert.deepEqual(await ctlJson(["rm", "/runs/1/a", "--yes", "--url", server().url]), {
    place: "/runs/1/a",
    deleted: 0,
    left: 0,
    kept_for_forks: ["/runs/1/a"],
  });
  assert.match((await rm("/runs/1/plain", ["--yes"])).stdout, /nothing is left of/);
  await rm("/retries", ["--yes"]);
  assert.match((await rm("/runs/1/", ["--yes"])).stdout, /nothing is left below/);
});

Deno.test("rm follows chains of forks, and doesn't name sources whose forks it deletes", async () => {
  await create("chains/in/m", "chains/out/a");
  await fork("chains/in/m", "chains/in/a");
  await fork("chains/in/m", "chains/in/z");
  const inside = await rm("/chains/in/", ["--yes"]);
  assert.equal(inside.stdout, "3 streams deleted\nnothing is left below /chains/in/\n");

  await fork("chains/out/a", "chains/out/b");
  await fork("chains/out/b", "elsewhere/c");
  const { code, stdout, stderr } = await rm("/chains", ["--yes"]);
  assert.equal(stdout, `2 streams deleted\n${kept("/chains/out/a", "/chains/out/b")}`);
  assert.deepEqual([code, stderr], [0, "the bucket stays while forks keep streams of it\n"]);
  await rm("/elsewhere/c", ["--yes"]);
  assert.match((await rm("/chains", ["--yes"])).stdout, /nothing is left of \/chains\n/);
  await assert.rejects(namesIn("chains"), { code: "bucket_not_found" });
});

Deno.test("rm reads all pages of kept streams, and promises no date for them", async () => {
  await using front = new Front(server().url, async (request, pass) => {
    const { pathname, search } = new URL(request.url);
    if (pathname === "/dated") return Response.json({ erased_within_ms: 1_000 });
    return search.includes("deleted")
      ? await fetch(`${server().url}${pathname}${search}&limit=1`)
      : await pass();
  });
  await create("dated/1/a", "dated/1/b");
  await fork("dated/1/a", "dated/2/a");
  await fork("dated/1/b", "dated/2/b");
  const run = async (...args: string[]) =>
    (await ctl(["rm", ...args, "--yes", "--url", front.url])).stdout;
  assert.equal(await run("/dated/1/"), `2 streams deleted\n${kept("/dated/1/a", "/dated/1/b")}`);
  assert.doesNotMatch(await run("/dated/1/", "--json"), /erased_by/);
  assert.match(await run("/dated/2/"), /will be gone by/);
});

Deno.test("rm says if it can't check for forks, and succeeds", async () => {
  let answer = () => refusal(403, "forbidden", "not allowed");
  await using front = new Front(
    server().url,
    async (request, pass) => request.url.includes("deleted=") ? answer() : await pass(),
  );
  await create("blind/a", "blind/b", "sighted/a");
  await fork("blind/a", "seeing/a");
  const unchecked =
    "1 stream deleted\ncouldn't check whether forks keep deleted data: not allowed\n";
  for (const place of ["/blind/a", "/blind"]) {
    const { code, stdout } = await rm(place, ["--yes"], front.url);
    assert.deepEqual([code, stdout], [0, unchecked]);
  }
  assert.match((await rm("/sighted", ["--yes"], front.url)).stdout, /nothing is left of/);
  // A proxy that drops the parameter.
  answer = () => Response.json({ streams: [], next_cursor: null });
  assert.deepEqual(await ctlJson(["rm", "/blind/a", "--yes", "--url", front.url]), {
    place: "/blind/a",
    deleted: 0,
    left: 0,
    forks_unchecked: "the server doesn't list deleted streams",
  });
});
