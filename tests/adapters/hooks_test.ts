/** The hooks for React while requests fail and arguments change. `hooks_page.ts` has the scenarios. */

import { bundle } from "../client/bundle.ts";
import { browserOptions, openPage } from "../http/browser.ts";
import { start } from "../http/client.ts";

const RUN = `await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })))`;

Deno.test("the hooks recover, and follow their arguments", browserOptions, async (test) => {
  await using one = await start({ memory: true });
  await using other = await start({ memory: true });
  await using page = await openPage();
  await page.evaluate(RUN, await bundle(new URL("hooks_page.ts", import.meta.url)));
  for (const title of await page.value("titles") as string[]) {
    await test.step(title, async () => {
      await page.evaluate("await runScenario(...url)", [title, one.url, other.url]);
    });
  }
});
