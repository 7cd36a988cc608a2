import assert from "node:assert/strict";
import { routeOf } from "../../http/routes.ts";
import { streamKeyOf } from "../../protocol/path.ts";
import { ROUTE_WORDS } from "../../tests/contract/route_words.ts";
import { batchPath, documentPath, findPathBelow, isStreamName, pathsOf } from "./path.ts";

Deno.test("pathsOf() refuses half a character, as at the end of a text that was cut", () => {
  assert.throws(() => pathsOf(`chats/${"Hi 👍".slice(0, 4)}`), /not the name of a stream/);
  assert.equal(pathsOf("chats/👍").flat, "/v1/stream/chats/%F0%9F%91%8D");
});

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
