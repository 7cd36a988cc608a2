/** Checks what the guides' apps need after their first day. */

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { runInNewContext } from "node:vm";
import { readProjectFile } from "../conventions/source.ts";

const SETUP = /tokens new|openssl rand|urandom|node keys\.ts|go mod init|-m venv|(npm|pip) install/;
const START = /^(\$ )?(\w+=\S+ )*(ursula (--|&)|uvicorn )|[^&]&$/m;

/** The code blocks of the guides and recipes. */
const blocks: { page: string; language: string; code: string }[] = [];
for (const folder of ["docs", "docs/recipes", "docs/examples"]) {
  for (const name of readdirSync(new URL(`../../${folder}`, import.meta.url))) {
    if (!name.endsWith(".md")) continue;
    const page = `${folder}/${name}`;
    const fences = (await readProjectFile(page)).matchAll(/^```(\w+).*\n([^]*?)^```$/gm);
    for (const [, language = "", code = ""] of fences) blocks.push({ page, language, code });
  }
}

Deno.test("no block of a guide mixes one-time setup with the start of a server", () => {
  const mixed = blocks.filter(({ language, code }) =>
    ["sh", "console"].includes(language) && SETUP.test(code) && START.test(code)
  );
  assert.deepEqual(mixed.map(({ page }) => page), []);
});

Deno.test("every chat page of a guide shows its error, and can retry", () => {
  const chats = blocks.filter(({ code }) => code.includes("= useDurableChat("));
  assert.ok(chats.length >= 3);
  for (const { page, code } of chats) {
    assert.match(code, /chat\.error\??\.message/, page);
    assert.match(code, /chat\.retry\(\)/, page);
  }
});

Deno.test("the page of the FastAPI recipe can retry a refused question", async () => {
  const { code } =
    blocks.find(({ page, language }) => page.endsWith("/fastapi.md") && language === "js") ??
      assert.fail("the recipe has a page");
  const responses = [new Response("No", { status: 429 }), Response.json("/answers/1")];
  const location = { hash: "" }, retry = { hidden: true, onclick: async () => {} };
  const fetch = () => Promise.resolve(responses.shift());
  const globals = { location, retry, fetch, output: { style: {} }, addEventListener() {} };
  await runInNewContext(`${code}ask("Why?")`, globals);
  assert.deepEqual([location.hash, retry.hidden], ["", false]);
  await retry.onclick();
  assert.deepEqual([location.hash, retry.hidden], ["/answers/1", true]);
});
