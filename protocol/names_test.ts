import assert from "node:assert/strict";
import { S3_URL } from "./names.ts";

Deno.test("S3_URL finds the bucket and the root, with or without a slash at the end", () => {
  const partsOf = (url: string) => S3_URL.exec(url)?.slice(1);
  for (const end of ["", "/"]) {
    assert.deepEqual(partsOf(`s3://ursula${end}`), ["ursula", undefined]);
    assert.deepEqual(partsOf(`s3://ursula/prod/eu${end}`), ["ursula", "prod/eu"]);
  }
  for (const url of ["s3://", "s3:///prod", "s3://a b/prod", "s3:/ursula", "ursula"]) {
    assert.equal(partsOf(url), undefined, url);
  }
});
