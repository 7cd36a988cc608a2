/**
 * A TCP proxy between two nodes, for the connections that one of them opens, or between a client
 * and a server:
 *
 * ```ts
 * await using link = Link.open(() => ({ hostname: "127.0.0.1", port: 14437 }));
 * // node 1 connects to link.address instead of node 2
 * link.cut();         // blocks data without closing connections, like a network that loses packets
 * link.heal();
 * link.break();       // resets all connections, like a machine that rejects them
 * link.forget();      // existing connections hang without an error and new ones work, like a NAT restart
 * ```
 *
 * @module
 */

/** An address to connect to. */
export interface Address {
  readonly hostname: string;
  readonly port: number;
}

/** Returns `host:port`. */
export function textOf({ hostname, port }: Address): string {
  return `${hostname}:${port}`;
}

/** `out` is data from the node that opens the connection, and `in` is data to it. */
export type Way = "out" | "in";

/** Maximum amount of delayed data. The link stops reading above it. */
const DELAYED_BYTES_MAX = 8 << 20;
const CHUNK_BYTES = 64 << 10;
/** How long a {@linkcode Wire} can be idle and catch up afterwards, because timers are late. */
const LATE_MS_MAX = 5;

/** What several links share in one direction, such as the network card of a node. */
export class Wire {
  bytesPerSecond = Infinity;
  /** Bytes that have passed. */
  bytes = 0;
  #freeMs = 0;

  /** Returns when the last of these bytes has passed. */
  pass(bytes: number): number {
    this.bytes += bytes;
    const nowMs = performance.now();
    if (this.bytesPerSecond === Infinity) return nowMs;
    const beginMs = Math.max(this.#freeMs, nowMs - LATE_MS_MAX);
    return this.#freeMs = beginMs + 1_000 * bytes / this.bytesPerSecond;
  }
}

export class Link implements AsyncDisposable {
  /** Delay in each direction. */
  delayMs = 0;
  /** Maximum speed of each connection in each direction. */
  bytesPerSecond = Infinity;
  /** What all data in a direction has to pass. */
  readonly wires: Readonly<Record<Way, readonly Wire[]>>;
  /** A connection hangs once more arrives at a time, like in a network that loses large packets. */
  packetBytesMax = Infinity;
  /** A connection hangs if this returns true for its first bytes. */
  blocks: (first: Uint8Array) => boolean = () => false;
  /** Number of accepted connections. */
  accepted = 0;
  readonly #listener: Deno.TcpListener;
  readonly #target: () => Address;
  readonly #connections = new Set<Deno.TcpConn>();
  readonly #running = new Set<Promise<void>>();
  /** Connections that are open but don't transfer anything. */
  readonly #forgotten = new WeakSet<Deno.TcpConn>();
  readonly #cut: Record<Way, boolean> = { out: false, in: false };
  #bytesLeft = Infinity;
  #broken = false;
  #closed = false;
  #healed = Promise.withResolvers<void>();

  private constructor(listener: Deno.TcpListener, target: () => Address, wires: Link["wires"]) {
    this.wires = wires;
    this.#listener = listener;
    this.#target = target;
    this.#follow(this.#accept());
  }

  /** Listens on a free port. `target` is called for every connection. */
  static open(target: () => Address, wires: Link["wires"] = { out: [], in: [] }): Link {
    return new Link(Deno.listen({ hostname: "127.0.0.1", port: 0 }), target, wires);
  }

  /** Listens at another address of the loopback interface, on the port of its target. */
  static before(target: Address, hostname: string): Link {
    return new Link(Deno.listen({ hostname, port: target.port }), () => target, {
      out: [],
      in: [],
    });
  }

  get address(): Address {
    const { hostname, port } = this.#listener.addr;
    return { hostname, port };
  }

  /** Blocks data in both directions, or only in one, until {@linkcode Link.heal}. */
  cut(ways: readonly Way[] = ["out", "in"]): void {
    for (const way of ways) this.#cut[way] = true;
  }

  /** Resets all existing and new connections until {@linkcode Link.heal}. */
  break(): void {
    this.#broken = true;
    for (const connection of this.#connections) close(connection);
  }

  /**
   * Existing connections don't transfer anything any more, without an error. New ones work.
   *
   * @param afterBytes wait until this many more bytes were received, and only affect the connection
   * with the last one
   */
  forget(afterBytes = 0): void {
    this.#bytesLeft = afterBytes || Infinity;
    if (!afterBytes) {
      for (const connection of this.#connections) {
        this.#forgotten.add(connection);
      }
    }
  }

  /** Transfers everything again, starting with blocked data. */
  heal(): void {
    this.#broken = false;
    this.#cut.out = this.#cut.in = false;
    this.#healed.resolve();
    this.#healed = Promise.withResolvers();
  }

  /** Closes the proxy with all its connections. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    close(this.#listener);
    this.break();
    this.heal();
    while (this.#running.size > 0) await Promise.all(this.#running);
  }

  async #accept(): Promise<void> {
    for await (const near of this.#listener) {
      this.accepted++;
      if (this.#broken) near.close();
      else this.#follow(this.#carry(near));
    }
  }

  async #carry(near: Deno.TcpConn): Promise<void> {
    this.#connections.add(near);
    let far: Deno.TcpConn | undefined;
    try {
      far = await Deno.connect(this.#target());
      this.#connections.add(far);
      near.setNoDelay(true);
      far.setNoDelay(true);
      if (this.#broken || this.#closed) return;
      const out = this.#pump(near, far, "out");
      await Promise.race([out, this.#pump(far, near, "in")]);
      if (this.#forgotten.has(near)) await out;
    } catch {
      // The target doesn't listen, like a node that is down.
    } finally {
      for (const connection of [near, far]) {
        if (connection === undefined) continue;
        close(connection);
        this.#connections.delete(connection);
      }
    }
  }

  /** Resolves when this direction has ended or failed. */
  #pump(from: Deno.TcpConn, to: Deno.TcpConn, way: Way): Promise<void> {
    const pumping = this.#copy(from, to, way).catch(() => {});
    this.#follow(pumping);
    return pumping;
  }

  async #copy(from: Deno.TcpConn, to: Deno.TcpConn, way: Way): Promise<void> {
    let sent = Promise.resolve();
    let waiting = 0;
    let hangs = false;
    for (let isFirst = way === "out";; isFirst = false) {
      // A slow connection transfers small parts regularly. Otherwise, it would look like a blocked
      // one.
      const chunk = new Uint8Array(Math.min(CHUNK_BYTES, Math.ceil(this.bytesPerSecond / 20)));
      const { bytesPerSecond } = this;
      const count = await from.read(chunk).catch(() => null);
      const passed = this.wires[way].map((wire) => wire.pass(count ?? 0));
      const due = Math.max(performance.now(), ...passed) + this.delayMs;
      const bytes = count === null ? undefined : chunk.subarray(0, count);
      if (bytes !== undefined) {
        hangs ||= bytes.length > this.packetBytesMax || (isFirst && this.blocks(bytes));
        if (hangs) continue;
      }
      waiting += count ?? 0;
      sent = sent.then(async () => {
        await until(due);
        // A blocked connection doesn't transfer its end either.
        while (this.#cut[way]) await this.#healed.promise;
        if (bytes !== undefined) await this.#write(from, to, bytes, way);
        waiting -= count ?? 0;
      });
      sent.catch(() => {});
      if (bytes === undefined || this.delayMs === 0 || waiting > DELAYED_BYTES_MAX) await sent;
      if (bytes === undefined) return;
      if (bytesPerSecond < Infinity) await until(due + 1_000 * bytes.length / bytesPerSecond);
    }
  }

  async #write(
    from: Deno.TcpConn,
    to: Deno.TcpConn,
    bytes: Uint8Array,
    way: Way,
  ): Promise<void> {
    if (this.#forgotten.has(way === "in" ? to : from)) return;
    if (way === "out") return await writeAll(to, bytes);
    const rest = this.#bytesLeft - bytes.length;
    this.#bytesLeft = rest > 0 ? rest : Infinity;
    if (rest <= 0) this.#forgotten.add(to);
    await writeAll(to, rest < 0 ? bytes.subarray(0, rest) : bytes);
  }

  #follow(task: Promise<void>): void {
    this.#running.add(task);
    task.finally(() => this.#running.delete(task));
  }
}

/** Writes all of `bytes`. */
export async function writeAll(to: Deno.TcpConn, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length;) at += await to.write(bytes.subarray(at));
}

/** Closes a resource that may already be closed. */
export function close(resource: { close(): void }): void {
  try {
    resource.close();
  } catch {
    // It was already closed.
  }
}

function until(due: number): Promise<void> | undefined {
  const ms = due - performance.now();
  return ms > 0 ? new Promise((resolve) => setTimeout(resolve, ms)) : undefined;
}
