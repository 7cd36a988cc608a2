/// <reference lib="dom" />
import assert from "node:assert/strict";
import type { Page, Request } from "playwright-core";
import { type Stream, Ursula } from "../../client/mod.ts";
import { type Edit, type Stroke, VERSION } from "../../docs/examples/whiteboard/board.ts";
import { browserTest } from "../console/browser.ts";
import { eventually } from "../eventually.ts";
import { App, refuseWrites } from "./app.ts";

type Point = { x: number; y: number };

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
/** A pen's signal also has points, but within its `stroke`. */
const isAppend = (request: Request): boolean =>
  /^(?!.*"stroke").*"points"/s.test(request.postData() ?? "");
const PHONE = { viewport: { width: 320, height: 568 }, hasTouch: true, isMobile: true };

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

browserTest("an offline stroke survives a reload, and counts once", async () => {
  await using app = await App.start("whiteboard");
  const anna = await app.open();
  await says(anna, "Saved");
  await draw(anna, 200);
  await says(anna, "Saved");
  await anna.context().route(/boards|__ursula/, (route) => route.abort());
  const sending = anna.waitForRequest(isAppend);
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
  assert.ok(response.ok);
  await draw(otherTab, 250);
  for (const page of [anna, otherTab]) await shows(page, 4).then(() => says(page, "Saved"));
  assert.equal(new Set((await storedIn(app)).map(({ id }) => id)).size, 4);
  await anna.getByLabel("History").fill("3");
  await says(anna, "Edit 3 of 4");
  await shows(anna, 3);
});

browserTest("a slow link saves its strokes while a fast one keeps drawing", async () => {
  await using app = await App.start("whiteboard");
  const slow = await app.open(), fast = await app.open();
  for (const page of [slow, fast]) await says(page, "Saved");
  // However fast this machine is, another stroke overtakes each append of the slow page.
  let overtaken = Promise.resolve(), count = 0;
  await slow.route("**/*", async (route) => {
    if (isAppend(route.request())) {
      await (overtaken = overtaken.then(() => draw(fast, 100 + 10 * count++)));
      await says(fast, "Saved");
    }
    await route.continue();
  });
  await slow.getByLabel("Color").fill("#ff0000");
  for (const y of [400, 450]) await draw(slow, y);
  await says(slow, "Saved");
  await slow.unrouteAll({ behavior: "wait" });
  for (const page of [slow, fast]) await shows(page, count + 2).then(() => says(page, "Saved"));
  assert.equal(await inkOf(slow), await inkOf(fast));
  const stored = await storedIn(app) as Stroke[];
  assert.equal(stored.filter(({ color }) => color === "#ff0000").length, 2);
});

browserTest("a board skips repeated edits and other messages, also in its history", async () => {
  await using app = await App.start("whiteboard");
  const stream = new Ursula(app.url).stream("boards/welcome");
  const [first, second, third] = strokes(3);
  const others = [
    null,
    7,
    "text",
    {},
    { id: "a" },
    { id: "b", color: "red", points: 5 },
    { id: "c", erases: "0" },
    { id: "d", color: "red", points: ["x", null] },
  ];
  await stream.appendBatch([first, { id: "clear", erases: ["0"] }, first, ...others, second]);
  // What release 0.13.0 saved for such a board.
  const entries = [["0", first], ["clear", null], [null, null], ["1", second]];
  const { offset } = await stream.append(second);
  await stream.saveCheckpoint({ version: 1, entries }, offset);
  const anna = await app.open();
  await says(anna, "Saved");
  await shows(anna, 1);
  for (const pen of [null, { id: "x", stroke: 1 }]) await stream.signals("pens").send(pen);
  await stream.appendBatch([...others, third]);
  await shows(anna, 2);
  for (const [edits, visible] of [[1, 1], [2, 0], [3, 1]] as const) {
    await anna.getByLabel("History").fill(`${edits}`);
    await says(anna, `Edit ${edits} of 4`);
    await shows(anna, visible);
  }
});

browserTest("the slider says when it can't load, and Clear is off in the past", async () => {
  await using app = await App.start("whiteboard");
  await streamOf(app).appendBatch(strokes(5));
  const anna = await app.open();
  const slider = anna.getByLabel("History"), clear = anna.getByRole("button", { name: "Clear" });
  await says(anna, "Saved");
  await anna.route(/bootstrap/, (route) => route.fulfill({ status: 403 }));
  await slider.fill("1");
  await says(anna, "Can't load the history");
  await anna.unrouteAll();
  await slider.fill("2");
  await says(anna, "Edit 2 of 5");
  assert.ok(await clear.isDisabled());
  await slider.fill("5");
  await says(anna, "Saved");
  assert.ok(await clear.isEnabled());

  await app.kill();
  await slider.fill("3");
  await says(anna, "Can't load the history");
  assert.ok(await clear.isDisabled());
  await app.startAgain();
  await says(anna, "Edit 3 of 5");
  await shows(anna, 3);
});

browserTest("the board fills a phone, and a lifted finger leaves no cursor", async () => {
  await using app = await App.start("whiteboard");
  await streamOf(app).append({ id: "corners", color: "red", points: [0, 0, 1600, 1000] });
  const phone = await app.open("/", PHONE), desktop = await app.open();
  const boxOf = async (page: Page, selector: string) =>
    await page.locator(selector).boundingBox() ?? assert.fail(`${selector} is hidden`);
  for (const page of [phone, desktop]) await says(page, "Saved");
  assert.ok((await boxOf(phone, "[type=range]")).width > 250);
  const { x, y, width, height } = await boxOf(phone, "svg");
  assert.ok(width > 290 && height > 450 && x + width <= 320 && y + height <= 568);

  const screen = await phone.context().newCDPSession(phone);
  const touch = (type: "touchStart" | "touchMove" | "touchEnd", ...touchPoints: Point[]) =>
    screen.send("Input.dispatchTouchEvent", { type, touchPoints });
  const corner = { x: x + width - 20, y: y + height - 20 };
  await touch("touchStart", { x: corner.x - 50, y: corner.y - 50 });
  await touch("touchMove", corner);
  await shows(desktop, 1, ".cursor");
  await touch("touchEnd");
  await shows(desktop, 0, ".cursor");

  for (const page of [phone, desktop]) {
    await shows(page, 2);
    const isInside = await page.locator("svg").evaluate((svg) => {
      const board = svg.getBoundingClientRect();
      const ink = svg.firstElementChild?.getBoundingClientRect();
      return ink && ink.right <= board.right + 3 && ink.bottom <= board.bottom + 3;
    });
    assert.ok(isInside, "each device shows all strokes");
  }
  const drawn = await boxOf(phone, "#ink > :last-child");
  const miss = Math.hypot(drawn.x + drawn.width - corner.x, drawn.y + drawn.height - corner.y);
  assert.ok(miss < 15, "the stroke ends under the finger");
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
