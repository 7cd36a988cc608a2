/**
 * A preload that makes Linux pose as the platform in `POSE_AS`, so that the server takes its branches
 * for that system. On Deno, it only applies to the main thread.
 *
 * @module
 */

import process from "node:process";

const platform = process.env.POSE_AS;
Object.defineProperty(process, "platform", { value: platform });

if ("Deno" in globalThis) {
  const { build, serve } = Deno;
  Object.defineProperties(Deno, {
    build: { value: { ...build, os: platform === "win32" ? "windows" : platform } },
    // Outside Linux, Deno ignores `reusePort`.
    serve: {
      value: (options: Deno.ServeTcpOptions, handler: Deno.ServeHandler<Deno.NetAddr>) =>
        serve({ ...options, reusePort: false }, handler),
    },
  });
}
