import assert from "node:assert/strict";
import * as fc from "fast-check";
import { editDistance, nearest } from "./unknown_names.ts";

Deno.test("editDistance() counts insertions, deletions, replacements and swaps", () => {
  assert.equal(editDistance("listen", "listen"), 0);
  assert.equal(editDistance("lisen", "listen"), 1);
  assert.equal(editDistance("listten", "listen"), 1);
  assert.equal(editDistance("lister", "listen"), 1);
  assert.equal(editDistance("litsen", "listen"), 1);
  assert.equal(editDistance("", "abc"), 3);
});

Deno.test("editDistance() is the same both ways", async () => {
  const word = fc.string({ unit: fc.constantFrom("a", "b", "c"), maxLength: 6 });
  await fc.assert(fc.property(word, word, (a, b) => {
    assert.equal(editDistance(a, b), editDistance(b, a));
  }));
});

Deno.test("nearest() names nobody when all are far", () => {
  assert.equal(nearest("fsink", ["listen", "fsync"]), "fsync");
  assert.equal(nearest("zzzzzz", ["listen", "fsync"]), undefined);
});

Deno.test("nearest() takes no long name for another that shares many letters with it", () => {
  const known = [
    "cold-max-hot-bytes-per-group",
    "raft-group-count",
    "max-batch-bytes",
    "max-batch-items",
  ];
  assert.equal(nearest("raft-max-uncommitted-bytes-per-group", known), undefined);
  assert.equal(nearest("raft-grup-conut", known), "raft-group-count");
  assert.equal(nearest("raft-group", known), "raft-group-count");
  assert.equal(nearest("max-batch", known), undefined, "it could be either");
});
