/** Names that look like routes, in the calls that the contract doesn't have. */

import assert from "node:assert/strict";
import {
  batchPath,
  documentPath,
  findPathBelow,
  isStreamName,
  pathsOf,
} from "../../client/encoding/path.ts";
import { Ursula } from "../../client/mod.ts";
import { routeOf } from "../../http/routes.ts";
import { streamKeyOf } from "../../protocol/path.ts";
import { WAIT_MS_MAX } from "../contract/call.ts";
import { ROUTE_WORDS } from "../contract/route_words.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const ursula = new Ursula((await sharedServer()).url);
const STREAM = "/{bucket}/{stream}";
const RESOURCES = ["", "bootstrap", "copy", "copy-draft", "copy-state", "fold", "later", "state"];
const WITH_ARGUMENT = ["copy", "copy-base", "signals", "snapshot"];

Deno.test("each path of a name with one or two route words leads to that stream", () => {
  const pairs = ROUTE_WORDS.flatMap((first) => ROUTE_WORDS.map((second) => `${first}/${second}`));
  for (const name of [...ROUTE_WORDS, ...pairs].filter(isStreamName)) {
    const paths = pathsOf(name), key = streamKeyOf("", name);
    const expected = [
      [paths.flat, STREAM],
      [batchPath(paths), `${STREAM}/append-batch`],
      [documentPath(paths), "/v1/yjs/{bucket}/docs/{stream}"],
      ...RESOURCES.map((one) => [findPathBelow(paths, one), one ? `${STREAM}/${one}` : STREAM]),
      ...WITH_ARGUMENT.map((one) => [findPathBelow(paths, one, "docs"), `${STREAM}/${one}`]),
    ];
    for (const [path, pattern] of expected) {
      if (path === undefined) continue;
      const route = routeOf(path, true);
      const found = typeof route === "string"
        ? undefined
        : [route.key, route.pattern.replace(/\/\{(offset|channel)\}$/, "")];
      assert.deepEqual(found, key && [key, pattern], path);
    }
  }
});

Deno.test("create() makes a Yjs document in the default bucket", async () => {
  const stream = ursula.stream("names-document");
  assert.equal(await stream.create({ yjs: true }), true);
  assert.equal((await stream.fold.info())?.fold, "yjs");
});

Deno.test("a reader reports a gap in a stream that has no route for bootstraps", async () => {
  const stream = ursula.stream("v1/stream");
  await stream.create({ maxAgeSeconds: 1 });
  const { offset: from } = await stream.append(1);
  await stream.append(2);
  await eventually(
    async () => (await stream.last(1)).messages.length === 0,
    "retention has run",
    WAIT_MS_MAX,
  );
  await stream.retain({ maxAgeSeconds: 0 });
  await stream.append(3);
  const batches = await Array.fromAsync(stream.open({ from, live: false }).batches());
  assert.deepEqual(batches.map(({ messages, skipped }) => [messages, skipped]), [[[3], true]]);
});

Deno.test("a call without a route rejects, and doesn't throw", async () => {
  const stream = ursula.stream("v1/append-batch"), bucket = ursula.bucket("..");
  const calls = [
    stream.state(),
    stream.fold.info(),
    stream.fold.delete(),
    stream.cancel("key"),
    bucket.delete(),
    bucket.fold.delete(),
    bucket.deleteStreams({ prefix: "" }),
  ];
  await Promise.all(calls.map((call) => assert.rejects(call, TypeError)));
});
