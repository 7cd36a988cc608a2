/** Scheduled messages with ursulactl and the client, on a real node. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { serverFixture, SMALL } from "../server.ts";
import { ctl } from "./ctl.ts";

const server = serverFixture({ env: SMALL, memory: true });

async function run(line: string, stdin?: string): Promise<string> {
  const { stdout, stderr } = await ctl([...line.split(" "), "--url", server().url], { stdin });
  return stdout + stderr;
}

Deno.test("later shows and cancels what append has left for later", async () => {
  const append = "append /demo/a/b --create --content-type application/json";
  assert.equal(
    await run(`${append} --at 2999-01-31T12:00:00Z --key k`, '[1.0,{"a":2}]'),
    "the message is scheduled for 2999-01-31T12:00:00.000Z\n",
  );
  const { id } = JSON.parse(await run(`${append} --delay 1d --json`, "3"));
  assert.match(
    await run("later /demo/a/b"),
    /^\S+ {2}\S+ {2}- {2}3\n2999\S+ +\S+ +k +1\.0 \{"a":2}\n$/,
  );
  assert.equal(await run("later /demo"), "/demo/a/b: 2 messages\n");
  assert.match(await run("later /demo/a/b --cancel"), /needs either --key or --id/);
  assert.match(await run("later /demo/a/b --cancel --key k --dry-run"), /would be cancelled/);
  for (const which of ["--key k", `--id ${id}`]) {
    assert.equal(await run(`later /demo/a/b --cancel ${which}`), "the message is cancelled\n");
    assert.match(await run(`later /demo/a/b --cancel ${which}`), /no such message is scheduled/);
  }
  assert.equal(await run("later /demo/a/b"), "no scheduled messages\n");
  for (const wrong of ["--key k", "--at soon", "--delay 1s --lines"]) {
    assert.match(await run(`${append} ${wrong}`, "4"), /usage/);
  }
  assert.equal(await run("cat /demo/a/b"), "");
});

Deno.test("the client lists more messages than a page has, and readers get them", async () => {
  const ursula = new Ursula(server().url);
  const streams = ["one", "two", "three"].map((name) => ursula.stream<Uint8Array>(`bytes/${name}`));
  const data = new Uint8Array(60_000).fill(0xfe);
  await Promise.all(streams.map(async (stream) => {
    await stream.create({ contentType: "application/octet-stream" });
    for (let n = 0; n < 12; n++) await stream.append(data, { delayMs: 1e7 + n, key: `${n}` });
    const waiting = await Array.fromAsync(stream.waiting());
    assert.equal(waiting.map(({ key }) => key).join(), "0,1,2,3,4,5,6,7,8,9,10,11");
    assert.deepEqual(waiting[11]?.messages, [data]);
    const { deliverAt } = await stream.append(Uint8Array.of(7), { delayMs: 300, key: "0" });
    for await (const message of stream.open()) {
      assert.deepEqual(message, Uint8Array.of(7));
      assert.ok(Date.now() >= Number(deliverAt) - 1);
      break;
    }
    assert.deepEqual([await stream.cancel("0"), await stream.cancel("1")], [false, true]);
  }));
});

Deno.test("status names the bucket to resume, unless that would leave messages held", async () => {
  const { url, adminUrl } = server();
  const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
  const rows = [[{ "stream-message-key": "k" }, " --bucket copied"], [{}, ""]] as const;
  await new Ursula(url).stream("copied/a").create();
  for (const [key, option] of rows) {
    const held = { "content-type": "application/json", "stream-delay": "0", "stream-held": "true" };
    const init = { method: "POST", headers: { ...held, ...key }, body: "1" };
    await (await fetch(`${url}/copied/a/later`, init)).text();
    const { stdout } = await ctl(["status", "--config", "-"], { stdin });
    const [, advice] = /run: ursulactl (.*)\n/.exec(stdout) ?? [];
    assert.equal(advice, `subscriptions resume${option}`);
    await ctl([...advice.split(" "), "--config", "-"], { stdin });
    assert.doesNotMatch(await run("later /copied/a"), /\(held\)/);
  }
});

Deno.test("subscriptions resume lets go of messages that are held, and counts them", async () => {
  const { url, adminUrl } = server();
  const stdin = JSON.stringify({ nodes: [{ id: 1, http_url: url, admin_url: adminUrl }] });
  const resume = async (...more: string[]) =>
    (await ctl(["subscriptions", "resume", "--config", "-", ...more], { stdin })).stdout;
  const stream = new Ursula(url).stream("held/a");
  await stream.create();
  const headers = {
    "content-type": "application/json",
    "stream-delay": "0",
    "stream-held": "true",
  };
  await (await fetch(`${url}/held/a/later`, { method: "POST", headers, body: "1" })).text();
  assert.match(await run("later /held/a"), /\(held\)/);
  assert.match(await resume("--dry-run"), /^1 held message would be released/);
  assert.match(await resume(), /^1 scheduled message can be delivered/);
  for await (const message of stream.open()) if (message === 1) break;
});

Deno.test("subscriptions resume --bucket leaves other buckets held", async () => {
  const { url } = server();
  const hold = async (name: string, body: string, key?: string) => {
    await new Ursula(url).stream(name).create();
    const headers = {
      "content-type": "application/json",
      "stream-deliver-at": "2020-01-31T12:00:00Z",
      "stream-held": "true",
      ...key && { "stream-message-key": key },
    };
    await (await fetch(`${url}/${name}/later`, { method: "POST", headers, body })).text();
  };
  await hold("restored/a", "[1,2]", "z +&");
  await hold("restored/a", "3", "a");
  await hold("restored/b", "4");
  await hold("standby/a", "5", "a");
  const resume = "subscriptions resume --bucket restored";
  assert.match(
    await run(`${resume} --dry-run`),
    /^2 held messages would be released\n1 message without/,
  );
  assert.match(await run(resume), /^2 scheduled messages can be delivered/);
  const appeared: unknown[] = [];
  for await (const message of new Ursula(url).stream("restored/a").open()) {
    if (appeared.push(message) === 3) break;
  }
  assert.deepEqual(appeared, [1, 2, 3]);
  assert.match(await run(resume), /^0 scheduled messages/);
  for (const name of ["restored/b", "standby/a"]) {
    assert.match(await run(`later /${name}`), /\(held\)/);
  }
  assert.match(await run(`${resume}x`), /failed: .*bucket/);
  assert.match(await run(`${resume}/a`), /usage: --bucket: expected a bucket/);
});
