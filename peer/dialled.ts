import { Calls } from "./calls.ts";
import type { PlaneContext } from "./context.ts";
import { CALL, ProtocolViolation, REPLY } from "./frames.ts";
import type { Greeted } from "./pairing.ts";
import { PeerSession, type SessionOwner } from "./session.ts";
import type { CallFailed, CallOptions, PeerKind } from "./types.ts";

/** What a {@linkcode DialledConnection} tells its link. */
export interface DialledOwner extends Required<Pick<SessionOwner, "formationChanged" | "echoed">> {
  ended(dialled: DialledConnection, reason: Error): void;
}

/** A connection to a peer. This node sends messages and calls on it, and gets replies. */
export class DialledConnection implements SessionOwner {
  readonly session: PeerSession;
  readonly #context: PlaneContext;
  readonly #owner: DialledOwner;
  readonly #calls: Calls;

  constructor({ connection, hello, self }: Greeted, context: PlaneContext, owner: DialledOwner) {
    this.#context = context;
    this.#owner = owner;
    this.#calls = new Calls(context.clock);
    this.session = new PeerSession(connection, context, self, hello, this);
  }

  /** Whether everything is sent, and all calls have ended. */
  get isDrained(): boolean {
    return this.#calls.size === 0 && this.session.outgoing.isIdle;
  }

  /** Sends a call. Resolves with its reply. */
  call(
    kind: PeerKind,
    parts: readonly Uint8Array[],
    { lasts, deadlineMs }: CallOptions,
  ): Promise<Uint8Array | CallFailed> {
    const { outgoing } = this.session, flow = this.#context.flowOf(kind);
    const queue = (call: number) => outgoing.queue("bulk", CALL, kind, call, parts, flow, lasts);
    return this.#calls.begin(queue, deadlineMs);
  }

  /** Call this every `TICK_MS`. */
  tick(): void {
    // Restart the timeout of replies that are still arriving, so a slow link doesn't fail them.
    for (const call of this.session.unfinished()) this.#calls.touch(call);
    this.#calls.expire();
    this.session.tick();
  }

  close(): void {
    this.session.end(new Error("this node closed it"));
  }

  receive(type: number, _kind: number, call: number, bytes: Uint8Array): void {
    if (type !== REPLY) {
      throw new ProtocolViolation("sent a message type that only the connecting side may send");
    }
    this.#calls.resolve(call, bytes);
  }

  formationChanged(): void {
    this.#owner.formationChanged();
  }

  echoed(): void {
    this.#owner.echoed();
  }

  ended(reason: Error): void {
    this.#calls.fail();
    this.#owner.ended(this, reason);
  }
}
