/**
 * The machines of a run with an operator, and what can be done to them by hand.
 *
 * @module
 */

import { pause } from "../../../io/mod.ts";
import type { ConfigInput } from "../../../node/mod.ts";
import { SimClock } from "../clock.ts";
import { ReplicaChecker } from "../check/replicas.ts";
import { SimBuckets } from "../cold_store.ts";
import type { FeatureWorld } from "../features/feature.ts";
import { Receiver } from "../features/receiver.ts";
import { ADMIN_PORT, CLIENT_PORT } from "../host.ts";
import { SimHttp } from "../http.ts";
import { SimNetwork } from "../network.ts";
import { PEER_PORT } from "../node_setup.ts";
import type { SimRandom } from "../random.ts";
import { describe, SimNode } from "../sim_node.ts";
import type { Outcome } from "../simulation.ts";
import { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";
import { type OperatorPlan, optionsOf } from "./plan.ts";

/** How often somebody looks who waits for something. */
const LOOK_MS = 50;
/** Maximum number of events without time passing. More mean an endless loop. */
const EVENTS_AT_ONCE_MAX = 20_000;

/** All machines, and the networks between them and their users. */
export class Site implements FeatureWorld {
  readonly plan: OperatorPlan;
  readonly clock = new SimClock();
  readonly trace: Trace;
  readonly network: SimNetwork;
  readonly http: SimHttp;
  /** Only watches the first cluster, since a recovered one doesn't begin with an empty log. */
  readonly replicas = new ReplicaChecker();
  /** Every machine that there has ever been. */
  readonly machines: SimNode[] = [];
  /** Machines that the operator has taken out of service. */
  readonly retired = new Set<SimNode>();
  /** Members whose disk was put back to an earlier state. */
  readonly outdated = new Set<string>();
  /** The options and the release with which a new machine is set up. */
  options: ConfigInput;
  commandVersion: number | undefined;
  /** The files that a new machine gets, by their paths. */
  readonly files = new Map<string, string>();
  isRecovered = false;
  draining = false;
  failure: Error | undefined;
  readonly #random: SimRandom;
  readonly buckets: SimBuckets;
  readonly #receiver = new Receiver(this);
  readonly #startedMs = new Map<SimNode, number>();

  constructor(
    plan: OperatorPlan,
    random: SimRandom,
    print?: (line: string) => void,
  ) {
    const { clock } = this;
    const trace = this.trace = new Trace(clock, print);
    this.plan = plan;
    this.options = optionsOf(plan);
    this.commandVersion = plan.commandVersion;
    this.#random = random;
    const latencyMsMax = plan.cluster?.latencyMsMax;
    this.network = new SimNetwork({ clock, random: random.fork(), latencyMsMax });
    this.buckets = new SimBuckets({
      clock,
      random: random.fork(),
      latencyMsMax: 20,
      noise: plan.storeNoise,
    });
    const hostOf = (name: string) => this.at(name);
    this.http = new SimHttp({ clock, random: random.fork(), hostOf, trace, latencyMsMax });
  }

  get nowMs(): number {
    return this.clock.monotonicMs();
  }

  /** The machines that should run. */
  get inService(): SimNode[] {
    return this.machines.filter((machine) => !this.retired.has(machine));
  }

  get urls(): string[] {
    return this.inService.map(clientUrl);
  }

  at(hostname: string): SimNode | undefined {
    return this.machines.find((machine) => machine.hostname === hostname);
  }

  /** The machine whose disk has a member's data. Undefined if that is lost. */
  holderOf(member: string): SimNode | undefined {
    if (this.outdated.has(member)) return undefined;
    const holder = this.machines.find((machine) => !machine.isWiped && machine.member === member);
    return this.plan.isMemory && holder?.ending ? undefined : holder;
  }

  receive(handle: (request: Request) => Promise<Response>): string {
    return this.#receiver.receive(handle);
  }

  /** Whether a machine serves, and isn't cut off. */
  isUp(machine: SimNode | undefined): boolean {
    return machine?.runtime !== undefined && !this.http.unreachable.has(machine.hostname);
  }

  /** When the last process on a machine began. */
  startedMs(machine: SimNode): number {
    return this.#startedMs.get(machine) ?? 0;
  }

  /** Adds a machine with an empty disk, without starting it. @param replicas of its cluster */
  addMachine(options: ConfigInput, replicas = this.replicas): SimNode {
    const { clock, network, trace } = this;
    const world = { clock, network, trace, buckets: this.buckets, random: this.#random.fork() };
    const machine: SimNode = new SimNode(this.machines.length + 1, this.plan, world, {
      onStart: () => {
        this.#startedMs.set(machine, this.nowMs);
        machine.isWiped ||= this.plan.isMemory;
      },
      webhooks: (clock) => this.#receiver.webhooks(clock),
      onGroup: ({ formation }, group) => this.isRecovered || replicas.attach(group, formation),
      onState: ({ formation }, state) => this.isRecovered || replicas.replaying(state, formation),
      onFatal: ({ id, member }, reason) => {
        if (!this.outdated.has(member)) {
          this.fail(new Violation("life", `machine ${id}: ${reason}`));
        } // As systemd does.
        else clock.setTimer(1_000, () => this.start(machine));
      },
      // From now on, `member` names the new data directory.
      onUp: () => machine.isWiped = false,
    });
    const zone = this.plan.zones === 0 ? undefined : `zone-${machine.id % this.plan.zones}`;
    machine.options = { zone, ...this.options, ...options };
    machine.commandVersion = this.commandVersion;
    for (const [path, text] of this.files) machine.files.set(path, text);
    this.machines.push(machine);
    return machine;
  }

  /** Starts a machine's server unless it runs. It may have to wait long for its cluster. */
  start(machine: SimNode): void {
    if (machine.running) return;
    machine.start().catch((reason) => {
      this.fail(new Violation("life", `machine ${machine.id} doesn't start: ${describe(reason)}`));
    });
  }

  /** Does what `systemctl restart` does. */
  async restart(machine: SimNode): Promise<void> {
    await machine.stop();
    if (!this.retired.has(machine)) this.start(machine);
  }

  pause(ms: number): Promise<void> {
    return pause(this.clock, ms);
  }

  /** Waits until something holds, for `limitMs` at most. Returns whether it does. */
  async until(holds: () => boolean, limitMs: number, lookMs = LOOK_MS): Promise<boolean> {
    const endMs = this.nowMs + limitMs;
    while (!holds() && this.nowMs < endMs) await this.pause(lookMs);
    return holds();
  }

  /** Runs events until `work` has completed or something has failed, and calls `look` after each. */
  async drive(work: Promise<void>, limitMs: number, look: () => void): Promise<void> {
    let isOver = false;
    work.catch((error) => this.fail(error)).then(() => isOver = true);
    let [nowMs, events] = [0, 0];
    while (!isOver && this.failure === undefined) {
      if (!await this.clock.step()) await this.clock.run(1);
      if (this.nowMs !== nowMs) [nowMs, events] = [this.nowMs, 0];
      if (++events > EVENTS_AT_ONCE_MAX) {
        throw new Violation("progress", `${events} events without time going by`);
      }
      if (nowMs > limitMs) {
        throw new Violation("progress", `the run isn't over after ${limitMs} ms`);
      }
      look();
    }
  }

  /** Kills all machines, and returns the result of the run. */
  end(seed: number): Outcome {
    const { failure, plan, trace } = this;
    if (failure !== undefined) trace.line(`failed: ${failure.message}`);
    for (const machine of this.machines) {
      if (machine.running) machine.kill();
      trace.disk(machine.disk);
    }
    return { seed, plan, digest: trace.digest(), failure, tail: trace.tail() };
  }

  fail(error: unknown): void {
    this.failure ??= error instanceof Error ? error : new Error(String(error));
  }
}

export function clientUrl({ hostname }: SimNode): string {
  return `http://${hostname}:${CLIENT_PORT}`;
}

export function adminUrl({ hostname }: SimNode): string {
  return `http://${hostname}:${ADMIN_PORT}`;
}

/** The value of `--join` that names a machine. */
export function peerAddress({ hostname }: SimNode): string {
  return `${hostname}:${PEER_PORT}`;
}
