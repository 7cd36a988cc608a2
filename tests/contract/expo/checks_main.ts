/** Runs one of `checks.ts` in an app. The arguments are its name, and the URLs as JSON. */

import assert from "node:assert/strict";
import process from "node:process";
import { WITH_ANY_FETCH, WITH_STREAMS, WITHOUT_STREAMS } from "./checks.ts";

const [name = "", urls = ""] = process.argv.slice(2);
const check = { ...WITH_ANY_FETCH, ...WITH_STREAMS, ...WITHOUT_STREAMS }[name];
assert.ok(check, `there is no check "${name}"`);
// Otherwise, the checks would pass for the wrong reason.
assert.ok(
  !(Symbol.for("nodejs.util.inspect.custom") in AbortSignal.prototype ||
    "body" in Response.prototype),
);
await check(JSON.parse(urls));
process.exit();
