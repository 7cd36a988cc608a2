import { Worker, type WorkerOptions } from "node:worker_threads";

/**
 * Runs a module in a new thread. `Worker` only takes `file:` and `data:` URLs, so a module from a
 * registry such as JSR is imported by a `data:` URL.
 */
export function startThread(module: URL, options: WorkerOptions): Worker {
  if (module.protocol === "file:") return new Worker(module, options);
  const source = `import ${JSON.stringify(module.href)};`;
  return new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`), options);
}
