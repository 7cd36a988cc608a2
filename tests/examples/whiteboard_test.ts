/// <reference lib="dom" />
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { type Stream, Ursula } from "../../client/mod.ts";
import { type Edit, type Stroke, VERSION } from "../../docs/examples/whiteboard/board.ts";
import { browserTest } from "../console/browser.ts";
import { eventually } from "../eventually.ts";
import { App, refuseWrites } from "./app.ts";

const streamOf = (app: App): Stream<Edit> => new Ursula(app.url).stream("boards/welcome");
const storedIn = (app: App): Promise<Edit[]> =>
  Array.fromAsync(streamOf(app).open({ live: false }));
const says = (page: Page, text: string): Promise<void> =>
  page.getByText(text, { exact: true }).waitFor();
const shows = (page: Page, count: number, selector = "#ink .stroke"): Promise<unknown> =>
  page.waitForFunction(
    ({ selector, count }) => document.querySelectorAll(selector).length === count,
    { selector, count },
  );
const inkOf = (page: Page): Promise<string> => page.locator("#ink").innerHTML();
const strokes = (count: number): Stroke[] =>
  Array.from({ length: count }, (_, n) => ({ id: `${n}`, color: "red", points: [n, 0, n, 9] }));

async function begin(page: Page, y: number): Promise<void> {
  await page.mouse.move(300, y);
  await page.mouse.down();
  await page.mouse.move(400, y + 20, { steps: 3 });
}

async function draw(page: Page, y: number): Promise<void> {
  await begin(page, y);
  await page.mouse.up();
}

/** Returns the stream's checkpoint, or undefined if it has none. */
async function checkpointOf(
  app: App,
): Promise<{ version: number; entries: unknown[] } | undefined> {
  const response = await fetch(`${app.url}/boards/welcome/checkpoint`);
  const body = await response.json();
  return response.ok ? body : undefined;
}

browserTest("two people draw together, and lose nothing when the server is killed", async () => {
  await using app = await App.start("whiteboard");
  const anna = await app.open(), ben = await app.open();
  await begin(anna, 100);
  await shows(ben, 1, "#live .stroke");
  await shows(ben, 1, ".cursor");
  assert.deepEqual(await storedIn(app), []);
  await anna.mouse.up();
  await shows(ben, 1);
  await shows(ben, 0, "#live .stroke");
  await says(anna, "Saved");

  await app.kill();
  for (const y of [150, 200]) await draw(anna, y);
  await draw(ben, 250);
  await says(anna, "2 unsaved");
  await anna.goto("about:blank");
  await app.startAgain();
  await anna.goto(app.url);
  for (const page of [anna, ben]) await shows(page, 4).then(() => says(page, "Saved"));
  assert.equal(await inkOf(anna), await inkOf(ben));
  assert.equal((await storedIn(app)).length, 4);

  await ben.getByRole("button", { name: "Clear" }).click();
  await shows(anna, 0);
  await anna.getByLabel("History").fill("3");
  await says(anna, "Edit 3 of 5");
  await shows(anna, 3);
  await anna.getByLabel("History").fill("5");
  await shows(anna, 0);

  await shows(anna, 1, ".cursor");
  await ben.goto("about:blank");
  await shows(anna, 0, ".cursor");
});

browserTest("an offline stroke survives a reload, and is stored once", async () => {
  await using app = await App.start("whiteboard");
  const anna = await app.open();
  await says(anna, "Saved");
  await draw(anna, 200);
  await says(anna, "Saved");
  await anna.context().route(/boards|__ursula/, (route) => route.abort());
  const { offset } = await streamOf(app).info() ?? assert.fail();
  const sending = anna.waitForRequest((request) => request.headers()["if-match"] === offset);
  await draw(anna, 100);
  const held = await sending;
  // Routes don't stop the requests of a page that is being unloaded.
  await app.kill();
  await anna.goto("about:blank");
  await app.startAgain();
  await anna.goto(app.url);
  await shows(anna, 1); // only the unsent one
  await draw(anna, 150);
  const otherTab = await anna.context().newPage();
  await otherTab.goto(app.url);
  await says(otherTab, "2 unsaved");

  await anna.context().unrouteAll();
  for (const page of [anna, otherTab]) await says(page, "Saved");
  // The first page's request was only held up in the network.
  const init = { method: "POST", headers: held.headers(), body: held.postData() };
  const response = await fetch(held.url(), init);
  await response.body?.cancel();
  assert.equal(response.status, 412);
  assert.equal((await storedIn(app)).length, 3);
});

browserTest(
  "a refused stroke is reported and kept, and isn't sent again if it got stored",
  async () => {
    await using app = await App.start("whiteboard");
    const anna = await app.open();
    await says(anna, "Saved");
    await anna.evaluate(() => addEventListener("error", (event) => event.preventDefault()));
    await refuseWrites(anna);
    await draw(anna, 100);
    await anna.getByText(/403/).waitFor();
    const [unsent] = await anna.evaluate(() =>
      Object.values(localStorage).filter((text) => text.includes("points"))
    );
    await anna.goto("about:blank");
    await anna.unrouteAll();
    await streamOf(app).append(JSON.parse(unsent));
    await anna.goto(app.url);
    await says(anna, "Saved");
    await draw(anna, 150);
    await says(anna, "Saved");
    assert.equal((await storedIn(app)).length, 2);
  },
);

browserTest("a board loads from its checkpoint, and keeps its history", async () => {
  await using app = await App.start("whiteboard");
  const stream = streamOf(app);
  await stream.appendBatch(strokes(199));
  const anna = await app.open();
  await shows(anna, 199);
  assert.equal(await checkpointOf(app), undefined);
  await draw(anna, 100);
  await eventually(async () => (await checkpointOf(app))?.entries.length === 200);

  // Only a page that starts from the checkpoint shows this state.
  const { offset } = await stream.info() ?? assert.fail();
  const entries = strokes(200).map((stroke, n) => [stroke.id, n < 7 ? stroke : null]);
  await stream.saveCheckpoint({ version: VERSION, entries }, offset);
  const ben = await app.open();
  await shows(ben, 7);
  await ben.getByLabel("History").fill("50");
  await shows(ben, 50);

  await stream.saveCheckpoint({ version: VERSION - 1, entries }, offset);
  await ben.reload();
  await shows(ben, 200);
  await eventually(async () => (await checkpointOf(app))?.version === VERSION);
});

browserTest("the app passes on compressed responses, and those without a body", async () => {
  await using app = await App.start("whiteboard");
  await streamOf(app).appendBatch(strokes(100));
  const { request } = await app.open();
  const url = `${app.url}/boards/welcome`;
  const response = await request.get(url, { headers: { "accept-encoding": "gzip" } });
  assert.equal(response.headers()["content-encoding"], "gzip");
  assert.deepEqual(await response.json(), strokes(100));
  const { etag = "" } = response.headers();
  const again = await request.get(url, { headers: { "if-none-match": etag } });
  assert.equal(again.status(), 304);
});
