import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { parseAuthFile } from "./auth_file.ts";
import { withoutRemovedTokens } from "./removed_tokens.ts";

const entryOf = (name: string) =>
  JSON.stringify({
    name,
    upstreams: ["https://model.example/*"],
    streams: { "users/*/**": ["read"] },
    sha256: name.repeat(64),
  });
const [A = "", B = "", C = ""] = ["a", "B", "c"].map(entryOf);
const ISSUER = { name: "i", issuer: "i", audience: "u", jwks_file: "keys.json", streams: {} };
const IN_USE = {
  text: `{ "tokens": [${A}, ${B}, ${C}], // mine\n "issuers": [${JSON.stringify(ISSUER)}] }`,
  keyFiles: new Map([["keys.json", "{}"]]),
};

function removedIn(text: string, encoding: BufferEncoding = "utf8") {
  return withoutRemovedTokens(IN_USE, Buffer.from(text, encoding))?.names;
}

Deno.test("withoutRemovedTokens() drops the tokens that are deleted or commented out", () => {
  const texts = [
    `{ "tokens": [${A}, ${C} }`,
    `// tokens\n{ "tokens": [${A} ${C}] /* end */\n`,
    `{ "tokens": [\n${A}\n// ${B},\n${C}] }`,
    `{ "tokens": [\r\n${A}\r\n  # ${B},\r\n${C}] }\r\n`,
    `{ "tokens": [${A}, /*\n${B},\n*/ ${C} }`,
    `{ "tokens": [${A},/*${B},*/${C} }`,
    `{ "tokens": [${A}/*,${B}*/,${C} }`,
    `{ "tokens": [\n${A.replace('"a"', '"a')},\n// ${B},\n${C}] }`,
  ];
  for (const text of texts) assert.deepEqual(removedIn(text), ["B"], text);
  assert.deepEqual(removedIn(`\ufeff${texts[0]}`, "utf16le"), ["B"]);
  assert.deepEqual(removedIn(`${texts[0]} // Zoë`, "latin1"), ["B"]);
});

Deno.test("withoutRemovedTokens() keeps all tokens if one character is missing", () => {
  for (const space of [" ", "\n"]) {
    const text = `{ "tokens": [${[A, B.toLowerCase(), C].join(`,${space}`)}] }`;
    for (const { index } of text.matchAll(/[^abc]/g)) {
      const broken = text.slice(0, index) + text.slice(index + 1);
      assert.equal(removedIn(broken), undefined, broken);
    }
  }
});

Deno.test("withoutRemovedTokens() ignores a file that is empty, cut off or something else", () => {
  for (const text of ["", "// {}", `{ "tokens": [${A}, {"na`, `${A.slice(1)}]}`, "[]", "<html>"]) {
    assert.equal(removedIn(text), undefined, text);
  }
});

Deno.test("withoutRemovedTokens() leaves the other entries as they are in use", () => {
  const changed = C.replace('"read"', '"delete"');
  const rest = withoutRemovedTokens(IN_USE, Buffer.from(`{ "tokens": [${changed} }`));
  assert.deepEqual(rest?.names, ["a", "B"]);
  const before = parseAuthFile(IN_USE.text);
  assert.deepEqual(parseAuthFile(rest.texts.text), { ...before, tokens: before.tokens.slice(2) });
  assert.equal(rest.texts.keyFiles, IN_USE.keyFiles);
});
