/** `ursulactl restore` into a bucket with a maximum size. */

import assert from "node:assert/strict";
import { NodeWithin } from "../http/node.ts";
import { BYTES, must, operating, textAt } from "./copies.ts";

Deno.test.sanitizer({ ops: false, resources: false });

Deno.test("restore accepts one message above the maximum size, but not two", async () => {
  await using node = await NodeWithin.start({ args: ["--raft-group-count", "1"] });
  const { run, json } = operating(node), large = "x".repeat(300);
  for (const id of ["one", "two"]) await must(node, "PUT", `/v1/stream/sized/${id}`, BYTES, large);
  await must(node, "POST", "/sized/two", BYTES, "y");
  const folder = await Deno.makeTempDir();
  await using _removing = { [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }) };
  await json("backup", "--to", folder);
  for (const id of ["one", "two"]) await must(node, "DELETE", `/sized/${id}`);
  await must(node, "PUT", "/sized", { "stream-max-bytes": "100" });
  await json("restore", "/sized/one", "--from", folder, "--yes");
  assert.equal(await textAt(node, "/sized/one"), large);
  assert.match(
    (await run("restore", "/sized/two", "--from", folder, "--yes")).stderr,
    /retention would at once delete/,
  );
});
