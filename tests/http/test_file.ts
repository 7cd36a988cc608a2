/**
 * Servers with their own flags, which only run during the tests of one file:
 *
 * ```ts
 * const file = new TestFile();
 * const api = file.serve("--cors-origin", "off");
 * file.test("…", async () => assertStatus(await api.get("/"), 200));
 * ```
 *
 * The files of a stage share a module, so `Deno.test.beforeAll()` would keep all their servers
 * running for minutes. An idle server uses about 1 % of a core.
 *
 * @module
 */

import { isLong } from "../long.ts";
import { type ServerOptions, type ServerProcess, startServer } from "../server.ts";
import { Api, type Server, start } from "./client.ts";
import { FEW_GROUPS } from "./node.ts";

type Options = Pick<Deno.TestDefinition, "ignore">;
type Run = () => void | Promise<void>;

/** Tests whose servers start before the first one, and stop after the last one. */
export class TestFile {
  readonly #starts: ((running: AsyncDisposableStack) => Promise<void>)[] = [];
  #running: AsyncDisposableStack | undefined;
  #started: Promise<unknown> | undefined;
  #left = 0;

  constructor() {
    // A filter can leave out the last test.
    Deno.test.afterAll(() => this.#running?.disposeAsync());
  }

  /** Adds anything that the tests need, and returns a function that returns it. */
  use<T extends AsyncDisposable>(begin: () => Promise<T>): () => T {
    let value: T | undefined;
    this.#starts.push(async (running) => void (value = running.use(await begin())));
    return () => {
      if (value === undefined) throw new Error("it only runs during the tests of its file");
      return value;
    };
  }

  /** Adds a server in memory with these flags. In `deno task test:long`, it is a process. */
  serve(...args: string[]): Api<Server> {
    return new Api(this.use(() => start({ memory: true, args: [...FEW_GROUPS, ...args] })));
  }

  /** Adds a process, for what can only be seen from outside. */
  process(options: ServerOptions): () => ServerProcess {
    return this.use(() => startServer(options));
  }

  /** Like `Deno.test()`, without checks for leaks, since the servers outlive each test. */
  test(name: string, ...rest: [Run] | [Options, Run]): void {
    const [{ ignore = false }, run] = rest.length === 1 ? [{}, rest[0]] : rest;
    if (!ignore) this.#left++;
    Deno.test(name, { ignore, sanitizeOps: false, sanitizeResources: false }, async () => {
      try {
        await (this.#started ??= this.#start());
        await run();
      } finally {
        if (--this.#left === 0) await this.#running?.disposeAsync();
      }
    });
  }

  /** Like {@linkcode TestFile.test}, but only in `deno task test:long`. */
  longTest(name: string, run: Run): void {
    this.test(name, { ignore: !isLong }, run);
  }

  async #start(): Promise<void> {
    const running = this.#running = new AsyncDisposableStack();
    for (const begin of this.#starts) await begin(running);
  }
}
