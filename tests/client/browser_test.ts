/** Runs the examples of `docs/client.md` in a browser. */

import { browserOptions, openSharedPage } from "../http/browser.ts";
import { start } from "../http/client.ts";
import { bundle } from "./bundle.ts";
import { clientExamples } from "./examples.ts";

const CLIENT = new URL("../../client/mod.ts", import.meta.url).href;

/** Runs a module and returns its output. */
const RUN = `
const lines = [];
console.log = (...values) => lines.push(values.join(" "));
await import(URL.createObjectURL(new Blob([url], { type: "text/javascript" })));
return lines.join("\\n");
`;

Deno.test("the client's examples run in a browser", browserOptions, async () => {
  await using server = await start({ memory: true, args: ["--core-count", "1"] });
  await using page = await openSharedPage();
  for (const { code, assertPrints } of await clientExamples(server.url)) {
    assertPrints(String(await page.evaluate(RUN, await bundleExample(code))));
  }
});

async function bundleExample(program: string): Promise<string> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-browser-" });
  try {
    await Deno.writeTextFile(`${folder}/main.ts`, program.replace("@ursula/client", CLIENT));
    return await bundle(`${folder}/main.ts`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}
