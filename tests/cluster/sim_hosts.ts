/**
 * Nodes on the machines of the simulator. They get the same flags as processes, and have the
 * product's sizes and times, but only one shard.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Connection, type Network, pause } from "../../io/mod.ts";
import { parseFlags } from "../../node/config/cli.ts";
import { resolveConfig } from "../../node/config/resolve.ts";
import { ADMIN_PORT, CLIENT_PORT } from "../sim/host.ts";
import { SimNetwork } from "../sim/network.ts";
import { DATA_DIRECTORY, PEER_PORT, SECRET } from "../sim/node_setup.ts";
import { drawPlan, type Plan } from "../sim/plan.ts";
import { SimRandom } from "../sim/random.ts";
import { describe, SimNode, type SimNodeWorld } from "../sim/sim_node.ts";
import type { Host, Hosts, HostsOptions, Program } from "./hosts.ts";
import { type Address, Wire } from "./link.ts";

/** A node with its own configuration only takes these values from its plan. */
const PLAN: Plan = {
  ...drawPlan(new SimRandom(1), 1),
  journals: 1,
  diskLatencyMsMax: 1,
  cold: undefined,
};
/** A slow connection transfers this much at a time, so that others get their turn. */
const PART_BYTES = 64 << 10;
const LOOK_MS = 5;

/** The machines of all clusters of a test, and what they share. */
export class SimMachines {
  readonly world: SimNodeWorld & { readonly network: ShapedNetwork };
  readonly all: SimHost[] = [];

  constructor(world: Omit<SimNodeWorld, "network">) {
    const network = new ShapedNetwork(world, (hostname) => this.at(hostname));
    this.world = { ...world, network };
  }

  at(hostname: string): SimHost | undefined {
    return this.all.find(({ node }) => node.hostname === hostname);
  }

  /** Adds the machines of a cluster. */
  add({ count, memory }: HostsOptions): Hosts {
    const { network } = this.world;
    const all = Array.from({ length: count }, () => {
      const host = new SimHost(this.all.length + 1, this.world, memory);
      this.all.push(host);
      return host;
    });
    const at = (id: number) => all[id - 1] ?? assert.fail(`there is no node ${id}`);
    return {
      all,
      wires: all.flatMap(({ wires }) => [wires.out, wires.in]),
      route: (_, to) => at(to).peer,
      delay(a, b, ms) {
        at(a).delaysMs.set(at(b), ms);
        at(b).delaysMs.set(at(a), ms);
      },
      cut: (a, b, oneWay) => network.cut(at(a).node.id, at(b).node.id, { oneWay }),
      heal: () => network.heal(),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    };
  }
}

/** A simulated machine. */
export class SimHost implements Host {
  readonly node: SimNode;
  readonly address: Address;
  readonly admin: Address;
  readonly peer: Address;
  readonly dataDir = DATA_DIRECTORY;
  readonly wires = { out: new Wire(), in: new Wire() };
  /** Additional time for data to other machines. */
  readonly delaysMs = new Map<SimHost, number>();
  readonly #world: SimNodeWorld;
  readonly #memory: boolean;
  #log = "";
  #alive = false;

  constructor(machine: number, world: SimNodeWorld, memory: boolean) {
    this.#world = world;
    this.#memory = memory;
    this.node = new SimNode(
      machine,
      PLAN,
      { ...world, random: world.random.fork() },
      {
        onGroup: () => {},
        onUp: () => {},
        onLine: (_, level, line) => level === "debug" || this.#say(`${level} ${line}`),
        onFatal: (_, reason) => this.#fail(reason),
      },
    );
    const { hostname } = this.node;
    this.address = { hostname, port: CLIENT_PORT };
    this.admin = { hostname, port: ADMIN_PORT };
    this.peer = { hostname, port: PEER_PORT };
  }

  get disk() {
    return this.node.disk;
  }

  get alive(): boolean {
    return this.#alive;
  }

  async start({ args, env, command }: Program): Promise<void> {
    assert.equal(command, undefined, "a simulation can't run another program");
    const { node, address: { hostname } } = this;
    const from = this.#log.length;
    this.#alive = true;
    const { config } = await resolveConfig({
      flags: parseFlags([
        ...["--listen", `${hostname}:${CLIENT_PORT}`, "--admin-host", hostname],
        ...(this.#memory ? ["--raft-memory"] : ["--data-dir", this.dataDir]),
        ...args,
        ...["--core-count", "1"],
      ]),
      env: { URSULA_CLUSTER_SECRET: SECRET, ...env },
      readFile: (path) => Promise.reject(new Error(`a simulated node has no ${path}`)),
      machine: { cores: 1, home: undefined },
    });
    node.config = config;
    node.start().catch((reason) => this.#fail(reason));
    while (this.alive && node.serverAt(ADMIN_PORT) === undefined) {
      await pause(this.#world.clock, LOOK_MS);
    }
    if (!this.alive) throw new Error(`the server did not start:\n${this.#log.slice(from)}`);
  }

  async stop(): Promise<void> {
    await this.node.stop();
    this.#alive = false;
    assert.ifError(this.node.fatal);
  }

  kill(): Promise<void> {
    if (this.node.machine.paused) this.node.resume();
    if (this.node.running) this.node.kill();
    this.#alive = false;
    return Promise.resolve();
  }

  pause(): void {
    this.node.pause();
  }

  continue(): void {
    this.node.resume();
  }

  remove(path: string): Promise<void> {
    return Promise.resolve(this.disk.removeAll(path));
  }

  move(from: string, to: string): Promise<void> {
    return Promise.resolve(this.disk.moveAll(from, to));
  }

  save(): Promise<() => Promise<void>> {
    const copy = this.disk.copy();
    return Promise.resolve(() => Promise.resolve(this.node.putBack(copy)));
  }

  log(): Promise<string> {
    return Promise.resolve(this.#log);
  }

  #say(line: string): void {
    this.#log += `${this.#world.clock.monotonicMs().toFixed(0)} ${line}\n`;
  }

  #fail(reason: unknown): void {
    this.#say(`exits: ${describe(reason)}`);
    this.#alive = false;
  }
}

/** A network whose connections obey the wires and delays of their machines. */
class ShapedNetwork extends SimNetwork {
  readonly #world: Pick<SimNodeWorld, "clock">;
  readonly #hostAt: (hostname: string) => SimHost | undefined;

  constructor(
    { clock, random }: Pick<SimNodeWorld, "clock" | "random">,
    hostAt: (hostname: string) => SimHost | undefined,
  ) {
    super({ clock, random: random.fork() });
    this.#world = { clock };
    this.#hostAt = hostAt;
  }

  override of(machine: number): Network {
    const network = super.of(machine);
    const shaped = (connection: Connection) => this.#shaped(machine, connection);
    return {
      ...network,
      connect: async (...given) => shaped(await network.connect(...given)),
      listen: (address, shared, accept) =>
        network.listen(address, shared, (connection) => accept(shaped(connection))),
    };
  }

  #shaped(machine: number, connection: Connection): Connection {
    const { clock } = this.#world;
    const { remote } = connection;
    const near = this.#hostAt(SimNetwork.hostname(machine)) ?? assert.fail();
    const far = this.#hostAt(remote.slice(0, remote.indexOf(":"))) ?? assert.fail();
    return {
      remote,
      read: (into) => connection.read(into),
      close: () => connection.close(),
      async write(bytes) {
        let delayMs = near.delaysMs.get(far) ?? 0;
        for (let at = 0; at < bytes.length; at += PART_BYTES, delayMs = 0) {
          const part = bytes.subarray(at, at + PART_BYTES);
          const dueMs = Math.max(near.wires.out.pass(part.length), far.wires.in.pass(part.length));
          const waitMs = dueMs + delayMs - clock.monotonicMs();
          if (waitMs > 0) await pause(clock, waitMs);
          await connection.write(part);
        }
      },
    };
  }
}
