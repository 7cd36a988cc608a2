/** `ursulactl cat` for folders, and for streams that begin with a snapshot. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Ursula } from "../../client/mod.ts";
import { AsObjects } from "../../ctl/messages.ts";
import { serverFixture, SMALL } from "../server.ts";
import { ctl, type CtlOptions } from "./ctl.ts";
import { Front } from "./front.ts";

const server = serverFixture({ env: SMALL, memory: true });
const JSON_TYPE = "application/json";

function cat(line: string, url = server().url, options?: CtlOptions) {
  return ctl(["cat", ...line.split(" "), "--url", url], options);
}

async function given(name: string, contentType: string, ...messages: unknown[]) {
  const stream = new Ursula(server().url).stream(name);
  await stream.create({ contentType });
  for (const message of messages) await stream.append(message);
  return stream;
}

function objectsIn(stdout: string): Record<string, unknown>[] {
  return stdout.trimEnd().split("\n").map((line) => JSON.parse(line));
}

Deno.test("an export keeps binary messages apart, even if one ends like half a character", () => {
  const messages = [Uint8Array.of(0xff, 0xe6), Uint8Array.of(0xff, 0)];
  const lines = new AsObjects("/a/b").encode({ messages, offsets: ["0", "2"], upToDate: false });
  const objects = objectsIn(Buffer.from(lines).toString());
  assert.deepEqual(objects.map(({ base64 }) => base64), ["/+Y=", "/wA="]);
});

Deno.test("text with an invalid byte is printed as text, and exactly as base64", () => {
  const message = Buffer.from("hello Ren\xe9e\nERROR disk full\n", "latin1");
  for (const format of [new AsObjects(), new AsObjects("/a/b")]) {
    const lines = format.encode({ messages: [message], offsets: ["0"], upToDate: true });
    assert.deepEqual(
      objectsIn(Buffer.from(lines).toString()).map(({ text, base64 }) => [text, base64]),
      [
        ["hello Ren\ufffde\nERROR disk full\n", message.toString("base64")],
      ],
    );
  }
});

Deno.test("cat prints the streams below a folder, whatever their types", async () => {
  const startMs = Date.now();
  await given("mixed/1/a", "text/plain", "one\n", "two");
  await given("mixed/1/b/c", JSON_TYPE, { n: 1 }, [2]);
  await given("mixed/1/empty", JSON_TYPE);
  await given(
    "mixed/1/raw",
    "application/octet-stream",
    Uint8Array.of(0xff, 0),
    Uint8Array.of(0xe2),
  );
  for (const name of ["mixed/1", "mixed/10/a"]) await given(name, "text/plain", "other\n");
  assert.deepEqual(await cat("/mixed/1/"), {
    code: 0,
    stdout: 'one\ntwo\n{"n":1}\n[2]\n\ufffd\0',
    stderr: "",
  });
  const objects = objectsIn((await cat("/mixed/1/ --json")).stdout);
  for (const { time } of objects) assert.ok(Math.abs(Date.parse(`${time}`) - startMs) < 600_000);
  assert.deepEqual(objects.map(({ time: _, ...rest }) => rest), [
    { stream: "/mixed/1/a", offset: 0, next_offset: 4, text: "one\n" },
    { stream: "/mixed/1/a", offset: 4, next_offset: 7, text: "two" },
    { stream: "/mixed/1/b/c", offset: 0, next_offset: 8, value: { n: 1 } },
    { stream: "/mixed/1/b/c", offset: 8, next_offset: 12, value: [2] },
    { stream: "/mixed/1/raw", offset: 0, next_offset: 2, base64: "/wA=" },
    { stream: "/mixed/1/raw", offset: 2, next_offset: 3, base64: "4g==" },
  ]);
  assert.match((await cat("/mixed/ --last 1")).stdout, /^other\ntwo\n\[2\]\n.*other\n$/);
  assert.match((await cat("/")).stdout, /^other\none\n/);
  assert.equal((await cat("/mixed/ --since 2100-01-01T00:00:00Z")).stdout, "");
  assert.match((await cat("/mixed/2/")).stderr, /no streams below \/mixed\/2\//);
  assert.equal((await cat("/nowhere/")).code, 1);
  const cut = await cat("/mixed/", server().url, { breaksAfterBytes: 8 });
  assert.deepEqual([cut.code, cut.stderr], [0, ""]);
});

Deno.test("an export has each byte once, also of messages that are larger than a response", async () => {
  const texts = ["first", `1${"é".repeat(5_000_000)}`, "last"];
  await given("long/a", "text/plain", ...texts.map((text) => Buffer.from(text)));
  const objects = objectsIn((await cat("/long/ --json")).stdout);
  assert.ok(objects.map(({ text }) => text).join("") === texts.join(""));
  assert.ok(objects.every(({ time }) => typeof time === "string"));
});

Deno.test("cat refuses to follow a folder, or to read it from an offset", async () => {
  for (const more of ["-f", "--from 0", "--from 5", "--from now"]) {
    const { code, stderr } = await cat(`/mixed/ ${more}`);
    assert.equal(code, 1);
    assert.match(stderr, /usage: .*one stream/);
  }
});

Deno.test("cat reads all pages of a folder, skips deleted streams, and names one that fails", async () => {
  const names = ["a", "b", "c", "d", "e"];
  for (const name of names) await given(`paged/${name}`, "text/plain", name);
  let isRefused = false;
  await using front = new Front(server().url, async (request, pass) => {
    const { pathname, search } = new URL(request.url);
    if (pathname.endsWith("/streams")) {
      return await fetch(`${server().url}${pathname}${search}&limit=2`);
    }
    if (pathname.endsWith("/a")) await new Ursula(server().url).stream("paged/b").delete();
    if (!isRefused || !pathname.endsWith("/d")) return await pass();
    return Response.json({ error: { code: "forbidden", message: "no" } }, { status: 403 });
  });
  assert.deepEqual(await cat("/paged/", front.url), { code: 0, stdout: "acde", stderr: "" });
  isRefused = true;
  assert.deepEqual(await cat("/paged/", front.url), {
    code: 1,
    stdout: "ac",
    stderr: "ursulactl: cat: failed: /paged/d: no\n",
  });
});

Deno.test("cat notes a snapshot at the beginning, but fails if that replaces its offset", async () => {
  const stream = await given("cut/a", JSON_TYPE, 1, 2, 3, 4);
  await stream.publishSnapshot({ sum: 3 }, "4");
  await stream.close();
  for (const line of ["/cut/a", "/cut/a -f", "/cut/a --since 1h", "/cut/a --last 9", "/cut/"]) {
    const { code, stdout, stderr } = await cat(line);
    assert.deepEqual([code, stdout], [0, "3\n4\n"], line);
    assert.match(stderr, /^\/cut\/a begins with a snapshot .* offset 0*4\n$/, line);
  }
  assert.deepEqual(await cat("/cut/a --last 1"), { code: 0, stdout: "4\n", stderr: "" });
  for (const offset of [0, 2]) {
    const { code, stdout, stderr } = await cat(`/cut/a --from ${offset}`);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /data before offset 0*4 is no longer available/);
  }
});

Deno.test("cat fails if a snapshot overtakes it after it has printed", async () => {
  const stream = await given("overtaken/a", JSON_TYPE, 1, 2, 3);
  await using front = new Front(server().url, async (request, pass) => {
    const { pathname, search, searchParams } = new URL(request.url);
    const offset = searchParams.get("offset");
    if (offset === "-1") return await fetch(`${server().url}${pathname}${search}&max_bytes=2`);
    if (offset !== null) await stream.publishSnapshot({}, "4");
    return await pass();
  });
  const { code, stdout, stderr } = await cat("/overtaken/", front.url);
  assert.deepEqual([code, stdout], [1, "1\n"]);
  assert.match(stderr, /\/overtaken\/a: data before offset 0*4 is no longer available/);
});
