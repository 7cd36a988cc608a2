/**
 * One run in which a caller floods a node with writes. Simulated work takes no time, so slow disks
 * make the writes pile up. Nothing else fails, because an election may reorder and reject writes.
 *
 * @module
 */

import { Ursula } from "../../../client/mod.ts";
import { SimProcess, simulateGlobals } from "../globals.ts";
import { peerList } from "../node_setup.ts";
import { drawOperatorPlan, type OperatorPlan } from "../operator/plan.ts";
import { Site } from "../operator/site.ts";
import { oneOf } from "../plan.ts";
import { SimRandom } from "../random.ts";
import type { Outcome } from "../simulation.ts";
import { Violation } from "../violation.ts";
import { checkOrder, checkStored, type Stored, titleOf } from "./check.ts";
import { TEXT, Writer } from "./writer.ts";

const MIB = 2 ** 20;
/** Time for the leaders to settle. */
const SETTLE_MS = 10_000;
const RUN_MS_MAX = 120_000;
const BURSTS = 10;
const REQUESTS_PER_BURST = 100;
/** A quiet write may take this many syncs: two until a slot is free, two of its own, and one spare. */
const QUIET_SYNCS_MAX = 5;

/** Both callers write to this stream. It gets most of the flood, and stays open. */
const SHARED = "/flood/shared";
const QUIET = "/flood/quiet";
/** These streams are closed at the end of the flood. */
const CLOSING = ["/flood/a", "/flood/b", "/flood/c"];
const PATHS = [SHARED, QUIET, ...CLOSING];

/** What the seed of a flood decides before it begins. */
export interface FloodPlan extends OperatorPlan {
  /** The duration of a sync during the flood. */
  readonly syncMs: number;
  /** Multi-write items fill the queue at a fraction of the cost of requests. */
  readonly itemsPerBurst: number;
  readonly pauseMsMax: number;
  /** With little memory, the queue is full before its writes time out. */
  readonly maxMemoryBytes: number;
}

/** Changes for a run. */
export interface FloodOptions {
  /** Parts of the plan that don't depend on the seed. */
  readonly plan?: Partial<FloodPlan>;
  readonly print?: ((line: string) => void) | undefined;
}

/** Runs the simulation of a flood for a seed. `results` counts the writes by their result. */
export async function simulateFlood(
  seed: number,
  { plan: given, print }: FloodOptions = {},
): Promise<Outcome & { readonly results: Readonly<Record<string, number>> }> {
  const random = new SimRandom(seed), plan = { ...drawFloodPlan(random.fork()), ...given };
  const site = new Site(plan, random.fork(), print), { clock, http } = site;
  site.trace.line(JSON.stringify(plan));
  using _globals = simulateGlobals({ clock, random: random.fork(), fetch: http.fetch });
  const flood = new Flood(site, plan, random.fork());
  await site.drive(flood.run(), RUN_MS_MAX, () => {
    if (site.replicas.failure !== undefined) throw site.replicas.failure;
  }).catch((error) => site.fail(error));
  const results: Record<string, number> = {};
  for (const { result } of flood.writers.flatMap(({ writes }) => writes)) {
    results[result] = (results[result] ?? 0) + 1;
  }
  site.trace.line(`results: ${JSON.stringify(results)}`);
  return { ...site.end(seed), results };
}

function drawFloodPlan(random: SimRandom): FloodPlan {
  return {
    ...drawOperatorPlan(random.fork(), oneOf(random, [1, 3])),
    coldBackend: "none",
    commandVersion: undefined,
    isMemory: false,
    // New segments and snapshots would add syncs to the time of a write.
    segmentBytes: 4 * MIB,
    snapshotLogBytesMin: 4 * MIB,
    hotBytesMax: undefined,
    // In a cluster, a body that is sent ahead of its command can be overtaken after its admission.
    largeBodyBytes: undefined,
    // With even slower disks, leaders step down.
    syncMs: oneOf(random, [200, 400, 400]),
    itemsPerBurst: oneOf(random, [100, 400, 400]),
    pauseMsMax: oneOf(random, [20, 200]),
    maxMemoryBytes: oneOf(random, [128, 2048, 2048]) * MIB,
  };
}

class Flood {
  readonly writers: Writer[] = [];
  readonly #site: Site;
  readonly #plan: FloodPlan;
  readonly #random: SimRandom;
  #isOver = false;

  constructor(site: Site, plan: FloodPlan, random: SimRandom) {
    this.#site = site;
    this.#plan = plan;
    this.#random = random;
  }

  async run(): Promise<void> {
    const site = this.#site, { nodes, maxMemoryBytes, syncMs } = this.#plan;
    const ids = Array.from({ length: nodes }, (_, at) => at + 1);
    const options = { raftPeers: nodes > 1 ? peerList(ids) : [], maxMemoryBytes };
    await Promise.all(ids.map(() => site.addMachine(options).start()));
    const ursula = new Ursula(site.urls), contentType = TEXT["content-type"];
    for (const path of PATHS) await ursula.stream(path.slice(1)).create({ contentType });
    await site.pause(SETTLE_MS);
    const url = oneOf(this.#random, site.urls);
    for (const { disk } of site.machines) disk.syncMsMin = syncMs;
    const quiet = site.urls.map((via) => this.#writeQuietly(via));
    await Promise.all([this.#flood(url), this.#probe(url), ...quiet]);
    for (const { disk } of site.machines) disk.syncMsMin = 0;
    // A rejected write that was left in a queue would be stored by then.
    await site.pause(QUIET_SYNCS_MAX * syncMs);
    for (const path of PATHS) {
      const stored = await read(url + path);
      for (const { writes } of this.writers) {
        const own = writes.filter((write) => write.path === path);
        checkStored(own, stored);
        checkOrder(own, stored);
      }
    }
  }

  async #flood(url: string): Promise<void> {
    const random = this.#random, { itemsPerBurst, pauseMsMax } = this.#plan;
    const writers = [this.#connect("greedy", url), this.#connect("greedy", url)];
    const anyPath = () => random.chance(0.7) ? SHARED : oneOf(random, CLOSING);
    const sent: Promise<unknown>[] = [];
    for (let burst = 0; burst < BURSTS; burst++) {
      for (let count = 0; count < REQUESTS_PER_BURST; count++) {
        const writer = oneOf(random, writers), path = anyPath();
        const kind = count === 0
          ? "large"
          : oneOf(random, ["append", "producer", "batch"] as const);
        sent.push(kind === "batch" ? writer.sendBatch(path) : writer.send(kind, path));
      }
      sent.push(oneOf(random, writers).sendItems(Array.from({ length: itemsPerBurst }, anyPath)));
      await this.#site.pause(random.next() * pauseMsMax);
    }
    sent.push(...CLOSING.map((path) => oneOf(random, writers).send("close", path)));
    await Promise.all(sent);
    this.#isOver = true;
  }

  /** Sends one append at a time. Each has to succeed without waiting for the flood to drain. */
  async #writeQuietly(url: string): Promise<void> {
    const site = this.#site, random = this.#random, writer = this.#connect("quiet", url);
    while (!this.#isOver) {
      await site.pause(random.next() * this.#plan.syncMs);
      const beganMs = site.nowMs;
      const write = await writer.send("append", oneOf(random, [QUIET, SHARED]));
      const tookMs = Math.round(site.nowMs - beganMs);
      if (write.result === "ok" && tookMs <= QUIET_SYNCS_MAX * this.#plan.syncMs) continue;
      const what = `${titleOf(write)} through ${url} got ${write.result} after ${tookMs} ms`;
      throw new Violation("quiet caller", what);
    }
  }

  /** Checks the node's health like a load balancer, from an address of its own. */
  async #probe(url: string): Promise<void> {
    const balancer = new SimProcess("balancer");
    while (!this.#isOver) {
      await this.#site.pause(this.#random.next() * 1_000);
      const path = oneOf(this.#random, ["/healthz", "/readyz"]);
      const response = await balancer.run(() => fetch(url + path)), text = await response.text();
      if (!response.ok) throw new Violation("probe", `${url}${path} says ${text}`);
    }
  }

  #connect(caller: string, url: string): Writer {
    const name = `${caller}-${this.writers.length}`;
    const writer = new Writer(name, this.#site.http, new SimProcess(caller), url);
    this.writers.push(writer);
    return writer;
  }
}

async function read(url: string): Promise<Stored> {
  for (let offset: string | null = "-1", text = "";;) {
    const response: Response = await fetch(`${url}?offset=${offset}`), { headers } = response;
    if (!response.ok) throw new Violation("stored", `${url} says ${await response.text()}`);
    text += await response.text();
    offset = headers.get("stream-next-offset");
    if (!headers.has("stream-up-to-date")) continue;
    return { names: text.match(/\S+/g) ?? [], isClosed: headers.has("stream-closed") };
  }
}
