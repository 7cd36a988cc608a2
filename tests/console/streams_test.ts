/** Working with streams in the console. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { consoleTest, createStream, longConsoleTest, openConsole, send } from "./console.ts";

/** CPU time of the page, since other tests keep the machine busy. */
const OPENING_MS_MAX = 5000;

consoleTest("two pages see each other's messages", async ({ url }) => {
  await using first = await openConsole(url);
  await first.press("New bucket");
  await first.page.getByLabel("Name", { exact: true }).fill("chat");
  await first.press("Create bucket");
  await first.press("New stream");
  await first.page.getByLabel("Name", { exact: true }).fill("room/1");
  await first.press("Create stream");
  await first.see("No messages yet.");

  await using second = await openConsole(url, "#/buckets/chat");
  await second.page.getByText("room/1").click();
  for (const [from, to, text] of [[first, second, "Hello"], [second, first, "Hi there"]] as const) {
    const message = from.page.getByLabel("Message", { exact: true });
    await from.press("Append");
    await message.fill(JSON.stringify({ text }));
    await message.press("Control+Enter");
    await to.see(`{text: "${text}"}`);
    await from.see(`{text: "${text}"}`);
    await from.press("Close the form");
  }
  assert.equal(await send(`${url}/chat/room%2F1`), '[{"text":"Hello"},{"text":"Hi there"}]');

  const choose = async (action: string) => {
    await first.press("More actions");
    await first.page.getByRole("menuitem", { name: action }).click();
  };
  await choose("Close stream…");
  await first.press("Close stream");
  await second.see("End of the stream");
  await choose("Delete stream…");
  await first.press("Delete stream");
  await first.see("This bucket has no streams yet.");
  await second.see("The stream was deleted");
});

longConsoleTest("a paused page leaves out new messages until you resume", async ({ url }) => {
  await createStream(url, "paused/a", "application/json", "[1]");
  await using opened = await openConsole(url, "#/buckets/paused/a");
  const { page, press, see } = opened;
  await page.getByText("Live", { exact: true }).waitFor();
  await press("Pause");
  const headers = { "content-type": "application/json" };
  await send(`${url}/paused/a`, { method: "POST", headers, body: "[1234567]" });
  await see("Paused, 8 bytes new");
  assert.equal(await page.getByText("1234567").count(), 0);
  await press("Resume");
  await see("1234567");
});

consoleTest("messages are shown unchanged", async ({ url }) => {
  const json = '{"id":12345678901234567890,"price":1.50,"tags":["a","b"],"inner":{"deep":{}}}';
  await createStream(url, "kinds/json", "application/json", json);
  await createStream(url, "kinds/text", "text/plain", "first");
  const text = { method: "POST", headers: { "content-type": "text/plain" } };
  await send(`${url}/kinds/text`, { ...text, body: "second\nline" });
  await createStream(url, "kinds/bytes", "application/octet-stream", Uint8Array.of(0, 255, 65, 66));

  await using opened = await openConsole(url, "#/buckets/kinds/json");
  const { page, press, see } = opened;
  await page.getByRole("row").nth(1).click();
  const content = page.getByRole("complementary");
  for (const shown of ["12345678901234567890", "1.50", '["a", "b"]', "deep:{}"]) {
    await content.filter({ hasText: shown }).waitFor();
  }
  await content.getByRole("button", { name: "inner" }).click();
  assert.equal(await content.getByText("deep").count(), 0);

  await page.goto(`${url}/#/buckets/kinds/text`);
  await see("second↵line");
  await see("first");
  assert.equal(await page.getByRole("row").count(), 3, "each append is a row");

  await page.goto(`${url}/#/buckets/kinds/bytes`);
  await see("00 ff 41 42");
  await page.getByRole("row").nth(1).click();
  await see("··AB");
  await press("Hex");
});

consoleTest("names and messages full of HTML stay text", async ({ url }) => {
  const name = `<img src=x onerror=alert(1)>"'&lt;/\u202etxt.exe\u0007`;
  const message = `</span><script>alert(2)</script><img src=x onerror="alert(3)">\u2066`;
  await createStream(url, "html", "text/html", message);
  const path = `html/${encodeURIComponent(name)}`;
  await createStream(url, path, "application/json", JSON.stringify([{ [message]: message }]));
  await using opened = await openConsole(url, "#/buckets/html");
  const { page, see } = opened;
  await see("<img src=x onerror=alert(1)>\"'&lt;/\\u202etxt.exe␇");
  await page.getByText("onerror").click();
  await see("</span><script>alert(2)</script>");
  await page.getByRole("row").nth(1).click();
  await page.getByRole("complementary").getByText("alert(3)").first().waitFor();
  assert.equal(await page.locator("img").count(), 0);
  assert.equal(await page.locator("script").count(), 1, "the page's own");

  const command = await page.getByLabel("Command", { exact: true }).textContent() ?? "";
  const { stdout } = await new Deno.Command("sh", { args: ["-c", `${command} -s`] }).output();
  assert.deepEqual(JSON.parse(new TextDecoder().decode(stdout)), [{ [message]: message }]);
});

longConsoleTest("a message of 10 MB opens at once", async ({ url }) => {
  const items = Array.from({ length: 100_000 }, (_, id) => ({ id, text: "x".repeat(80) }));
  const body = JSON.stringify({ items, long: "y".repeat(1_000_000) });
  assert.ok(body.length > 10_000_000);
  await createStream(url, "large/a", "application/json", body);
  await using opened = await openConsole(url, "#/buckets/large/a");
  const { page, see } = opened;
  await see("10.8 MiB");
  const session = await page.context().newCDPSession(page);
  await session.send("Performance.enable", { timeDomain: "threadTicks" });
  await page.getByRole("row").nth(1).click();
  await page.getByRole("button", { name: "items" }).click();
  await see("Show more (99,900 left)");
  const { metrics } = await session.send("Performance.getMetrics");
  const ms = (metrics.find(({ name }) => name === "TaskDuration")?.value ?? 0) * 1000;
  assert.ok(ms > 0 && ms < OPENING_MS_MAX, `${ms} ms`);
  assert.ok(await page.locator("*").count() < 3000);
});

consoleTest(
  "a stream whose name looks like a route shows and gets its own messages",
  async ({ url }) => {
    const ursula = new Ursula(url);
    for (const name of ["site/streams", "v1/stream"]) {
      const stream = ursula.stream(name);
      await stream.create();
      await stream.append({ text: "first" });
      await using opened = await openConsole(url, `#/buckets/${name}`);
      await opened.see('{text: "first"}');
      await opened.press("Append");
      const message = opened.page.getByLabel("Message", { exact: true });
      await message.fill('{"text":"second"}');
      await message.press("Control+Enter");
      await opened.see('{text: "second"}');
      assert.equal((await stream.last(5)).messages.length, 2);
      await stream.delete();
    }
  },
);
