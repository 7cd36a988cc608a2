/**
 * The console: a web page that shows the server to people. Begin with `files.ts`, which serves it.
 *
 * `deno task console` builds the files in `page.json` from `console/`. They contain no data and use the
 * same requests as other clients, so everybody can load them.
 *
 * @module
 */

export { consolePath, handleConsole } from "./files.ts";
export { CONSOLE_ROUTES } from "./routes.ts";
