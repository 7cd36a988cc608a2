import { messageOf } from "../io/errors.ts";
import { backoffMs, type Clock, type Connection, NetworkError, type Timer } from "../io/mod.ts";
import {
  BACKOFF_MS_MAX,
  BACKOFF_MS_MIN,
  CALL_MS_MAX,
  CALLS_PENDING_MAX,
  HANDSHAKE_MS_MAX,
} from "./bounds.ts";
import { ANY_NODE, CHECK_IDS, Refusal } from "./compatibility.ts";
import type { PeerProblem, PlaneContext } from "./context.ts";
import { CALL, MESSAGE, ProtocolViolation, REPLY } from "./frames.ts";
import { dial, type Hello } from "./handshake.ts";
import type { Handed } from "./long_message.ts";
import { Session, type SessionOwner } from "./session.ts";
import type {
  CallFailed,
  CallOptions,
  PeerAddress,
  PeerInfo,
  PeerKind,
  PeerLane,
} from "./types.ts";

/**
 * A network that loses large packets lets handshakes pass, and then a connection hangs at its first
 * longer message. So a link is unstable if this many connections in a row ended soon, although the next
 * one could be made at once.
 */
const BREAKS_MIN = 3;
const STABLE_MS = 20_000;
const AT_ONCE_MS = 500;

/**
 * The connection to a peer. Connects again and again, with growing pauses, and sends this node's
 * messages and calls.
 */
export class Link implements SessionOwner {
  /** The protocol version of the current or last connection; 0 before the first. */
  protocol = 0;
  readonly #context: PlaneContext;
  readonly #address: PeerAddress;
  readonly #name: string;
  readonly #onChange: () => void;
  #session: Session | undefined;
  #calls: Calls;
  /** The connection during its handshake. */
  #dialling: Connection | undefined;
  /** Timer for the pause between attempts, or for the timeout of an attempt. */
  #timer: Timer | undefined;
  #isPausing = false;
  /** Failures since the last connection that lasted. */
  #failures = 0;
  /** Number of the current attempt. Results of earlier ones are ignored. */
  #attempt = 0;
  #upSinceMs = 0;
  #dialledMs = 0;
  /** Whether the last connection has ended, and the current attempt is the first since then. */
  #hasBroken = false;
  #breaks = 0;
  /** The peer's process in the last connection. If it has restarted, the network isn't at fault. */
  #processId: string | undefined;
  #closed = false;

  /** @param onChange called when the peer connects, disconnects or changes its state */
  constructor(context: PlaneContext, address: PeerAddress, onChange: () => void) {
    this.#context = context;
    this.#address = address;
    this.#name = `node ${address.nodeId}`;
    this.#onChange = onChange;
    this.#calls = new Calls(context.clock);
  }

  get info(): PeerInfo | undefined {
    return this.#session?.info;
  }

  get session(): Session | undefined {
    return this.#session;
  }

  /** Whether connections break again and again, although the peer runs and can be reached. */
  get isUnstable(): boolean {
    return this.#breaks >= BREAKS_MIN && !this.#isLong;
  }

  get #isLong(): boolean {
    return this.#context.clock.monotonicMs() - this.#upSinceMs >= STABLE_MS;
  }

  /** Starts to connect. Call this once. */
  start(): void {
    this.#dial();
  }

  /** Connects without waiting for the end of the pause, because the peer seems to be there. */
  dialNow(): void {
    if (!this.#isPausing || this.#closed) return;
    this.#timer?.cancel();
    this.#dial();
  }

  /** Ends the session, because the peer has connected with another store. That isn't the network's fault. */
  endForOtherStore(): void {
    this.#session?.end(new Error("the node restarted with other data"));
    this.#hasBroken = false;
    this.#breaks = 0;
  }

  /** Tries a second connection, with TLS, and closes it again. Returns why it failed. */
  async tryTls(): Promise<PeerProblem | undefined> {
    const { clock, network } = this.#context;
    let connection: Connection | undefined;
    try {
      connection = await network.connectWithTls?.(this.#address);
    } catch (reason) {
      return whyUnconnected(reason);
    }
    if (connection === undefined) {
      return { kind: "tls", problem: "can't be reached with TLS: this node has no certificate" };
    }
    const timer = clock.setTimer(HANDSHAKE_MS_MAX, () => connection.close());
    try {
      await this.#greet(connection);
    } catch (reason) {
      return this.#whyRefused(reason, connection);
    } finally {
      timer.cancel();
      connection.close();
    }
  }

  /** Copies a message into a lane. Returns false if it was dropped. */
  send(lane: PeerLane, kind: PeerKind, parts: readonly Uint8Array[], flow: number): boolean {
    const { outgoing } = this.#session ?? {};
    return outgoing?.queue(lane, MESSAGE, kind, 0, parts, flow) !== undefined;
  }

  /** Sends a call. Resolves with its reply. */
  call(
    kind: PeerKind,
    parts: readonly Uint8Array[],
    { lasts }: CallOptions,
  ): Promise<Uint8Array | CallFailed> {
    const { outgoing } = this.#session ?? {};
    if (outgoing === undefined) return Promise.resolve(NOT_SENT);
    const flow = this.#context.flowOf(kind);
    return this.#calls.begin((call) =>
      outgoing.queue("bulk", CALL, kind, call, parts, flow, lasts)
    );
  }

  /** Call this every `TICK_MS`. */
  tick(): void {
    // The time for a reply doesn't include the time on a slow connection.
    for (const call of this.#session?.unfinished() ?? []) this.#calls.touch(call);
    this.#calls.expire();
    this.#session?.tick();
  }

  /** Ends the session and doesn't connect again. */
  close(): void {
    this.#closed = true;
    this.#attempt++;
    this.#timer?.cancel();
    this.#dialling?.close();
    this.#session?.end(new Error("this node closed it"));
  }

  receive(type: number, _kind: number, call: number, bytes: Uint8Array): void {
    if (type !== REPLY) {
      throw new ProtocolViolation("sent a message type that only the connecting side may send");
    }
    this.#calls.resolve(call, bytes);
  }

  formationChanged(): void {
    this.#onChange();
  }

  ended(reason: Error): void {
    const { clock, log } = this.#context;
    this.#session = undefined;
    const calls = this.#calls;
    this.#calls = new Calls(clock);
    calls.fail();
    if (this.#closed) return;
    if (this.#isLong) this.#breaks = 0;
    this.#hasBroken = true;
    log(`the connection to ${this.#name} is lost: ${withoutAddress(reason)}`, "warn");
    if (clock.monotonicMs() - this.#upSinceMs >= BACKOFF_MS_MAX) this.#failures = 0;
    this.#pause();
    this.#onChange();
  }

  #dial(): void {
    const { clock, network } = this.#context;
    const attempt = ++this.#attempt;
    this.#isPausing = false;
    this.#dialledMs = clock.monotonicMs();
    this.#timer = clock.setTimer(HANDSHAKE_MS_MAX, () => this.#giveUp(attempt));
    network.connect(this.#address).then((connection) => {
      if (attempt !== this.#attempt) return connection.close();
      this.#dialling = connection;
      this.#shakeHands(connection, attempt);
    }, (reason) => this.#failed(attempt, whyUnconnected(reason)));
  }

  async #shakeHands(connection: Connection, attempt: number): Promise<void> {
    const { self } = this.#context;
    try {
      const hello = await this.#greet(connection);
      if (attempt !== this.#attempt) return connection.close();
      this.#timer?.cancel();
      this.#dialling = undefined;
      this.#begin(new Session(connection, this.#context, self, hello, this));
    } catch (reason) {
      this.#failed(attempt, this.#whyRefused(reason, connection));
    }
  }

  #greet(connection: Connection): Promise<Hello> {
    const { clock, random, secret, self, processId } = this.#context;
    const expects = (hello: Hello) => this.#expects(hello);
    return dial(connection, { self, secret, clock, random, processId, expects });
  }

  #whyRefused(reason: unknown, connection: Connection): PeerProblem {
    if (reason instanceof Refusal) return { kind: reason.kind, problem: reason.message };
    // With TLS 1.3, a client only notices that its certificate was refused when the connection ends.
    const own = connection.vouchesFor && this.#context.network.certificateProblem;
    return own === undefined
      ? { kind: "handshake", problem: `did not complete the handshake: ${withoutAddress(reason)}` }
      : { kind: "certificate", problem: `rejects the certificate of this node, which ${own}` };
  }

  #begin(session: Session): void {
    const { clock, problems, log, onSeen, self } = this.#context;
    this.#session = session;
    this.#upSinceMs = clock.monotonicMs();
    const isAtOnce = this.#hasBroken && this.#upSinceMs - this.#dialledMs < AT_ONCE_MS;
    this.#breaks = isAtOnce && session.processId === this.#processId ? this.#breaks + 1 : 0;
    this.#processId = session.processId;
    this.protocol = session.info.protocol;
    problems.settle(this.#name);
    log(`connected to ${this.#name}`);
    session.start(self);
    if (session.isOver) return;
    onSeen(session.info);
    this.#onChange();
  }

  #expects(hello: Hello): Refusal | undefined {
    const { nodeId } = this.#address;
    if (nodeId === ANY_NODE || hello.nodeId === nodeId) return undefined;
    return new Refusal("node", `says that it is node ${hello.nodeId}; ${CHECK_IDS}`);
  }

  #giveUp(attempt: number): void {
    const detail = this.#dialling === undefined
      ? "can't be reached: no response"
      : "did not complete the handshake in time";
    this.#failed(attempt, { kind: "slow", problem: detail });
  }

  #failed(attempt: number, { kind, problem }: PeerProblem): void {
    if (attempt !== this.#attempt) return;
    this.#attempt++;
    this.#hasBroken = false;
    this.#breaks = 0;
    this.#timer?.cancel();
    this.#dialling?.close();
    this.#dialling = undefined;
    const { hostname, port } = this.#address;
    const line = `${this.#name} at ${hostname}:${port} ${problem}`;
    this.#context.problems.about(this.#name, kind, line, problem);
    this.#pause();
  }

  #pause(): void {
    this.#isPausing = true;
    const pauseMs = backoffMs({ minMs: BACKOFF_MS_MIN, maxMs: BACKOFF_MS_MAX }, ++this.#failures);
    this.#timer = this.#context.clock.setTimer(pauseMs, () => this.#dial());
  }
}

function whyUnconnected(reason: unknown): PeerProblem {
  return reason instanceof NetworkError && reason.code === "untrusted"
    ? { kind: "certificate", problem: `can't be trusted: ${withoutAddress(reason)}` }
    : { kind: "unreachable", problem: `can't be reached: ${withoutAddress(reason)}` };
}

/** Removes the address at the start of a network error. The log line already names the node. */
function withoutAddress(reason: unknown): string {
  const message = messageOf(reason);
  const prefix = reason instanceof NetworkError ? `${reason.address}: ` : "";
  return message.startsWith(prefix) ? message.slice(prefix.length) : message;
}

/** The peer has received no part of the call. */
export const NOT_SENT: CallFailed = { failed: "not_sent" };
/** It is unknown whether the peer has handled the call. */
export const NO_REPLY: CallFailed = { failed: "unanswered" };

interface PendingCall {
  readonly resolve: (reply: Uint8Array | CallFailed) => void;
  /** How much of the call the peer may have received. */
  readonly handed: Handed;
  /** Since when it waits for a reply. */
  sinceMs: number;
}

/**
 * Answered calls at the start of the window are removed if there are more than this, and if they
 * are more than half of the window.
 */
const RESOLVED_MAX = 256;

/**
 * Calls on a connection that have no reply yet.
 *
 * Keeps them in an array, beginning with the oldest one. In a `Map` with thousands of short-lived
 * entries, V8 would leave old tables behind that keep calls in memory until a full garbage
 * collection.
 */
export class Calls {
  readonly #clock: Clock;
  /** Calls from `#head` on, by their numbers; undefined once they are answered. */
  readonly #window: (PendingCall | undefined)[] = [];
  #head = 0;
  /** Number of the call at `#head`, modulo 2^32. */
  #first = 0;
  #size = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts a call. `queue` copies it with this number, or returns undefined. */
  begin(queue: (call: number) => Handed | undefined): Promise<Uint8Array | CallFailed> {
    if (this.#size >= CALLS_PENDING_MAX) return Promise.resolve(NOT_SENT);
    const handed = queue((this.#first + this.#window.length - this.#head) >>> 0);
    if (handed === undefined) return Promise.resolve(NOT_SENT);
    this.#size++;
    return new Promise((resolve) => {
      this.#window.push({ resolve, handed, sinceMs: this.#clock.monotonicMs() });
    });
  }

  /** Notes that a part of the reply has arrived. */
  touch(call: number): void {
    const pending = this.#window[this.#head + ((call - this.#first) >>> 0)];
    if (pending !== undefined) pending.sinceMs = this.#clock.monotonicMs();
  }

  /** Handles a reply. Ignores it if the call has timed out. */
  resolve(call: number, bytes: Uint8Array): void {
    const at = this.#head + ((call - this.#first) >>> 0);
    const pending = this.#window[at];
    if (pending === undefined) return;
    this.#window[at] = undefined;
    this.#size--;
    if (at === this.#head) this.#advance();
    pending.resolve(bytes);
  }

  /** Gives up calls that have waited for too long since they were sent. */
  expire(): void {
    const nowMs = this.#clock.monotonicMs();
    const late: PendingCall[] = [];
    for (let at = this.#head; at < this.#window.length; at++) {
      const pending = this.#window[at];
      if (pending === undefined) continue;
      if (!pending.handed.all) pending.sinceMs = nowMs;
      if (nowMs - pending.sinceMs < CALL_MS_MAX) continue;
      this.#window[at] = undefined;
      this.#size--;
      late.push(pending);
    }
    if (late.length > 0) this.#advance();
    for (const { resolve } of late) resolve(NO_REPLY);
  }

  /** The connection is lost. */
  fail(): void {
    const pending = this.#window.filter((call) => call !== undefined);
    this.#window.length = this.#head = this.#size = 0;
    for (const { resolve, handed } of pending) resolve(handed.any ? NO_REPLY : NOT_SENT);
  }

  /** Moves on to the oldest call without a reply. */
  #advance(): void {
    const window = this.#window;
    const before = this.#head;
    while (this.#head < window.length && window[this.#head] === undefined) this.#head++;
    this.#first = (this.#first + this.#head - before) >>> 0;
    if (this.#head === window.length) {
      window.length = this.#head = 0;
    } else if (this.#head > RESOLVED_MAX && this.#head * 2 > window.length) {
      window.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
