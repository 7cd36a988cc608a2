/**
 * Runs the TypeScript driver in `workerd`, with one invocation for each command.
 *
 * @module
 */

import type { Launch } from "../driver.ts";
import { inProcess, readLines } from "./process.ts";

const CONFIG = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "driver")],
  services = [
    (name = "loopback", network = (allow = ["127.0.0.1/32"])),
    (name = "driver", worker = (
      modules = [(name = "driver.js", esModule = embed "driver.js")],
      compatibilityDate = "2026-09-01",
      globalOutbound = "loopback",
    )),
  ],
);`;

/** @param code the bundle of `drivers/workerd_main.ts` */
export function inWorkerd(program: string, code: string): Launch {
  return async ({ onLine, onCrash }) => {
    await using starting = new AsyncDisposableStack();
    const folder = await Deno.makeTempDir({ prefix: "ursula-workerd-" });
    starting.defer(() => Deno.remove(folder, { recursive: true }));
    await Deno.writeTextFile(`${folder}/driver.js`, code);
    await Deno.writeTextFile(`${folder}/config.capnp`, CONFIG);
    const invocations: Promise<void>[] = [];
    starting.defer(async () => void await Promise.all(invocations));

    let hasAborted = false;
    const port = Promise.withResolvers<number>();
    const launch = inProcess([program, "serve", "--control-fd=1", `${folder}/config.capnp`]);
    starting.use(
      await launch({
        onLine: (line) => port.resolve(JSON.parse(line).port),
        onCrash(log) {
          port.reject(new Error(log));
          // Only the log says why workerd has aborted an invocation.
          if (hasAborted) console.error(log);
        },
      }),
    );
    const url = `http://127.0.0.1:${await port.promise}`;

    async function invoke(command: string): Promise<void> {
      const { body } = await fetch(url, { method: "POST", body: command });
      let hasOutcome = false;
      await readLines(body ?? ReadableStream.from([]), (line) => {
        hasOutcome ||= "outcome" in JSON.parse(line);
        onLine(line);
      });
      if (!hasOutcome) throw new Error("no outcome");
    }

    const resources = starting.move();
    return {
      send(line) {
        invocations.push(
          invoke(line).catch((error) => {
            hasAborted ||= !resources.disposed;
            onCrash(`workerd has aborted ${line}: ${error}`);
          }),
        );
      },
      [Symbol.asyncDispose]: () => resources.disposeAsync(),
    };
  };
}
