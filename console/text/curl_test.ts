import assert from "node:assert/strict";
import { needing } from "../../tests/platform.ts";
import { curlCommand } from "./curl.ts";

const url = "http://127.0.0.1:4437/demo/hello";

Deno.test("curlCommand() leaves out the defaults of curl", () => {
  assert.equal(curlCommand({ url }), `curl ${url}`);
  assert.equal(curlCommand({ url, method: "POST", data: "a" }), `curl ${url} --data-raw a`);
  assert.equal(curlCommand({ url, method: "HEAD" }), `curl -I ${url}`);
  assert.equal(curlCommand({ url, method: "PUT" }), `curl -X PUT ${url}`);
  assert.equal(curlCommand({ url, method: "POST" }), `curl -X POST ${url}`);
  assert.equal(curlCommand({ url: `${url}?a=1&b=2`, live: true }), `curl -N '${url}?a=1&b=2'`);
});

Deno.test("curlCommand() reads the token from a variable", () => {
  assert.equal(
    curlCommand({ url, token: true }),
    `curl ${url} -H "Authorization: Bearer $TOKEN"`,
  );
});

Deno.test(needing("a POSIX shell", "curlCommand() quotes words for a shell"), async () => {
  const data = `it's "$HOME" \`id\` $(id) \\ @file\n;&|<>*?!`;
  for (const inLines of [false, true]) {
    const command = curlCommand({ url, headers: { "Content-Type": "a'b" }, data, inLines });
    const { stdout } = await new Deno.Command("sh", {
      args: ["-c", `curl() { printf '%s\\0' "$@"; }; ${command}`],
    }).output();
    const words = new TextDecoder().decode(stdout).split("\0");
    assert.deepEqual(words, [url, "-H", "Content-Type: a'b", "--data-raw", data, ""]);
  }
});
