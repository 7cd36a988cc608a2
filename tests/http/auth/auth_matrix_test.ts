import assert from "node:assert/strict";
import { readProjectFile } from "../../conventions/source.ts";
import { authMatrix } from "../auth_matrix.ts";

Deno.test("each kind of token has exactly the permissions in auth_matrix.txt", async () => {
  assert.equal(await authMatrix(), await readProjectFile("tests/http/auth_matrix.txt"));
});
