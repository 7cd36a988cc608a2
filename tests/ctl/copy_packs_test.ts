/** `ursulactl copy` from a server whose snapshot is only an index of packs, as in Ursula in Rust. */

import assert from "node:assert/strict";
import { formatOffset } from "../../protocol/mod.ts";
import { ask, must, Relay, startSmall } from "./copies.ts";
import { ctl } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const MESSAGES = "abcdef";
const SNAPSHOT = 4;
/** What the source's streams retain, and the methods for which their snapshots say they're packed. */
const STREAMS: Readonly<Record<string, { retained: number; packed: readonly string[] }>> = {
  trimmed: { retained: 2, packed: ["HEAD", "GET"] },
  replaced: { retained: 2, packed: ["GET"] },
  whole: { retained: 0, packed: ["HEAD", "GET"] },
  plain: { retained: 2, packed: [] },
};

function respond({ method, url }: Request): Response {
  const { pathname, searchParams } = new URL(url);
  const [, name = "", snapshot] = /^\/old\/(\w+)(\/snapshot\/\d+)?$/.exec(pathname) ?? [];
  const stream = STREAMS[name];
  if (stream === undefined) return new Response(null, { status: 404 });
  const headers = new Headers({ "content-type": "text/plain" });
  if (snapshot !== undefined) {
    if (stream.packed.includes(method)) headers.set("stream-snapshot-packs", "2");
    return new Response("state", { headers });
  }
  headers.set("stream-next-offset", formatOffset(MESSAGES.length));
  headers.set("stream-retained-offset", formatOffset(stream.retained));
  headers.set("stream-snapshot-offset", formatOffset(SNAPSHOT));
  headers.set("stream-up-to-date", "true");
  return new Response(MESSAGES.slice(Math.max(0, Number(searchParams.get("offset")))), { headers });
}

Deno.test("copy refuses a packed snapshot if it needs it, and copies the other streams", async () => {
  await using to = await startSmall(2);
  await using from = new Relay(to);
  from.intercept = (request) => Promise.resolve(respond(request));
  const args = ["copy", `${from.url}/old/`, `${to.url}/moved`, "--names", "-"];
  const { code, stdout, stderr } = await ctl(args, { stdin: Object.keys(STREAMS).join("\n") });
  assert.notEqual(code, 0);
  for (const name of ["trimmed", "replaced"]) {
    assert.match(stdout + stderr, new RegExp(`${name}.*snapshot is stored in packs`));
    assert.equal((await ask(to, "HEAD", `/moved/${name}`)).status, 404);
  }
  assert.equal((await must(to, "GET", "/moved/whole")).text, MESSAGES);
  assert.equal((await must(to, "GET", "/moved/plain/snapshot")).text, "state");
});
