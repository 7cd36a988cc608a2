import { Ursula } from "../../../client/mod.ts";
import { connect, type Connection } from "../../../client/transport/connection.ts";
import { inOwnProcess } from "../../fixtures/worker_process.ts";
import { ReplicaChecker } from "../check/replicas.ts";
import { LITTLE_MEMORY_BYTES } from "../features/memory.ts";
import { peerList } from "../node_setup.ts";
import { clientUrl, type Site } from "../operator/site.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";
import type { CopiesPlan } from "./plan.ts";

/** Longer than a run, so that the story decides which backup is the newest. */
const BACKUP_MS = 3_600_000;
const SETTLED_MS = 30_000;

/** One of the clusters of a site, with clients that repeat requests until they have a response. */
export class Cluster {
  readonly name: string;
  readonly machines: readonly SimNode[];
  readonly urls: readonly string[];
  readonly replicas = new ReplicaChecker();
  readonly ursula: Ursula;
  readonly connection: Connection;
  readonly #site: Site;
  readonly #groups: number;

  constructor(site: Site, plan: CopiesPlan, name: "primary" | "standby") {
    const { nodes, groups } = name === "primary" ? plan : plan.standby;
    const ids = Array.from({ length: nodes }, (_, at) => site.machines.length + at + 1);
    this.name = name;
    this.#site = site;
    this.#groups = groups;
    this.machines = ids.map(() =>
      site.addMachine({
        clusterId: name,
        raftPeers: nodes > 1 ? peerList(ids) : undefined,
        raftGroupCount: groups,
        backupIntervalMs: BACKUP_MS,
        ...plan.coldBackend === "s3" && { coldS3Bucket: name },
        ...plan.strain === "full" && { maxMemoryBytes: LITTLE_MEMORY_BYTES },
      }, this.replicas)
    );
    this.urls = this.machines.map(clientUrl);
    this.ursula = inOwnProcess(new Ursula(this.urls, { retryMs: Infinity }));
    this.connection = connect(this.urls, { retryMs: Infinity });
  }

  /** Starts the machines that are off, and waits until all replicas are up to date. */
  async settle(): Promise<void> {
    for (const machine of this.machines) this.#site.start(machine);
    if (await this.#site.until(() => this.#isSettled(), SETTLED_MS)) return;
    throw new Violation("progress", `the ${this.name} doesn't settle`);
  }

  /** Makes each commit take at least so long, so that requests overlap with uncommitted entries. */
  slowDown(syncMs: number): void {
    for (const { disk } of this.machines) disk.syncMsMin = syncMs;
  }

  /** @throws Violation if a replica isn't what its log says */
  async compareReplicas(): Promise<void> {
    await this.settle();
    await this.replicas.compare(this.machines.flatMap(({ groups }) => groups));
  }

  #isSettled(): boolean {
    const replicas = this.machines.flatMap(({ members }) => members);
    return this.machines.every(({ runtime }) => runtime !== undefined) &&
      replicas.length === this.#groups * this.machines.length &&
      replicas.filter(({ leads, ready }) => leads && ready).length === this.#groups &&
      replicas.every((replica) => this.replicas.isCurrent(replica));
  }
}
