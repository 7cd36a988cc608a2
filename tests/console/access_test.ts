/** Accessibility of the console: keyboard, phones, dark mode, tokens and TLS. */

import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { certify, makeAuthority, writeCertified } from "../fixtures/certificates.ts";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { browserTest } from "./browser.ts";
import { consoleTest, createStream, enterToken, openConsole, PHONE, send } from "./console.ts";

/** Presses keys one after another. */
async function type(page: Page, ...keys: string[]): Promise<void> {
  for (const key of keys) await page.keyboard.press(key);
}

/** Moves to an element with the tab key, and checks that the focus is visible. */
async function tabTo(page: Page, name: string): Promise<void> {
  for (let steps = 0; steps < 40; steps++) {
    await page.keyboard.press("Tab");
    const [label, outline] = await page.evaluate(() => {
      const element = document.activeElement as HTMLElement;
      // After the last element, the browser's own window gets the focus.
      if (element === document.body) return ["", true] as const;
      const around = element.closest(".composer") ?? element;
      const { outlineStyle, boxShadow } = getComputedStyle(around);
      const label = element.ariaLabel ?? element.innerText.trim();
      return [label, outlineStyle !== "none" || boxShadow !== "none"] as const;
    });
    assert.ok(outline, `${label} has a visible focus`);
    if (label === name) return;
  }
  assert.fail(`the tab key doesn't reach ${name}`);
}

consoleTest("the console can be used with the keyboard", async ({ url }) => {
  for (const name of ["a", "b", "c"]) {
    await createStream(url, `keys/${name}`, "application/json", `["${name}1","${name}2"]`);
  }
  await using opened = await openConsole(url);
  const { page, see } = opened;
  await see("keys");
  await tabTo(page, "Buckets");
  await type(page, "ArrowDown", "Enter");
  await see("application/json");
  await tabTo(page, "Streams");
  await type(page, "ArrowDown", "ArrowDown", "Enter");
  await see('"b2"');
  await tabTo(page, "Messages");
  await type(page, "End", "Enter");
  await see("Message at 0");
  await type(page, "ArrowUp");
  await see("Message at 5");
  await type(page, "Escape");
  await see("Incarnation");

  await page.reload();
  await see('"b2"');
  await tabTo(page, "Append");
  await type(page, "Enter");
  await page.keyboard.type('"b3"');
  await type(page, "Control+Enter");
  // The command for a terminal has this text, too.
  await page.getByRole("row", { name: '"b3"' }).waitFor();
  await type(page, "Escape");
  await tabTo(page, "More actions");
  await type(page, "Enter", "ArrowDown", "ArrowDown", "Enter");
  await see("Delete b?");
  await type(page, "Escape");
  assert.equal(await page.getByRole("dialog").count(), 0);
  assert.equal(await send(`${url}/keys/b`), '["b1","b2","b3"]');
});

consoleTest("a phone shows everything without scrolling sideways", async ({ url }) => {
  const long = "a-stream-with-a-name-that-is-longer-than-the-screen-of-a-phone".repeat(2);
  await createStream(url, `phone/${long}`, "application/json", `[{"text":"${"x".repeat(500)}"}]`);
  await using opened = await openConsole(url, "", PHONE);
  const { page, press, see } = opened;
  const fits = async () => {
    const [page_, screen] = await page.evaluate(() => {
      return [document.documentElement.scrollWidth, innerWidth] as const;
    });
    assert.ok(page_ <= screen, `${page_} pixels on a screen of ${screen}`);
  };
  await see("phone");
  await fits();
  await page.getByText("phone").tap();
  await page.getByText("a-stream-with").tap();
  await see("{text:");
  await fits();
  await page.getByRole("row").nth(1).tap();
  await see("Message at 0");
  await fits();
  await press("Back to the messages");
  await press("Append");
  await fits();
  await press("More actions");
  await fits();
  await page.getByRole("menuitem", { name: "Delete stream…" }).tap();
  await see("If it has forks, they keep its data");
  await fits();
});

consoleTest("the page uses the system's dark mode", async ({ url }) => {
  const lightness: number[] = [];
  for (const colorScheme of ["light", "dark"] as const) {
    await using opened = await openConsole(url, "", { colorScheme });
    const color = await opened.page.evaluate(() => getComputedStyle(document.body).backgroundColor);
    lightness.push(Number(/\d+/.exec(color)?.[0]));
  }
  assert.ok(lightness[0] === 255 && (lightness[1] ?? 255) < 40, String(lightness));
});

browserTest("the page asks for a token, also with TLS, and doesn't store it", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-console-" });
  try {
    const files = await writeCertified(`${folder}/node`, await certify(await makeAuthority()));
    const auth = `${folder}/auth.json`;
    await Deno.writeTextFile(
      auth,
      authFileOf({
        all: { scopes: ["read", "write"], buckets: ["*"] },
        operator: { scopes: ["admin"], buckets: ["*"] },
      }),
    );
    await using secured = await start({
      memory: true,
      args: [
        ...["--core-count", "1", "--auth-file", auth],
        ...["--tls-cert", files.certificate, "--tls-key", files.key],
      ],
    });
    assert.match(secured.url, /^https:/);
    await using opened = await openConsole(secured.url, "", { ignoreHTTPSErrors: true });
    const { page, press, see } = opened;
    await enterToken(opened, "wrong");
    await enterToken(opened, tokenOf("all"));
    await see("Your token covers none");
    await press("New bucket");
    await page.getByLabel("Name", { exact: true }).fill("secured");
    await see('-H "Authorization: Bearer $TOKEN"');
    await press("Create bucket");
    await see("This bucket has no streams yet.");
    const kept = () =>
      JSON.stringify([{ ...localStorage }, { ...sessionStorage }, document.cookie]);
    assert.equal(await page.evaluate(kept), '[{},{},""]');
    await page.reload();
    await press("Enter a token");

    const options = { ignoreHTTPSErrors: true };
    await using operator = await openConsole(secured.adminUrl, "#/cluster", options);
    await enterToken(operator, tokenOf("operator"));
    await operator.see("Ready");
    await operator.page.getByRole("link", { name: "Streams" }).click();
    await operator.see("Your access token doesn't allow this.");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
