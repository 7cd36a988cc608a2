/**
 * Carries out the steps of a walk.
 *
 * @module
 */

import { hasCode } from "../../../../client/errors.ts";
import { BUG } from "../../operator/operator.ts";
import { Violation } from "../../violation.ts";
import type { Cluster } from "../cluster.ts";
import {
  createQueue,
  INPUT,
  messagesIn,
  moveToTail,
  openJobs,
  OUTPUT,
  withoutAcks,
  withoutRecoveryIds,
  work,
} from "../job_steps.ts";
import type { Recovered, Scene } from "../scene.ts";
import { JobChecker, jobOf, type Limit, resultOf } from "./checker.ts";
import type { RecoveryNumbers } from "./recovery_numbers.ts";
import type { Side, Step } from "./steps.ts";

/** More than the clocks of two machines differ, which the manual requires of a failover. */
const FAILOVER_MS = 1_000;
const BUCKETS: Record<string, string> = { input: "/jobs", output: "/results", all: "" };
const HIDDEN_INPUT = /token may not manage its input/;

/** What a step has led to. */
export interface StepOutcome {
  /** `ok` or `refused`, or jobs or results. Results can end with `(waits)` or `(LIMIT)`. */
  readonly summary: string;
  /** What a command has printed. */
  readonly output?: string;
  readonly limit?: Limit | undefined;
}

/** A primary, and a standby that is added when a step first needs it. */
export class Walk {
  readonly #scene: Scene;
  readonly #numbers: RecoveryNumbers;
  readonly #checker = new JobChecker();
  #primary: Recovered;
  #standby: Cluster | undefined;

  private constructor(scene: Scene, numbers: RecoveryNumbers, primary: Recovered) {
    this.#scene = scene;
    this.#numbers = numbers;
    this.#primary = primary;
  }

  static async begin(scene: Scene, numbers: RecoveryNumbers): Promise<Walk> {
    const primary = await scene.addCluster("primary");
    await createQueue(primary);
    await scene.site.pause(FAILOVER_MS);
    return new Walk(scene, numbers, primary);
  }

  /** @param number the step's place in the walk @throws Violation */
  async take({ side, verb, args }: Step, number: number): Promise<StepOutcome> {
    const server = await this.#serverOn(side);
    const [first = "", second] = args;
    switch (verb) {
      case "run":
        return await this.#run(server, args[0], number);
      case "list":
        return { summary: (await messagesIn(server, INPUT)).join(" ") };
      case "restore": {
        const words = `restore /${streamOf(first)} --from ${second} --yes`;
        return await this.#bring(server, first, `${second}`, [words, ...args.slice(2)], server);
      }
      case "copy": {
        const source = await this.#serverOn(side === "primary" ? "standby" : "primary");
        const words = `copy ${nameOf(source)}${BUCKETS[first]} ${nameOf(server)}${BUCKETS[first]}`;
        return await this.#bring(server, first, nameOf(source), [words, ...args.slice(1)]);
      }
      case "add":
        await this.#add(server, first);
        break;
      case "release":
        this.#checker.released(await openJobs(server));
        await moveToTail(server);
        break;
      case "close":
        await server.ursula.stream(INPUT).close();
        break;
      case "delete":
        await server.ursula.stream(streamOf(first)).delete();
        break;
      case "pause":
        await this.#scene.site.pause(FAILOVER_MS);
        break;
      case "backup":
        await this.#scene.succeed(server, `backup --to ${first}`);
        break;
      case "recover":
        this.#numbers.level = second;
        this.#primary = await this.#scene.recover(first, this.#standby);
        this.#checker.recovered(nameOf(this.#primary), this.#numbers.last);
        break;
    }
    return { summary: "ok" };
  }

  async #serverOn(side: Side): Promise<Recovered> {
    if (side === "primary") return this.#primary;
    return this.#standby ??= await this.#scene.addCluster("standby");
  }

  async #add({ ursula }: Recovered, job: string): Promise<void> {
    const input = ursula.stream(INPUT);
    if (!await input.info()) {
      await input.create();
      // Otherwise, the input could look newer than its results on another cluster.
      await this.#scene.site.pause(FAILOVER_MS);
    }
    await input.append(job);
  }

  async #run(server: Recovered, worker: string | undefined, step: number): Promise<StepOutcome> {
    await this.#scene.succeed(server, "subscriptions resume");
    const jobs = await messagesIn(server, INPUT);
    const open = await openJobs(server);
    const errors = open.length === 0
      ? []
      : await work(this.#scene, server, fetchOf(worker), (job) => resultOf(job, step));
    const waits = errors.some((error) => hasCode(error, "output_in_use"));
    const results = await messagesIn(server, OUTPUT);
    const cluster = nameOf(server);
    const limit = this.#checker.check({ step, cluster, worker, jobs, open, results, waits });
    const remark = limit ?? (waits ? "waits" : undefined);
    return { summary: [...results.map(jobOf), ...remark ? [`(${remark})`] : []].join(" "), limit };
  }

  /** Runs a restore or copy into `target`. @param nodes for `--url` */
  async #bring(
    target: Recovered,
    part: string,
    source: string,
    words: readonly string[],
    nodes: Pick<Recovered, "urls"> = { urls: [] },
  ): Promise<StepOutcome> {
    const line = [...words, ...words.includes("--token") ? ["--accept-missing-jobs"] : []].join(
      " ",
    );
    const { code, stdout, stderr } = await this.#scene.start(nodes, line).result;
    const output = stdout + stderr;
    if (BUG.test(output) || code > 1 || output === "") {
      throw new Violation("output", `${line} ends with ${code}, and prints: ${output}`);
    }
    if (code !== 0) return { summary: "refused", output };
    if (words.includes("--dry-run")) return { summary: "ok", output };
    const cluster = nameOf(target);
    if (part !== "output") this.#checker.inputArrived(cluster, source);
    if (words.includes("--token") && HIDDEN_INPUT.test(output)) {
      const lastResult = (await messagesIn(target, OUTPUT)).at(-1);
      this.#checker.warned({ cluster, source, lastResult });
    }
    return { summary: "ok", output };
  }
}

function nameOf({ urls }: Recovered): string {
  return `${urls[0]}`;
}

function streamOf(part: string): string {
  return part === "input" ? INPUT : OUTPUT;
}

function fetchOf(worker: string | undefined): typeof fetch {
  if (worker === "acked") return fetch;
  return worker === "0.7.0" ? withoutRecoveryIds : withoutAcks;
}
