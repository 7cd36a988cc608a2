/** `ursulactl copy` from other servers of the protocol. bench/README.md says how to install them. */

import assert from "node:assert/strict";
import { officialMemory } from "../../bench/peers/official.ts";
import { reference } from "../../bench/peers/reference.ts";
import { ursulaUnsynced } from "../../bench/peers/ursula.ts";
import { eventually } from "../http/expect.ts";
import { ask, JSON_TYPE, must, Relay, startSmall } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const TEXT = { "content-type": "text/plain" };
const NAMES = ["long", "spaced", "text", "closed", "empty", "live"];

for (const peer of [officialMemory, reference, ursulaUnsynced]) {
  const absent = await peer.absent();
  if (absent !== undefined) console.warn(`not tested with ${peer.name}: ${absent}`);
  Deno.test(`copy moves in from ${peer.name}`, { ignore: absent !== undefined }, async () => {
    const running = await peer.start();
    await using _stopping = { [Symbol.asyncDispose]: running.stop };
    await using to = await startSmall(2);
    const from = { url: `http://127.0.0.1:${running.port}${running.prefix}` };
    // Some servers return all of these in one response, and some end responses within a message.
    const long = Array.from(
      { length: 5 },
      (_, n) => Array.from({ length: 900 }, (_, at) => ({ n, at, text: '"],€'.repeat(150) })),
    );
    const text = "€uro ".repeat(200_000);
    await must(from, "PUT", "long", JSON_TYPE);
    for (const some of long) await must(from, "POST", "long", JSON_TYPE, JSON.stringify(some));
    await must(
      from,
      "PUT",
      "spaced",
      { ...JSON_TYPE, "stream-ttl": "3600" },
      '[ { "a" : [ 1 ] } , [ 2 ] ]',
    );
    await must(from, "PUT", "text", TEXT);
    for (const _ of [1, 2, 3, 4]) await must(from, "POST", "text", TEXT, text);
    await must(from, "PUT", "closed", { ...JSON_TYPE, "stream-closed": "true" }, "1");
    for (const name of ["empty", "live"]) await must(from, "PUT", name, JSON_TYPE);
    const stdin = NAMES.join("\n");
    const all = async (name: string) => (await ask(to, "GET", `/moved/${name}?max_bytes=all`)).text;

    const unnamed = await ctl(["copy", from.url, `${to.url}/moved`]);
    assert.match(unnamed.stderr, /cannot list the streams .* --names FILE/, unnamed.stdout);

    // Each run gets one append through, and never learns that.
    await using relay = new Relay(to);
    let isCut = false;
    relay.intercept = async (request, pass) => {
      if (isCut) return new Response(null, { status: 502 });
      if (request.method !== "POST") return await pass();
      isCut = true;
      await pass();
      return new Response(null, { status: 502 });
    };
    const args = ["copy", from.url, `${relay.url}/moved`, "--names", "-", "--timeout", "0s"];
    let result, runs = 0;
    for (; (result = await ctl([...args, "--json"], { stdin })).code !== 0; isCut = false) {
      assert.match(result.stderr, /run this again to continue/, result.stdout);
      assert.ok(++runs < 40, result.stderr);
    }
    assert.ok(await all("long") === JSON.stringify(long.flat()));
    assert.ok(await all("text") === text.repeat(4));
    assert.deepEqual(await Promise.all(["spaced", "closed", "empty"].map(all)), [
      '[{"a":[1]},[2]]',
      "[1]",
      "[]",
    ]);
    assert.equal((await must(to, "HEAD", "/moved/closed")).headers.get("stream-closed"), "true");
    assert.equal((await must(to, "HEAD", "/moved/spaced")).headers.get("stream-ttl"), "3600");

    // It names exactly those streams whose last offset is not the end here.
    const changed = [];
    for (const name of NAMES.toSorted()) {
      const end = (await must(from, "HEAD", name)).headers.get("stream-next-offset");
      const own = (await must(to, "HEAD", `/moved/${name}`)).headers.get("stream-next-offset");
      if (Number(end?.replace("_", "")) !== Number(own)) changed.push(`/moved/${name}`);
    }
    assert.deepEqual(JSON.parse(result.stdout).offsets_changed, changed);

    // The official servers don't decode paths.
    const paths = ["chat:1", "kim@home", "a%3Ab", "c%20d"];
    for (const path of paths) await must(from, "PUT", path, JSON_TYPE, JSON.stringify(path));
    const odd = await ctl(["copy", from.url, `${to.url}/moved`, "--names", "-"], {
      stdin: paths.map(decodeURIComponent).join("\n"),
    });
    assert.equal(odd.code, 0, odd.stdout + odd.stderr);
    for (const path of paths) assert.equal(await all(path), JSON.stringify([path]));

    let interrupt = () => {};
    const following = ctl(["copy", from.url, `${to.url}/moved`, "--names", "-", "--follow"], {
      stdin: "live\nclosed",
      onStart: (it) => interrupt = it,
    });
    await must(from, "POST", "live", JSON_TYPE, "1");
    await eventually(async () => await all("live") === "[1]", "it follows");
    await must(from, "POST", "live", JSON_TYPE, "2");
    interrupt();
    assert.deepEqual([(await following).code, await all("live")], [0, "[1,2]"]);

    // Not all servers tell that a stream is another one, but the comparison does.
    await must(from, "DELETE", "live");
    await must(from, "PUT", "live", JSON_TYPE);
    for (const message of ["3", "4"]) await must(from, "POST", "live", JSON_TYPE, message);
    const one = ["copy", `${from.url}live`, `${to.url}/moved/live`];
    assert.match((await ctl(one)).stdout, /live: (its messages differ|the source has replaced)/);
    assert.deepEqual([(await ctl([...one, "--overwrite"])).code, await all("live")], [0, "[3,4]"]);
  });
}
