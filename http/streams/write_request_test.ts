import assert from "node:assert/strict";
import { givenPlane, SETTINGS } from "../../tests/fixtures/plane.ts";
import { isMediaType, NO_FIELDS, parseAppend, parseProducer } from "./write_request.ts";

Deno.test("a write with a precondition that it can't check is refused, and changes nothing", async () => {
  const { ask, close } = await givenPlane();
  const url = "/v1/stream/a";
  const text = { "content-type": "text/plain" };
  await ask("PUT", url, "before", text);
  const rows: [method: string, name: string][] = [
    ["POST", "If-None-Match"],
    ["POST", "If-Unmodified-Since"],
    ["POST", "Stream-Record-Match"],
    ["PUT", "If-Match"],
    ["PATCH", "If-Match"],
    ["DELETE", "If-Match"],
    ["DELETE", "If-None-Match"],
  ];
  for (const [method, name] of rows) {
    const body = method === "POST" || method === "PUT" ? "after" : undefined;
    const response = await ask(method, url, body, { ...text, [name]: "*" });
    assert.equal(response.status, 400, `${method} with ${name}`);
    assert.match(await response.text(), new RegExp(`${name} is not supported`));
  }
  assert.equal(await (await ask("GET", url)).text(), "before");
  await close();
});

Deno.test("parseProducer() needs all three headers, and accepts ids up to the limit", () => {
  const limits = { producerIdBytesMax: 4, streamSeqBytesMax: 4 };
  const parse = (producerId?: string, producerEpoch?: string, producerSeq?: string) =>
    parseProducer({ ...NO_FIELDS, producerId, producerEpoch, producerSeq }, limits);
  assert.equal(parse(), undefined);
  assert.deepEqual(parse("four", "0", "7"), { id: "four", epoch: 0, seq: 7 });
  assert.equal(parse("fives", "0", "7"), "header_too_long");
  for (
    const wrong of [["a"], ["a", "0"], ["a", undefined, "0"], ["", "0", "0"], ["a", "-1", "0"]]
  ) assert.equal(parse(...wrong), "invalid_producer", `${wrong}`);
  const seq = (streamSeq: string) => parseProducer({ ...NO_FIELDS, streamSeq }, limits);
  assert.deepEqual(
    [seq("four"), seq("fives"), seq("")],
    [undefined, "header_too_long", "invalid_stream_seq"],
  );
});

Deno.test("parseAppend() only ignores the type of a request that closes the stream", () => {
  const parse = (closed?: string) =>
    parseAppend({ ...NO_FIELDS, contentType: "no type", closed }, SETTINGS);
  for (const closed of [undefined, "false", "1", "yes"]) {
    assert.equal(parse(closed), "invalid_content_type", closed);
  }
  for (const closed of ["true", "TRUE"]) {
    const params = parse(closed);
    assert.equal(typeof params === "object" && params.closed, true, closed);
  }
});

Deno.test("isMediaType() accepts types with parameters, up to 512 characters", () => {
  const long = `text/plain; a=${"x".repeat(498)}`;
  for (const type of ["text/plain", "application/json; charset=utf-8", "a/b ;c", long]) {
    assert.equal(isMediaType(type), true, type);
  }
  for (const type of ["", "text", "/plain", "text/", "text/; a=b", "te xt/plain", `${long}x`]) {
    assert.equal(isMediaType(type), false, type);
  }
});
