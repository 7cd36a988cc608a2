/** What the console does with wrong, weak and changing access tokens. */

import assert from "node:assert/strict";
import { authFileOf, bearer, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { browserTest } from "./browser.ts";
import { enterToken, openConsole, send } from "./console.ts";

browserTest("a token is checked, shows only its own data, and says what it lacks", async () => {
  await using after = new AsyncDisposableStack();
  const auth = await Deno.makeTempFile({ prefix: "ursula-console-" });
  after.defer(() => Deno.remove(auth));
  await Deno.writeTextFile(
    auth,
    authFileOf({
      reader: { scopes: ["read"], buckets: ["*"] },
      writer: { scopes: ["write"], buckets: ["*"] },
      other: { scopes: ["read"], buckets: ["other"] },
    }),
  );
  await using server = await start({
    memory: true,
    args: ["--core-count", "1", "--auth-file", auth],
  });
  const headers = { "content-type": "application/json", ...bearer("writer") };
  const body = '["classified"]';
  await send(`${server.url}/v1/stream/vault/plans`, { method: "PUT", headers, body });
  await using opened = await openConsole(server.url, "#/buckets/vault/plans?message=0");
  const { page, press, see } = opened;
  const main = page.getByRole("main");

  for (const wrong of ["“", "ж"]) {
    await enterToken(opened, wrong + tokenOf("reader"));
    await see(`A token can't contain the character ${wrong}`);
    await press("Cancel");
  }
  await enterToken(opened, ` Bearer ${tokenOf("reader")}\u200b `);
  await page.getByRole("complementary").getByText("classified").waitFor();
  await press("Append");
  const draft = page.getByLabel("Message", { exact: true });
  await draft.fill('"draft"');
  await draft.press("Control+Enter");
  await see("It lacks the scope write.");

  await enterToken(opened, tokenOf("writer"), "Token");
  await see("It lacks the scope read.");
  assert.doesNotMatch(await main.innerText(), /classified|Message at/);
  assert.equal(await draft.inputValue(), '"draft"');

  await page.goto(`${server.url}/#/buckets/vault`);
  await enterToken(opened, tokenOf("reader"), "Token");
  await page.getByRole("link", { name: "plans" }).waitFor();
  await enterToken(opened, tokenOf("other"), "Token");
  await see("It does not cover the bucket vault.");
  assert.doesNotMatch(await main.innerText(), /plans/);

  await page.goto(`${server.adminUrl}/#/cluster`);
  await enterToken(opened, tokenOf("reader"));
  await see("It lacks the scope admin.");
});
