/** Messages of the console if something doesn't work. */

import assert from "node:assert/strict";
import { authFileOf, tokenOf } from "../fixtures/tokens.ts";
import { start } from "../http/client.ts";
import { eventually } from "../http/expect.ts";
import { longBrowserTest } from "./browser.ts";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";

const JSON_TYPE = { "content-type": "application/json" };

longBrowserTest("a stream's page explains why it is empty, and what to do", async () => {
  const folder = await Deno.makeTempDir({ prefix: "ursula-console-" });
  try {
    const auth = `${folder}/auth.json`;
    const buckets = ["*"];
    await Deno.writeTextFile(
      auth,
      authFileOf({
        all: { scopes: ["read", "write"], buckets },
        writer: { scopes: ["write"], buckets },
      }),
    );
    const args = ["--core-count", "1", "--auth-file", auth];
    await using secured = await start({ memory: true, args });
    const authorization = `Bearer ${tokenOf("all")}`;
    const headers = { ...JSON_TYPE, authorization };
    await send(`${secured.url}/v1/stream/secret/a`, { method: "PUT", headers, body: "[1]" });

    await using opened = await openConsole(secured.url, "#/buckets/secret/a");
    const { page, press, see } = opened;
    await see("Enter an access token to see this.");
    await press("Enter a token");
    const field = page.getByLabel("Token", { exact: true });
    assert.equal(await field.getAttribute("autocomplete"), "current-password");
    await page.keyboard.type(tokenOf("writer"));
    await page.keyboard.press("Enter");
    await see("Your access token doesn't allow this.");
    await press("Append");
    await page.getByLabel("Message", { exact: true }).fill("[2]");
    await page.keyboard.press("Control+Enter");
    const read = () => send(`${secured.url}/secret/a`, { headers: { authorization } });
    await eventually(async () => await read() === "[1,2]", "the message is appended");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

consoleTest(
  "a page shows that it can't be loaded at the moment, and loads later",
  async ({ url }) => {
    await createStream(url, "later/a", "application/json", '["here"]');
    await using opened = await openConsole(url);
    const { page, see } = opened;
    const error = { code: "no_leader", message: "the Raft group has no leader" };
    const isOfBucket = (asked: URL) => asked.pathname.startsWith("/later");
    await page.route(isOfBucket, (route) => route.fulfill({ status: 503, json: { error } }));
    for (const place of ["later", "later/a"]) {
      await page.goto(`${url}/#/buckets/${place}`);
      await see("too few nodes are up");
      await see("The console retries automatically.");
    }
    await page.unroute(isOfBucket);
    await see('"here"');
  },
);

longConsoleTest(
  "a page shows that it is loading, and that a stream doesn't exist",
  async ({ url }) => {
    await using opened = await openConsole(url);
    const { page, see } = opened;
    const { promise: answered, resolve: answer } = Promise.withResolvers<void>();
    await page.route(/missing/, (route) => answered.then(() => route.continue()));
    await page.goto(`${url}/#/buckets/missing/a`);
    await see("Loading…");
    answer();
    await see("There is no");
  },
);

longConsoleTest("each dialog starts in its first field, and Enter finishes it", async ({ url }) => {
  await using opened = await openConsole(url);
  const { page, press, see } = opened;
  await press("New bucket");
  await page.keyboard.type("typed");
  await page.keyboard.press("Enter");
  await see("This bucket has no streams yet.");
  await press("New stream");
  await page.keyboard.type("first");
  await page.keyboard.press("Enter");
  await see("No messages yet.");
  // A key that is pressed too long must not start an action that can't be undone.
  await press("More actions");
  await page.getByRole("menuitem", { name: "Delete stream…" }).click();
  await page.keyboard.press("Enter");
  assert.equal(await page.getByRole("dialog").count(), 0);
  assert.equal(await send(`${url}/typed/first`), "[]");
});

longConsoleTest(
  "the back button closes a message, and returns to the same row",
  async ({ url }) => {
    for (let n = 100; n < 200; n++) {
      await createStream(url, `back/${n}`, "application/json", `["${n}a","${n}b"]`);
    }
    await using opened = await openConsole(url, "#/buckets/back");
    const { page, see } = opened;
    await page.getByRole("link", { name: "100", exact: true }).waitFor();
    const list = page.getByRole("grid");
    await list.focus();
    const focused = (name: string) =>
      page.getByRole("grid", { name }).and(page.locator(":focus")).waitFor();
    await page.keyboard.press("End");
    await page.keyboard.press("Enter");
    await see('"199b"');
    await focused("Messages");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await see("Message at 7");
    await page.keyboard.press("ArrowDown");
    await see("Message at 0");
    await page.goBack();
    await see("Incarnation");
    await page.goBack();
    await see("199");
    // The list has the focus, with its last row at the same position.
    await focused("Streams");
    await page.keyboard.press("ArrowUp");
    await page.keyboard.press("Enter");
    await see('"198b"');
    await focused("Messages");
    await page.keyboard.press("ArrowDown");
    await page.keyboard.press("Enter");
    await see("Message at 7");
    await page.reload();
    await see("Message at 7");
  },
);

longConsoleTest("any offset leads to a message", async ({ url }) => {
  const messages = Array.from({ length: 900 }, (_, n) => 100 + n);
  await createStream(url, "offsets/a", "application/json", JSON.stringify(messages));
  await using opened = await openConsole(url, "#/buckets/offsets/a");
  const { page, see } = opened;
  const field = page.getByLabel("Read from an offset");
  const top = () =>
    page.evaluate(() => {
      const { left, top } = document.querySelector<HTMLElement>(".rows")?.offsetParent
        ?.getBoundingClientRect() ?? { left: 0, top: 0 };
      const [row] = document.elementsFromPoint(left + 30, top + 45)
        .filter((element) => element.matches(".row:not(.columns)"));
      return row?.querySelector(".preview")?.textContent;
    });
  for (
    const [offset, note, message] of [
      ["1201", "1201 is in the middle of the message at 1200.", "400"],
      ["9999", "The stream ends at 3600. These are its newest messages.", "999"],
    ] as const
  ) {
    await field.fill(offset);
    await field.press("Enter");
    await see(note);
    await eventually(async () => await top() === message, `${message} is the first one in sight`);
  }
});

consoleTest("a healthy stream causes no errors in the browser", async ({ url, adminUrl }) => {
  await createStream(url, "calm/a", "application/json", "[1]");
  for (const address of [url, adminUrl]) {
    await using opened = await openConsole(address, "#/buckets/calm/a");
    await opened.see("Live");
    await opened.page.getByText("Loading…").waitFor({ state: "detached" });
    await opened.page.waitForLoadState("load");
    await opened.page.waitForTimeout(500);
    assert.deepEqual(opened.refused, []);
  }
});

longConsoleTest(
  "with large text, the messages are still visible while you append",
  async ({ url }) => {
    await createStream(url, "large/text", "application/json", "[1,2,3]");
    // 1280 x 800 pixels at 200 %.
    const viewport = { width: 640, height: 400 };
    await using opened = await openConsole(url, "#/buckets/large/text", { viewport });
    await opened.press("Append");
    const row = opened.page.getByRole("row").nth(3);
    await row.scrollIntoViewIfNeeded();
    await row.click();
    await opened.see("Message at 0");
  },
);

longConsoleTest("an empty server shows what streams do, with an example", async (empty) => {
  await using opened = await openConsole(empty.url);
  const { page, press, see } = opened;
  await press("Create an example stream");
  await see("{tick: 2");
  await press("Python");
  await see("urlopen");
  await page.goBack();
  await see("examples");
});

longConsoleTest(
  "programs in the console for operators have the address for clients",
  async ({ url, adminUrl }) => {
    await createStream(url, "address/a", "application/json", "[1]");
    await using opened = await openConsole(adminUrl, "#/buckets/address/a");
    await opened.see(`${url}/address/a?last=10`);
    await opened.page.getByRole("link", { name: "Cluster" }).click();
    await opened.see(`${adminUrl}/__ursula/nodes`);
  },
);
