import assert from "node:assert/strict";
import { baseUrls } from "./address.ts";

Deno.test("baseUrls() also accepts the URL in the examples for curl", () => {
  for (
    const [address, url] of [
      ["http://host:1", "http://host:1"],
      ["http://host/v1/stream", "http://host"],
      ["https://host/prefix/v1/stream//", "https://host/prefix"],
      [new URL("http://host/prefix/"), "http://host/prefix"],
    ] as const
  ) {
    assert.deepEqual(baseUrls(address), [url]);
  }
});

Deno.test("baseUrls() rejects invalid addresses without showing their secrets", () => {
  for (
    const [address, why] of [
      ["localhost:4437", /begin with http/],
      ["127.0.0.1:4437", /begin with http/],
      ["host", /begin with http/],
      ["ws://host", /begins with ws:/],
      ["http://user:secret@host", /use http:\/\/host\/, and the option token/],
      ["http://host/?token=secret", /use http:\/\/host\/, and/],
      ["http://host/#there", /use http:\/\/host\/, and/],
      ["http://host/v1/stream/shop/orders", /is a stream/],
      [[], /needs the URL/],
    ] as const
  ) {
    assert.throws(() => baseUrls(address), (error: Error) => {
      assert.match(error.message, why);
      assert.doesNotMatch(error.message, /secret/);
      return error instanceof TypeError;
    });
  }
});
