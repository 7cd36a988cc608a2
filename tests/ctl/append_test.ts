/** `ursulactl append` in a pipe, with a node that accepts 64 KiB a message. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../eventually.ts";
import { start } from "../http/client.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { pause } from "../http/expect.ts";
import { ON_DENO } from "../nodejs/program.ts";
import { needing } from "../platform.ts";
import { serverFixture, SMALL } from "../server.ts";
import { ctl, type CtlOptions } from "./ctl.ts";
import { Front } from "./front.ts";

const KIB = 1024;
const args = ["--max-append-bytes", "64KiB"];
const server = serverFixture({ env: SMALL, memory: true, args });
const TEXT = ["--create", "--content-type", "text/plain"];
const JSON_LINES = ["--lines", "--create", "--content-type", "application/json"];
const MODES = [[], ["--lines"], ["--stream"]];

function append(name: string, more: string[], stdin: CtlOptions["stdin"], url = server().url) {
  return ctl(["append", `/pipes/${name}`, "--url", url, ...more], { stdin });
}

function streamOf(name: string, ursula = new Ursula(server().url)) {
  return ursula.stream<Uint8Array | string>(`pipes/${name}`, { json: "text" });
}

/** Returns the messages of a stream as texts. Half a character becomes U+FFFD. */
async function messagesOf(name: string, ursula?: Ursula): Promise<string[]> {
  const stream = streamOf(name, ursula);
  if (await stream.info() === undefined) return [];
  return (await stream.last(1e6)).messages.map((message) => Buffer.from(message).toString());
}

function stored(name: string, text: string): Promise<true> {
  return eventually(async () => (await messagesOf(name)).join("") === text, `${name} has ${text}`);
}

/** An input that stays open. */
function openInput() {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  return {
    stdin: readable,
    write: (data: string | Uint8Array) => void writer.write(Buffer.from(data)).catch(() => {}),
    end: () => void writer.close(),
  };
}

Deno.test("--close says that the input is stored if only closing fails", async () => {
  const { stdin, write, end } = openInput();
  const running = append("unclosed", ["--stream", "--close", ...TEXT], stdin);
  write("a");
  await stored("unclosed", "a");
  await streamOf("unclosed").delete();
  end();
  assert.match((await running).stderr, /all input was appended, but closing the stream failed/);
});

Deno.test("--stream stores input before it ends, and only whole characters of text", async () => {
  const { stdin, write, end } = openInput();
  const running = append("live", ["--stream", "--close", ...TEXT], stdin);
  const bar = Buffer.from("\r50% €");
  write(bar.subarray(0, -1));
  await stored("live", "\r50% ");
  write(bar.subarray(-1));
  await stored("live", "\r50% €");
  write("€".repeat(100_000));
  end();
  assert.equal((await running).code, 0);
  const messages = await messagesOf("live");
  assert.equal(messages.join(""), `\r50% ${"€".repeat(100_001)}`);
  assert.ok(messages.every((message) => Buffer.byteLength(message) <= 64 * KIB));
  assert.equal((await streamOf("live").info())?.closed, true);
});

Deno.test("--stream keeps bytes that look like UTF-16 or like half a character", async () => {
  const bytes = Uint8Array.of(0xff, 0xfe, 0x61, 0x00, 0xe2, 0x82);
  for (const [name, more] of [["raw", ["--create"]], ["raw-text", TEXT]] as const) {
    await append(name, ["--stream", ...more], new Blob([bytes]).stream());
    const response = await fetch(`${server().url}/pipes/${name}`);
    assert.deepEqual(await response.bytes(), bytes);
  }
});

Deno.test("input that never pauses doesn't hold a line back", async () => {
  const { stdin, write, end } = openInput();
  const running = append("busy", ["--lines", ...TEXT], stdin);
  write("first\n");
  const timer = setInterval(() => write("."), 1);
  await stored("busy", "first\n").finally(() => clearInterval(timer));
  end();
  assert.equal((await running).code, 0);
});

Deno.test("--lines sends many lines in a request, each as its message", async () => {
  let posts = 0;
  await using front = new Front(server().url, ({ method }, pass) => {
    if (method === "POST") posts++;
    return pass();
  });
  const lines = [...Array.from({ length: 2_000 }, (_, at) => `${at}\r\n`), "\n", "last"];
  assert.equal((await append("many", ["--lines", ...TEXT], lines.join(""), front.url)).code, 0);
  assert.deepEqual(await messagesOf("many"), lines);
  assert.ok(posts <= 6, `${posts} requests`);
});

Deno.test("--lines stores all before a refused line, nothing after it, and doesn't close", async () => {
  const before = Array.from({ length: 700 }, (_, at) => `${at}\n`).join("");
  const large = `"${"x".repeat(64 * KIB)}"`;
  const rows = [
    [["--lines", ...TEXT], large, /after 701 lines: .*too large.*; stopped before line 702$/m],
    [JSON_LINES, large, /after 701 lines: .*too large.*; stopped before line 702$/m],
    [JSON_LINES, "{", /after 701 lines: line 702 is not valid JSON/],
  ] as const;
  for (const [at, [more, line, message]] of rows.entries()) {
    const name = `refused${at}`;
    const { code, stderr } = await append(name, [...more, "--close"], `${before}\n${line}\n1\n2\n`);
    assert.equal(code, 1);
    assert.match(stderr, message);
    const texts = (await messagesOf(name)).map((text) => text.trim()).filter((text) => text);
    assert.deepEqual(texts, before.trim().split("\n"));
    assert.equal((await streamOf(name).info())?.closed, false);
  }
});

Deno.test("input isn't read far ahead of a server that doesn't respond", async () => {
  for (const mode of ["--stream", "--lines"]) {
    const [asked, respond] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    await using front = new Front(server().url, async ({ method }, pass) => {
      if (method !== "POST") return await pass();
      asked.resolve();
      await respond.promise;
      return Response.json({ error: { code: "forbidden", message: "no" } }, { status: 403 });
    });
    let bytes = 0;
    const line = Buffer.from(`${"x".repeat(32 * KIB)}\n`);
    const stdin = new ReadableStream<Uint8Array>({
      pull: (to) => (bytes += line.length) > 64 << 20 ? to.close() : to.enqueue(line),
    });
    const running = append("slow", [mode, ...TEXT], stdin, front.url);
    await asked.promise;
    await new Promise((resolve) => setTimeout(resolve, 100));
    respond.resolve();
    assert.equal((await running).code, 1);
    assert.ok(bytes < 2 << 20, `${mode} has read ${bytes} bytes`);
  }
});

Deno.test("after Ctrl-C, a pipe stores the writer's cleanup, and doesn't close", async () => {
  for (const [mode, ends] of [["--stream", true], ["--lines", false]] as const) {
    const { stdin, write, end } = openInput();
    let interrupt = () => {};
    const name = `stopped${mode}`;
    const line = ["append", `/pipes/${name}`, mode, "--close", ...TEXT, "--url", server().url];
    const running = ctl(line, { stdin, onStart: (stop) => interrupt = stop });
    write("one\n");
    await stored(name, "one\n");
    interrupt();
    await pause(1_200);
    write(ends ? "bye\n" : "bye\nhalf a li");
    await stored(name, "one\nbye\n");
    if (ends) end();
    else interrupt();
    const { code, stderr } = await running;
    assert.equal(code, 130);
    assert.equal(
      stderr.replace(/^interrupted: waiting .*\n/, "WAITING\n"),
      `WAITING\nursulactl: append: interrupted: after ${ends ? "8 bytes" : "2 lines"}\n`,
    );
    assert.equal((await messagesOf(name)).join(""), "one\nbye\n");
    assert.equal((await streamOf(name).info())?.closed, false);
  }
});

Deno.test("after Ctrl-C, the input of one message is read on, but isn't stored", async () => {
  for (const ends of [true, false]) {
    let interrupt = () => {}, pulls = 0;
    const stdin = new ReadableStream<Uint8Array>(
      {
        async pull(to) {
          await pause(1);
          if (++pulls === 1 || pulls === 20 && !ends) interrupt();
          if (pulls < 20) to.enqueue(Buffer.from("line\n"));
          else if (ends) to.close();
        },
      },
      { highWaterMark: 0 },
    );
    const line = ["append", "/pipes/partial", "--close", ...TEXT, "--url", server().url];
    const { code, stderr } = await ctl(line, { stdin, onStart: (stop) => interrupt = stop });
    assert.deepEqual([code, pulls], [130, 20]);
    assert.match(stderr, /interrupted: nothing was appended\n$/);
    const info = await streamOf("partial").info();
    assert.deepEqual([Number(info?.offset), info?.closed], [0, false]);
  }
});

Deno.test("the error for JSON Lines names --lines, and other invalid JSON keeps its cause", async () => {
  const json = JSON_LINES.slice(1);
  for (const input of ['{"a":1}\n{"a":2}\n', '\ufeff\r\n"a"\r\n\r\n2']) {
    const { code, stderr } = await append("unlined", json, input);
    assert.deepEqual([code, /add --lines\n$/.test(stderr)], [1, true], stderr);
  }
  assert.match((await append("unlined", json, '{\n"a":1\n}\n{\n}')).stderr, /as an array/);
  assert.match((await append("unlined", json, "[1]\n// one")).stderr, /a comment/);
  assert.deepEqual(await messagesOf("unlined"), []);
});

Deno.test(
  needing("a POSIX shell", "a directory as input neither creates nor closes a stream"),
  async () => {
    const program = ON_DENO.map((part) => part.replace(/mod\.ts$/, "ctl/mod.ts"));
    const line = ["append", "/pipes/folder", "--stream", "--close", ...TEXT, "--url", server().url];
    const args = ["-c", '"$@" < .', "sh", ...program, ...line];
    const { code, stderr } = await new Deno.Command("sh", { args }).output();
    assert.equal(code, 1);
    assert.match(Buffer.from(stderr).toString(), /standard input is a directory/);
    assert.equal(await streamOf("folder").info(), undefined);
  },
);

Deno.test("a pipe neither continues in a new stream with its name, nor closes that", async () => {
  for (const rest of ["", "two"]) {
    const { stdin, write, end } = openInput();
    const name = `anew${rest}`;
    const running = append(name, ["--stream", "--close", ...TEXT], stdin);
    write("one");
    await stored(name, "one");
    await streamOf(name).delete();
    await streamOf(name).create({ contentType: "text/plain" });
    write(rest);
    end();
    assert.equal((await running).code, 1);
    const info = await streamOf(name).info();
    assert.deepEqual([Number(info?.offset), info?.closed], [0, false]);
  }
});

Deno.test("--close closes after empty input, also twice", async () => {
  for (const mode of MODES) {
    for (const _ of [1, 2]) {
      const { code, stderr } = await append(`empty${mode}`, [...mode, "--close", ...TEXT], "");
      assert.equal(code, 0, stderr);
      assert.equal((await streamOf(`empty${mode}`).info())?.closed, true);
    }
  }
});

Deno.test("--expires-in only applies to a stream that the command creates", async () => {
  const startMs = Date.now();
  for (const duration of ["1h", "9d"]) {
    assert.equal((await append("expires", [...TEXT, "--expires-in", duration], "a")).code, 0);
    const createdMs = Number((await streamOf("expires").info())?.expiresAt) - 3_600_000;
    assert.ok(createdMs >= startMs - 1_000 && createdMs <= Date.now());
  }
});

Deno.test("append refuses options that don't fit, before it creates a stream", async () => {
  const rows: [string, RegExp][] = [
    ["--create --stream --lines", /--stream.* cannot be used with .*--lines/],
    ["--create --stream --content-type application/json", /use --lines for a JSON stream/],
    ["--create --stream --delay 1m", /can't be appended with --stream/],
    ["--create --close --delay 1m", /can't be appended with --close/],
    ["--expires-in 1h", /--expires-in requires --create/],
    ...["7", "0s", "99999d"].map((time): [string, RegExp] => [
      `--create --expires-in ${time}`,
      /with a unit, such as 7d/,
    ]),
  ];
  for (const [line, message] of rows) {
    const { code, stderr } = await append("unfit", line.split(" "), "1");
    assert.equal(code, 1);
    assert.match(stderr, message);
  }
  assert.equal(await streamOf("unfit").info(), undefined);
});

Deno.test("the error for too much input names --stream", async () => {
  const { code, stderr } = await append("much", [...TEXT, "--close"], "x".repeat(65 * KIB));
  assert.equal(code, 1);
  assert.match(stderr, /too large.*use --stream/);
  assert.equal((await streamOf("much").info())?.closed, false);
});

Deno.test("every mode works with a token that may only write, and with small limits", async (t) => {
  const file = await Deno.makeTempFile();
  const rights = (scope: string) => ({ scopes: [scope], buckets: ["*"] });
  await Deno.writeTextFile(file, authFileOf({ writer: rights("write"), reader: rights("read") }));
  const limits = ["--max-append-bytes", "1KiB", "--max-batch-items", "3"];
  await using node = await start({
    env: SMALL,
    memory: true,
    args: ["--auth-file", file, ...limits],
  });
  await Deno.remove(file);
  const reader = new Ursula(node.url, { token: tokenOf("reader") });
  const write = (name: string, more: string[], stdin: string) =>
    append(name, [...more, "--token", tokenOf("writer")], stdin, node.url);
  for (const mode of MODES) {
    await t.step(`${mode}` || "one message", async () => {
      const name = `blind${mode}`;
      const text = "€€€\n".repeat(mode.length > 0 ? 500 : 5);
      const typed = [...mode, "--content-type", "text/plain"];
      assert.match((await write(name, typed, text)).stderr, /does not exist/);
      for (const more of [["--create", "--expires-in", "1h"], ["--create"], ["--close"]]) {
        assert.match((await write(name, [...mode, "--content-type", "a/b"], "a")).stderr, /failed/);
        const { code, stderr } = await write(name, [...typed, ...more], text);
        assert.equal(code, 0, stderr);
      }
      assert.equal((await messagesOf(name, reader)).join(""), text.repeat(3));
      assert.equal((await streamOf(name, reader).info())?.closed, true);
    });
  }
  await write("typed", TEXT, "a");
  assert.match((await write("typed", [], "b")).stderr, /text\/plain; set --content-type/);
  assert.match((await write("blind", JSON_LINES, "[1]\n")).stderr, /closed/);
  assert.match(
    (await write("json", JSON_LINES, "[1]\n2\n{\n")).stderr,
    /line 3 is not valid JSON: /,
  );
  assert.deepEqual(await messagesOf("json", reader), ["[1]", "2"]);
});
