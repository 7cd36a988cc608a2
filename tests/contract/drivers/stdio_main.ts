/** The TypeScript driver as a program for Node, Deno and Bun. */

import { serveStdio } from "./stdio.ts";
import { TypeScriptDriver } from "./typescript.ts";

serveStdio(new TypeScriptDriver());
