/**
 * A simulated network that can be slow, break and be blocked.
 *
 * It behaves like TCP: a connection never reorders or loses bytes while it exists. But bytes can be
 * delayed, and a connection can end in the middle of a message. Connections between the same nodes
 * have independent delays.
 *
 * @module
 */

import {
  type Connection,
  type ConnectOptions,
  type Network,
  type NetworkAddress,
  NetworkError,
  type NetworkListener,
} from "../../io/mod.ts";
import { NameCache } from "../../io/name_cache.ts";
import type { SimClock } from "./clock.ts";
import { SimEnd } from "./network_end.ts";
import type { SimRandom } from "./random.ts";

/** Random faults. Their probabilities are between 0 and 1, and 0 by default. */
export interface SimNetworkFaults {
  /** An attempt to connect is refused, or hangs. */
  connect: number;
  /** A connection breaks when something is sent, for one or both ends. */
  break: number;
  /** Everything that is sent from then on is delayed by up to `stallMsMax`. */
  stall: number;
}

/** Options of a {@linkcode SimNetwork}. */
export interface SimNetworkOptions {
  readonly clock: SimClock;
  readonly random: SimRandom;
  /** Maximum time for bytes without faults. @default 1 */
  readonly latencyMsMax?: number;
  /** Maximum additional time for delayed bytes. @default 500 */
  readonly stallMsMax?: number;
}

/** A machine with its current process. */
interface Host {
  readonly nodeId: number;
  readonly listeners: Map<number, SimListener[]>;
  readonly ends: Set<SimEnd>;
  /** The number of the current process. */
  life: number;
  isDown: boolean;
  isPaused: boolean;
  /** Connections that a paused process accepts later. */
  backlog: (() => void)[];
}

const EPHEMERAL_PORT = 40_000;
/** The longest write that passes a link with a wrong MTU. */
const SMALL_BYTES_MAX = 1_400;
/** How long a resolver waits for a name server that is silent. */
const DNS_TIMEOUT_MS = 5_000;

/** A simulated {@linkcode Network} for several nodes. The host name of node 2 is `node-2`. */
export class SimNetwork {
  readonly faults: SimNetworkFaults = { connect: 0, break: 0, stall: 0 };
  /** By node: whether its first name server is silent, so that look-ups are `slow`, or all are. */
  readonly dns = new Map<number, "slow" | "down">();
  readonly #options: SimNetworkOptions;
  readonly #hosts = new Map<number, Host>();
  /** Blocked directions, as `from>to`. */
  readonly #cuts = new Set<string>();
  /** Directions that lose large packets. */
  readonly #narrow = new Set<string>();
  readonly #isolated = new Set<number>();
  #hanging: (() => void)[] = [];
  /** Ends that wait until a connection isn't blocked any more. They may be closed. */
  readonly #stalled = new Set<SimEnd>();
  #nextPort = EPHEMERAL_PORT;

  constructor(options: SimNetworkOptions) {
    this.#options = options;
  }

  static hostname(nodeId: number): string {
    return `node-${nodeId}`;
  }

  /** Returns the network for a new process on this node. */
  of(nodeId: number): Network {
    const host = this.#host(nodeId);
    host.isDown = host.isPaused = false;
    const { life } = host;
    this.#retry();
    const names = new NameCache((name) => this.#lookUp(host, life, name), this.#options.clock);
    return {
      resolve: (hostname) => names.resolve(hostname),
      connect: (address, options) => this.#connect(host, life, address, options),
      listen: (address, shared, accept) => this.#listen(host, life, address, shared, accept),
    };
  }

  /**
   * Blocks everything from `from` to `to`, and without `oneWay` also the other direction.
   * Connections hang. With `reset`, existing ones break for both ends.
   */
  cut(from: number, to: number, options: { oneWay?: boolean; reset?: boolean } = {}): void {
    this.#cuts.add(`${from}>${to}`);
    if (!options.oneWay) this.#cuts.add(`${to}>${from}`);
    if (options.reset) this.break(from, to);
  }

  /** Loses large packets from `from` to `to`. A connection hangs at the first one. */
  loseLargePackets(from: number, to: number): void {
    this.#narrow.add(`${from}>${to}`);
  }

  /** Blocks everything between a node and all others, also those that don't exist yet. */
  isolate(nodeId: number): void {
    this.#isolated.add(nodeId);
  }

  /** Ends all blocks. Hanging connections and attempts to connect continue. */
  heal(): void {
    this.#cuts.clear();
    this.#narrow.clear();
    this.#isolated.clear();
    const stalled = [...this.#stalled];
    this.#stalled.clear();
    for (const end of stalled) end.heal();
    this.#retry();
  }

  /** Breaks all connections between two nodes. With `oneSide`, only `one` notices that. */
  break(one: number, other: number, options: { oneSide?: boolean } = {}): void {
    for (const [from, to] of options.oneSide ? [[one, other]] : [[one, other], [other, one]]) {
      const name = SimNetwork.hostname(to as number);
      for (const end of [...this.#host(from as number).ends]) {
        if (end.remote.startsWith(`${name}:`)) end.breakOff();
      }
    }
  }

  /**
   * Ends the process on this node with its listeners and connections. The other ends notice that,
   * except with `silent`: then the machine has no power, and they have to find out themselves.
   */
  kill(nodeId: number, options: { silent?: boolean } = {}): void {
    const host = this.#host(nodeId);
    host.life++;
    host.isDown = options.silent ?? false;
    host.isPaused = false;
    host.backlog = [];
    host.listeners.clear();
    for (const end of [...host.ends]) end.kill();
  }

  /** Pauses the process on this node. It receives nothing until {@linkcode SimNetwork.resume}. */
  pause(nodeId: number): void {
    this.#host(nodeId).isPaused = true;
  }

  /** Continues the process on this node. It receives everything that has arrived. */
  resume(nodeId: number): void {
    const host = this.#host(nodeId);
    host.isPaused = false;
    const backlog = host.backlog;
    host.backlog = [];
    for (const accept of backlog) accept();
    for (const end of [...host.ends]) end.wake();
  }

  connectionsOf(nodeId: number): number {
    return this.#host(nodeId).ends.size;
  }

  #host(nodeId: number): Host {
    let host = this.#hosts.get(nodeId);
    if (host === undefined) {
      const [listeners, ends] = [new Map(), new Set<SimEnd>()];
      host = { nodeId, listeners, ends, life: 0, isDown: false, isPaused: false, backlog: [] };
      this.#hosts.set(nodeId, host);
    }
    return host;
  }

  #listen(
    host: Host,
    life: number,
    { hostname, port: asked }: NetworkAddress,
    shared: boolean,
    accept: (connection: Connection) => void,
  ): Promise<NetworkListener> {
    if (life !== host.life) return new Promise(() => {});
    const port = asked === 0 ? this.#nextPort++ : asked;
    const there = host.listeners.get(port) ?? [];
    if (there.some((listener) => !listener.shared || !shared)) {
      const name = `${hostname}:${port}`;
      return Promise.reject(new NetworkError("in_use", name, "address already in use"));
    }
    const listener: SimListener = {
      hostname,
      port,
      shared,
      accept,
      close: () => {
        const left = host.listeners.get(port)?.filter((one) => one !== listener) ?? [];
        if (left.length > 0) host.listeners.set(port, left);
        else host.listeners.delete(port);
        return Promise.resolve();
      },
    };
    host.listeners.set(port, [...there, listener]);
    return Promise.resolve(listener);
  }

  /** The address of a host is its name. */
  #lookUp(host: Host, life: number, hostname: string): Promise<readonly string[]> {
    const fault = this.dns.get(host.nodeId);
    if (fault === undefined) return Promise.resolve([hostname]);
    return new Promise((resolve, reject) => {
      this.#after(DNS_TIMEOUT_MS, () => {
        if (life !== host.life) return;
        if (fault === "slow") resolve([hostname]);
        else reject(new Error("EAI_AGAIN"));
      });
    });
  }

  #connect(
    from: Host,
    life: number,
    address: NetworkAddress,
    { signal }: ConnectOptions = {},
  ): Promise<Connection> {
    const name = `${address.hostname}:${address.port}`;
    const nodeId = /^node-(\d+)$/.exec(address.hostname)?.[1];
    const to = nodeId === undefined ? undefined : this.#host(Number(nodeId));
    return new Promise((resolve, reject) => {
      const refuse = (detail: string) => reject(new NetworkError("unreachable", name, detail));
      const attempt = () => {
        if (life !== from.life) return;
        if (signal?.aborted) return refuse("the attempt was abandoned");
        if (to === undefined) return refuse("no such host");
        const isCut = this.#isCut(from, to) || this.#isCut(to, from);
        if (isCut || to.isDown) return void this.#hanging.push(attempt);
        const { random } = this.#options;
        if (random.chance(this.faults.connect)) {
          return random.chance(0.5) ? refuse("no route to host") : undefined;
        }
        const listeners = to.listeners.get(address.port);
        const listener = listeners?.[random.below(listeners.length)];
        if (listener === undefined) {
          return reject(new NetworkError("refused", name, "connection refused"));
        }
        const end = this.#join(from, to, address.port, listener);
        this.#after(this.#latencyMs(), () => {
          if (life === from.life) resolve(end);
        });
      };
      this.#after(this.#latencyMs(), attempt);
    });
  }

  #join(from: Host, to: Host, port: number, listener: SimListener): SimEnd {
    const dialled = this.#end(from, to, port);
    const accepted = this.#end(to, from, this.#nextPort++);
    SimEnd.join(dialled, accepted);
    const { life } = to;
    const accept = () => {
      if (life === to.life) listener.accept(accepted);
    };
    if (to.isPaused) to.backlog.push(accept);
    else accept();
    return dialled;
  }

  #end(host: Host, other: Host, port: number): SimEnd {
    const { clock, random } = this.#options;
    const end: SimEnd = new SimEnd(`${SimNetwork.hostname(other.nodeId)}:${port}`, {
      latencyMs: () => {
        if (random.chance(this.faults.break)) this.#breakSoon(end);
        return this.#latencyMs();
      },
      isCut: (bytes) =>
        this.#isCut(host, other) ||
        (bytes > SMALL_BYTES_MAX && this.#narrow.has(`${host.nodeId}>${other.nodeId}`)),
      isPaused: () => host.isPaused,
      isDown: () => host.isDown,
      after: (delayMs, callback) => this.#after(delayMs, callback),
      below: (bound) => random.below(bound),
      chance: (probability) => random.chance(probability),
      onStall: () => this.#stalled.add(end),
      onGone: () => host.ends.delete(end),
    }, () => clock.monotonicMs());
    host.ends.add(end);
    return end;
  }

  /** One end notices that the connection is broken, the other one later or when it sends. */
  #breakSoon(end: SimEnd): void {
    const isBoth = this.#options.random.chance(0.5);
    this.#after(this.#latencyMs(), () => isBoth ? end.breakBoth() : end.breakOff());
  }

  #latencyMs(): number {
    const { random, latencyMsMax = 1, stallMsMax = 500 } = this.#options;
    const stallMs = random.chance(this.faults.stall) ? random.next() * stallMsMax : 0;
    return random.next() * latencyMsMax + stallMs;
  }

  #isCut(from: Host, to: Host): boolean {
    if (from !== to && (this.#isolated.has(from.nodeId) || this.#isolated.has(to.nodeId))) {
      return true;
    }
    return this.#cuts.size > 0 && this.#cuts.has(`${from.nodeId}>${to.nodeId}`);
  }

  #retry(): void {
    const hanging = this.#hanging;
    this.#hanging = [];
    for (const attempt of hanging) this.#after(this.#latencyMs(), attempt);
  }

  #after(delayMs: number, callback: () => void): void {
    this.#options.clock.setTimer(delayMs, callback);
  }
}

interface SimListener extends NetworkListener {
  readonly shared: boolean;
  readonly accept: (connection: Connection) => void;
}
