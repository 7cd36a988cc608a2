import { Worker, type WorkerOptions } from "node:worker_threads";
import { embeddedScript, isEmbedded } from "./embedded.ts";

/**
 * Runs a module in a new thread. `Worker` only takes `file:` and `data:` URLs, so a module from a
 * registry such as JSR is imported by a `data:` URL. A single executable has a script for each
 * module that `deploy/npm/bundle.js` lists.
 */
export function startThread(module: URL, options: WorkerOptions): Worker {
  if (isEmbedded) return new Worker(embeddedScript(module), { ...options, eval: true });
  if (module.protocol === "file:") return new Worker(module, options);
  const source = `import ${JSON.stringify(module.href)};`;
  return new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`), options);
}
