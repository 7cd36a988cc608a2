/** The TypeScript driver for an app whose `fetch` doesn't stream. */

import { serveStdio } from "../drivers/stdio.ts";
import { FEATURES, TypeScriptDriver } from "../drivers/typescript.ts";

const features = FEATURES.filter((name) => name !== "follow" && name !== "shared reads");
serveStdio(new TypeScriptDriver(features));
