/** Controls the load generator, which is one process for all rounds, so that it stays warm. @module */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { nodePath } from "../../tests/nodejs/path.ts";
import { CORES } from "../peers/cores.ts";
import type { Command, Report } from "./generator_main.ts";
import type { LoadPlan } from "./loads.ts";
import { AS_BATCH } from "./scheduling.ts";

const PROGRAM = fileURLToPath(new URL("generator_main.ts", import.meta.url));

/** Runs one load at a time, on Node, whose sockets can read without allocating. */
export class LoadGenerator {
  readonly #child = spawn("taskset", ["-c", CORES.join(), ...AS_BATCH, nodePath(), PROGRAM], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  readonly #ended = once(this.#child, "close");
  readonly #lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /** Keeps a load running until `watch` has ended, and returns its result. */
  async during<T>(plan: LoadPlan, watch: () => Promise<T>): Promise<T> {
    await this.#ask(plan);
    try {
      return await watch();
    } finally {
      await this.#ask("stop");
    }
  }

  /** Returns what the running load has achieved so far. */
  report(): Promise<Report> {
    return this.#ask("report");
  }

  async stop(): Promise<void> {
    this.#child.stdin.end();
    await this.#ended;
  }

  async #ask(command: Command): Promise<Report> {
    this.#child.stdin.write(`${JSON.stringify(command)}\n`);
    const { done, value } = await this.#lines.next();
    if (done) throw new Error("the load generator has ended");
    return JSON.parse(value);
  }
}
