import { Ursula } from "../../../client/mod.ts";
import type { ServerRequest } from "../../../client/transport/request.ts";
import { inOwnProcess } from "../../fixtures/worker_process.ts";
import { type SimCommand, type SimCommandOptions, SimCtl } from "../ctl.ts";
import { COPY, copyFolder } from "../operator/recoveries.ts";
import { clientUrl, type Site } from "../operator/site.ts";
import type { SimRandom } from "../random.ts";
import { Violation } from "../violation.ts";
import { Cluster } from "./cluster.ts";
import type { CopiesPlan } from "./plan.ts";

const LOOK_MS = 250;
const PATIENCE_MS = 60_000;

/** A server that was recovered from a backup. No checker knows its log. */
export type Recovered = Pick<Cluster, "urls" | "ursula">;

/** What the parts of a run with restores or copies share. */
export class Scene {
  readonly site: Site;
  readonly plan: CopiesPlan;
  readonly random: SimRandom;
  readonly clusters: Cluster[] = [];
  /** By label: the request with which a producer has sent a message. */
  readonly requests = new Map<string, ServerRequest>();
  /** By label and time: the id of an event in the stream where it was seen first. */
  readonly ids = new Map<string, string>();
  /** The steps that a walk has begun, for the report of a failure. */
  readonly steps: string[] = [];
  readonly #ctl: SimCtl;
  #labels = 0;

  constructor(site: Site, plan: CopiesPlan, random: SimRandom) {
    this.site = site;
    this.plan = plan;
    this.random = random;
    this.#ctl = new SimCtl({ clock: site.clock, random: random.fork(), trace: site.trace });
  }

  async addCluster(name: "primary" | "standby"): Promise<Cluster> {
    const cluster = new Cluster(this.site, this.plan, name);
    this.clusters.push(cluster);
    await cluster.settle();
    return cluster;
  }

  /**
   * Turns the clusters off for good, and recovers a single server from a fresh copy of a folder.
   *
   * @param survivor a cluster that keeps running
   */
  async recover(folder: string, survivor?: Cluster): Promise<Recovered> {
    const { site, plan } = this;
    this.clusters.length = 0;
    if (survivor) this.clusters.push(survivor);
    for (const machine of site.machines) {
      if (machine.running && !survivor?.machines.includes(machine)) machine.cutPower();
    }
    site.isRecovered = true;
    const machine = site.addMachine({
      clusterId: "primary",
      raftPeers: undefined,
      raftGroupCount: plan.groups,
      recover: COPY,
      ...plan.coldBackend === "s3" && { coldS3Bucket: this.label("recovered") },
    });
    await copyFolder({ disk: this.#ctl.disk, path: `/${folder}` }, machine.disk);
    site.start(machine);
    await this.untilNone("the recovery doesn't end", () => machine.runtime ? [] : [folder]);
    const urls = [clientUrl(machine)];
    return { urls, ursula: inOwnProcess(new Ursula(urls, { retryMs: Infinity })) };
  }

  /** Returns a text such as `job-17`, which is unique in the run. */
  label(kind: string): string {
    return `${kind}-${this.#labels++}`;
  }

  /** Starts `ursulactl` with the nodes of a cluster. */
  start({ urls }: Pick<Cluster, "urls">, line: string, options?: SimCommandOptions): SimCommand {
    return this.#ctl.start([...line.split(" "), ...urls.flatMap((url) => ["--url", url])], options);
  }

  /** Runs a command that has to succeed, and returns its output. */
  async succeed(cluster: Pick<Cluster, "urls">, line: string): Promise<string> {
    const { code, stdout, stderr } = await this.start(cluster, line).result;
    if (code !== 0) throw new Violation("progress", `${line} fails: ${stdout}${stderr}`);
    return stdout;
  }

  /** Each of these with a probability. */
  some<T>(among: readonly T[], probability: number): T[] {
    return among.filter(() => this.random.chance(probability));
  }

  /** Waits for a random time. */
  pause(msMax: number): Promise<void> {
    return this.site.pause(this.random.next() * msMax);
  }

  /** Waits until a list is empty. @throws Violation with what is left in it */
  async untilNone(what: string, list: () => string[] | Promise<string[]>): Promise<void> {
    const { site } = this;
    for (const endMs = site.nowMs + PATIENCE_MS;; await site.pause(LOOK_MS)) {
      const left = await list();
      if (left.length === 0) return;
      if (site.nowMs > endMs) throw new Violation("progress", `${what}: ${left}`);
    }
  }

  /** Lets the run fail as soon as `work` does, even if nobody waits for it yet. */
  spawn(work: Promise<unknown>): Promise<unknown> {
    return work.catch((error) => this.site.fail(error));
  }
}
