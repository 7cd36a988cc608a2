/**
 * Counts how often functions, loops and branches are entered, with V8's coverage.
 *
 * V8 only counts the loops of functions that it compiles while coverage is on, and it compiles a
 * function at its first call. So coverage begins when this file is loaded, and never ends. Work inside
 * built-in functions, such as a copy of an array, isn't counted.
 *
 * @module
 */

import { Session } from "node:inspector";

const session = new Session();
session.connect();
await ask("Profiler.enable");
await ask("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

/** Returns the steps of some work. */
export async function countSteps(work: () => unknown): Promise<number> {
  await takeSteps();
  await work();
  return await takeSteps();
}

/** The steps since the last call. */
async function takeSteps(): Promise<number> {
  const { result } = await ask("Profiler.takePreciseCoverage") as Coverage;
  return result.filter(({ url }) => url.startsWith("file:"))
    .flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges))
    .reduce((sum, { count }) => sum + count, 0);
}

function ask(method: string, options: object = {}): Promise<unknown> {
  return new Promise((resolve, reject) => {
    session.post(method, options, (failure, result) => {
      if (failure === null) resolve(result);
      else reject(failure);
    });
  });
}

/** A response of the inspector protocol. */
interface Coverage {
  readonly result: readonly {
    readonly url: string;
    readonly functions: readonly { readonly ranges: readonly { readonly count: number }[] }[];
  }[];
}
