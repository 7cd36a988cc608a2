import type { CtlResult } from "../../ctl/ctl.ts";
import type { SimCommand } from "../ctl.ts";
import type { SeenRequest } from "../http.ts";
import { BUG } from "../operator/operator.ts";
import { Violation } from "../violation.ts";
import type { App } from "./app.ts";

/** A command under way. Its requests take milliseconds, so others wait for them, not for a time. */
export class Running {
  readonly command: SimCommand;
  readonly result: Promise<CtlResult>;
  isOver = false;
  /** Whether `--follow` has ended its first pass. */
  hasCaughtUp = false;
  #next = Promise.withResolvers<SeenRequest | undefined>();

  constructor({ scene, cluster }: App, line: string) {
    const { observers } = scene.site.http;
    const onOutput = (text: string) => this.hasCaughtUp ||= text.includes("following until");
    const observe = (request: SeenRequest) => {
      if (request.sender !== this.command.name) return;
      this.#next.resolve(request);
      this.#next = Promise.withResolvers();
    };
    observers.add(observe);
    this.command = scene.start(cluster, line, { onOutput });
    this.result = this.command.result.then((result) => {
      observers.delete(observe);
      this.isOver = true;
      this.#next.resolve(undefined);
      const output = result.stdout + result.stderr;
      if (BUG.test(output)) throw new Violation("output", `${line} prints: ${output}`);
      return result;
    });
  }

  /** Waits until so many more of its requests have arrived. Returns false if it ends before. */
  async requests(count: number, counts = (_: SeenRequest) => true): Promise<boolean> {
    for (let left = count; left > 0 && !this.isOver;) {
      const request = await this.#next.promise;
      if (request !== undefined && counts(request)) left--;
    }
    return !this.isOver;
  }
}
