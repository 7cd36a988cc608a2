/// <reference lib="dom" />
/**
 * How the starter renders Markdown.
 *
 * @module
 */

import assert from "node:assert/strict";
import type { Visit } from "./visit.ts";

/** Text that looks like Markdown, and has to be shown as it is. */
const LITERALS = String.raw`
Delete the *.tmp files. Each costs 5*2 cents.
SELECT COUNT(*), COUNT(*) FROM a; SELECT t.*, u.* FROM t, u
Match "*.ts", "*.js" or '*', then *_test.go and test_*, or *.log and log*
Use **/*.ts, src/**/*.js, **/node_modules/** and "**/a", "**/b"
Copy src/* to lib/*, logs/*2024*.txt, src/**.js and lib/**.ts
Accept */* or image/*, allow *.a.test and *@b.test, user:*:name:*
Run */5 * * * * or 0 */2 * * *
/* note */ and /*note*/ and /** doc */
int *p, char* q, f(*args, **kwargs), g(*a)*2, a *= 2, b *= 3
x**y + a**b, (a+b)*(c+d)*e, 2*π*r, a[i]*b[j]*c, 3*-1 or 4*-2
Cards ****1234 and 4111-****-****-1111, ***-**-1234, j***@a and k***@b
Match .*foo.* or ^.*$, \d+\.\d+, file\.txt, a\|b, or \. for a dot
C:\Users\me\.ssh and \\server\share\$data and \\server
C:\*.tmp, C:\_old_\(1), C:\Program Files (x86)\.cache, %APPDATA%\.config
.\.venv, ..\..\_build, ~\.ssh, C:\\Users\\me, HKLM\Software\{1}
Say \"hi\" to a\/b ¯\_(ツ)_/¯
__init__.py, __name__ == "__main__", a.__dict__, __FILE__, src/__tests__/a, __post_init__
snake_case_name, /_next_/a, _config_.yml, (_, a) and (b, _), _.map and _.get, (____) or (____)
So \(a_1 * b_{2}\), \[ x^* + y^* \], $\hat{x}_{i} + \hat{y}_{j}$ and $$a \\ b$$
f = &params; g = &notes; <b>a</b> <T> <std::vector> a[i](x) Kim <kim@a.test>
>= 5 is enough
>>> print(1)
`.trim().split("\n");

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
  ...LITERALS.map((text): [string] => [text]),
  ["C:\\dir\\\nls \\\n-l"],
  ["*a* _b_ **c** __d e__ __Fox__ ***g*** **_h_** (*i*), *j*.", "a b c d e Fox g h (i), j."],
  ['*"a"*, **b:** **c**: d *e*/*f* **g**/**h** *$5*[1]', '"a", b: c: d e/f g/h $5[1]'],
  ["**H**yper *un*done un**real**ly **two word**s", "Hyper undone unreally two words"],
  ["**.env** **/etc/hosts** **src/** **--force** *and/or*", ".env /etc/hosts src/ --force and/or"],
  ["这是**重要 内容**的，*很*好", "这是重要 内容的，很好"],
  ["$5 for *tea*, $6 for **milk**", "$5 for tea, $6 for milk"],
  [
    "**COUNT(*)**, *5*2 cents*, **all *.tmp files**, **__init__.py**, **C:\\me\\.ssh\\**",
    "COUNT(*), 5*2 cents, all *.tmp files, __init__.py, C:\\me\\.ssh\\",
  ],
  [
    String.raw`1\. \*a\* \_b\_ c\_d \# \[e\] \$5 5\*2 \*.tmp \_\_init\_\_ \\ \<f\>`,
    "1. *a* _b_ c_d # [e] $5 5*2 *.tmp __init__ \\ <f>",
  ],
  ["* a\n* *b*\n\n***\n\n_____\n\n> c", "a\nb\nc"],
  ["`C:\\a\\` and `*.ts`\n\n```\n__init__ \\d\\.\n```", "C:\\a\\ and *.ts\nCopy\n__init__ \\d\\."],
  ["| a | b |\n|---|---|\n| C:\\x\\.y | \\d\\|y |", "a\tb\nC:\\x\\.y\t\\d|y"],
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
    claude.say("[Shop][s] [Top](#top)\n\n[s]: https://shop.test/__a__?a&amp;b\n\n");
    claude.say("1984. a\n2001. b\n\nOr\n\n1. c\n1. d\n\nThen\n\n- [x] e\n- [ ] f");
    claude.end();
    await user.button("Regenerate").waitFor();
    const address = page.url();
    await page.getByText("Top").click();
    const link = page.getByRole("link", { name: "Shop", exact: true });
    const [opened] = await Promise.all([device.waitForEvent("page"), link.click()]);
    await opened.waitForURL("https://shop.test/__a__?a&b");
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
