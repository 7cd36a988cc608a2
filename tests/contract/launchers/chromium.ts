/**
 * Runs the TypeScript driver in a web page, whose origin isn't that of the server.
 *
 * @module
 */

import type { Browser } from "playwright-core";
import type { Launch } from "../driver.ts";

const PAGE = `<!doctype html><script type="module">
import { TypeScriptDriver } from "/driver.js";
globalThis.driver = new TypeScriptDriver();
</script>`;

/** @param code the bundle of `drivers/typescript.ts` */
export function inChromium(browser: Browser, code: string): Launch {
  return async ({ onLine, onCrash }) => {
    await using starting = new AsyncDisposableStack();
    const address = { hostname: "127.0.0.1", port: 0, onListen() {} };
    const origin = starting.use(Deno.serve(address, ({ url }) => {
      const [body, type] = url.endsWith(".js") ? [code, "text/javascript"] : [PAGE, "text/html"];
      return new Response(body, { headers: { "content-type": type } });
    }));
    const page = starting.use(await browser.newPage());
    const fail = (error: unknown) => onCrash(String(error));
    page.on("pageerror", fail);
    await page.exposeFunction("writeLine", onLine);
    await page.goto(`http://127.0.0.1:${origin.addr.port}/`);
    const resources = starting.move();
    return {
      send(line) {
        page.evaluate(`void driver.handle(${JSON.stringify(line)}, writeLine)`).catch(fail);
      },
      [Symbol.asyncDispose]: () => resources.disposeAsync(),
    };
  };
}
