/** The output of programs in the Text view. */

/// <reference lib="dom" />

import assert from "node:assert/strict";
import type { Locator } from "playwright-core";
import { consoleTest, createStream, openConsole, send } from "./console.ts";

function append(url: string, body: BodyInit): Promise<string> {
  return send(`${url}/runs/1`, { method: "POST", headers: { "content-type": "text/plain" }, body });
}

/** Returns red, green and blue of an element's text, and of what is behind it. */
function colorsOf(element: Locator): Promise<number[][]> {
  return element.evaluate((element) => {
    const { color, backgroundColor } = getComputedStyle(element);
    const canvas = new OffscreenCanvas(1, 1).getContext("2d") as OffscreenCanvasRenderingContext2D;
    return [color, backgroundColor].map((own) => {
      for (canvas.fillStyle of [getComputedStyle(document.body).backgroundColor, own]) {
        canvas.fillRect(0, 0, 1, 1);
      }
      return [...canvas.getImageData(0, 0, 1, 1).data.subarray(0, 3)];
    });
  });
}

consoleTest("output has its colors and last progress, wherever messages end", async ({ url }) => {
  await createStream(url, "runs/1", "text/plain", 'start\ndata: {"a":1}\n\n');
  await using opened = await openConsole(url, "#/buckets/runs/1");
  const { page, press, see } = opened;
  await press("Text");
  await see("start");
  const output = "\x1b[31mGrüße 😀\x1b[0m\r\n10%\r50%\r\x1b[K\x1b[32m100%\x1b[m\n";
  for (const byte of new TextEncoder().encode(output)) await append(url, Uint8Array.of(byte));
  await append(url, "\x1b]8;;javascript:alert(1)\x07<img src=x onerror=alert(1)>\x1b]8;;\x07");
  await see("<img");
  const log = page.getByRole("log");
  assert.equal(
    await log.locator("p").innerText(),
    'start\ndata: {"a":1}\n\nGrüße 😀\n100%\n<img src=x onerror=alert(1)>',
  );
  assert.equal(await log.locator("a, img").count(), 0);
  for (const [text, strongest] of [["Grüße", 0], ["100%", 1]] as const) {
    const [color = []] = await colorsOf(log.getByText(text));
    assert.ok((color[strongest] ?? 0) > (color[1 - strongest] ?? 0) + 50, `${text}: ${color}`);
  }
});

consoleTest("piped bytes read as in a terminal, with tabs and a saved cursor", async ({ url }) => {
  const headers = { "content-type": "application/octet-stream" };
  await createStream(url, "runs/1", headers["content-type"], "a\tok\nlonger\tok\n");
  await using opened = await openConsole(url, "#/buckets/runs/1");
  await opened.press("Text");
  const output = opened.page.getByRole("log").locator("p"), table = "a       ok\nlonger  ok\n";
  assert.equal(await output.innerText(), table);
  for (
    const body of [
      "get \x1b710%\x1b850%\x1b",
      "8100%\nput \x1b[s10%\x1b[u50%\x1b[u100%\n",
      "copy     10%\r\t100%\n",
      "\x1b7\x1b[24;0fall 10%\x1b8waiting\r\x1b[4X\x1b[4P\x1b[Kdone\x1b7\x1b[24;0fall 100%\x1b8",
    ]
  ) await send(`${url}/runs/1`, { method: "POST", headers, body });
  await opened.see("all 100%");
  assert.equal(
    await output.innerText(),
    `${table}get 100%\nput 100%\ncopy    100%\ndone\nall 100%`,
  );
});

consoleTest("no color hides a text, in either theme", async ({ url }) => {
  const styles = ["30", "97", "93", "34", "31;41", "30;40", "97;107", "7", "8", "38;2;15;16;18"];
  const output = styles.map((style) => `\x1b[${style}m<${style}>\x1b[m\n`).join("");
  await createStream(url, "runs/1", "text/plain", output);
  for (const colorScheme of ["light", "dark"] as const) {
    await using opened = await openConsole(url, "#/buckets/runs/1", { colorScheme });
    await opened.press("Text");
    for (const style of styles) {
      const text = opened.page.getByRole("log").getByText(`<${style}>`);
      await text.waitFor();
      const [front = 0, back = 0] = (await colorsOf(text))
        .map(([red = 0, green = 0, blue = 0]) => 0.3 * red + 0.6 * green + 0.1 * blue);
      assert.ok(Math.abs(front - back) > 100, `${colorScheme} ${style}: ${front} on ${back}`);
    }
  }
});
