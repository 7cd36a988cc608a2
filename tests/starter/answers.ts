/// <reference lib="dom" />
/**
 * How the starter renders Markdown.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Visit } from "./visit.ts";

/** An answer, and its visible text without empty lines, if that differs. */
const CONSTRUCTS: [markdown: string, shown?: string][] = [
  ["---\nSubject: Tea\n\nDear Kim\n\n---\nBye", "Subject: Tea\nDear Kim\nBye"],
  ["---\nSubject: Tea\n---\nBye", "Subject: Tea\nBye"],
  ["Roses are red,\ntea is green,\\\nand hot.", "Roses are red,\ntea is green,\nand hot."],
  ["- One\n  two\n\n> Three\n> four", "One\ntwo\nThree\nfour"],
  ['![A *green* cup](/cup.png "Sencha")', "Image: A green cup (/cup.png) (Sencha)"],
  ["See [1].\n[1]: Smith\n[2]: Jones"],
  ["[1]: Smith\n[1]: Jones"],
  ["> [1]: Smith\n\n- [2]: Jones", "[1]: Smith\n[2]: Jones"],
  ["[a]: https://a.test\n[a]: https://b.test 'Other'"],
  ["Tea[^1] and[^2]\n[^1]: Hot\n[^3]: Never cited\nat all"],
  ["[Top](#top) [Docs](/docs) [Run](javascript:run)"],
  ['[](https://a.test) [Shop](https://a.test "Open")', "https://a.test Shop (Open)"],
  ['<!-- note -->\n<img src="/cup.png" alt="Cup">\n<script>run()</script>\nList<T>'],
  ["Prices\n| a | b |\n|---|---|\n| 1 | 2 | 3 |"],
  ["| a | b |\n|---|---|\n| x || y | 2 |"],
  ["| a | b |\n|---|---|\n| x \\| y | 2 |", "a\tb\nx | y\t2"],
  ["```js title=tea.js\nsteep();\n```", "js title=tea.js\nCopy\nsteep();"],
  ["> [!NOTE]\n> Hot", "[!NOTE]\nHot"],
  ["2*3*4, a*b*c or 2**3 + 4**5, for 5~10 or 20~30"],
  [
    "**Bold**, *thin*, ~~gone~~ &lt;&#38;lt; `&lt;` AT&T; \\*",
    "Bold, thin, gone <&lt; &lt; AT&T; *",
  ],
  [`${">".repeat(5_000)} Deep`],
];

/** Each story completes the sentence "the starter's page shows". */
export const ANSWER_STORIES: Record<string, (user: Visit) => Promise<void>> = {
  async "all the text of each Markdown construct, and loads nothing"({ page, claude, ask }) {
    const urls: string[] = [];
    page.on("request", (request) => urls.push(request.url()));
    await ask("Show me");
    await claude.accept();
    for (const [markdown] of CONSTRUCTS) {
      claude.say(markdown);
      // This keeps the texts apart.
      claude.think("Next");
    }
    claude.end();
    await page.getByText("Regenerate").waitFor();
    const texts = await page.locator(".answer > .text").allInnerTexts();
    assert.deepEqual(
      texts.map((text) => text.trim().replace(/\n+/g, "\n")),
      CONSTRUCTS.map(([markdown, shown = markdown]) => shown),
    );
    assert.deepEqual(urls.filter((url) => url.includes("cup.png")), []);
    assert.equal(await page.locator(".answer :is(img, script, a:not([target=_blank]))").count(), 0);
  },

  async "links that leave the chat open, and the numbers of a list"(user) {
    const { page, claude, device } = user;
    await device.route("https://shop.test/**", (route) => route.fulfill({ body: "Open" }));
    await user.ask("Where?");
    await claude.accept();
    claude.say("[Shop][s] [Top](#top)\n\n[s]: https://shop.test/?a&amp;b\n\n");
    claude.say("1984. a\n2001. b\n\nOr\n\n1. c\n1. d\n\nThen\n\n- [x] e\n- [ ] f");
    claude.end();
    await user.button("Regenerate").waitFor();
    const address = page.url();
    await page.getByText("Top").click();
    const link = page.getByRole("link", { name: "Shop", exact: true });
    const [opened] = await Promise.all([device.waitForEvent("page"), link.click()]);
    await opened.waitForURL("https://shop.test/?a&b");
    assert.equal(page.url(), address);

    const list = page.locator(".answer ol").first();
    assert.equal(await list.getAttribute("start"), "1984");
    const values = await page.locator(".answer ol li")
      .evaluateAll((all) => all.map((item) => item.getAttribute("value")));
    assert.deepEqual(values, [null, "2001", null, null]);
    const room = await list.evaluate((list) => parseFloat(getComputedStyle(list).paddingLeft));
    assert.ok(room > 45, "the numbers fit");
    const boxes = await page.getByRole("checkbox").all();
    assert.deepEqual(await Promise.all(boxes.map((box) => box.isChecked())), [true, false]);
  },
};
