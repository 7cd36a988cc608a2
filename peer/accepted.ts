import { type Connection, NetworkError } from "../io/mod.ts";
import { ACCEPTED_MAX, CALLS_PENDING_MAX, HANDSHAKE_MS_MAX, HANDSHAKES_MAX } from "./bounds.ts";
import { CHECK_IDS, GUEST, Refusal } from "./compatibility.ts";
import type { PlaneContext } from "./context.ts";
import { CALL, MESSAGE, ProtocolViolation, REPLY } from "./frames.ts";
import { accept, type Hello } from "./handshake.ts";
import { PeerSession, type SessionOwner } from "./session.ts";
import type { PeerInfo, PeerSelf } from "./types.ts";

/** Connections that other nodes have opened to this one. */
export class AcceptedConnections {
  readonly #context: PlaneContext;
  /** Connections that are not authenticated yet. */
  readonly #handshakes = new Set<Connection>();
  readonly #accepted = new Set<AcceptedConnection>();
  #closed = false;

  constructor(context: PlaneContext) {
    this.#context = context;
  }

  /** Sessions with peers, oldest first. */
  get sessions(): PeerSession[] {
    return Array.from(this.#accepted, ({ session }) => session);
  }

  readonly accept = (connection: Connection): void => {
    const { problems } = this.#context;
    if (this.#closed) return connection.close();
    if (this.#handshakes.size >= HANDSHAKES_MAX || this.#accepted.size >= ACCEPTED_MAX) {
      problems.report(
        "unknown",
        "many",
        "too many connections to the peer port; new ones are closed",
      );
      return connection.close();
    }
    this.#shakeHands(connection);
  };

  /**
   * Ends a node's sessions from before it restarted with other data: those that have the node id of
   * `info`, but a different store id.
   */
  dropOthers(info: PeerInfo): void {
    if (info.nodeId === GUEST) return;
    for (const { session } of this.#accepted) {
      const { nodeId, storeId } = session.info;
      if (nodeId === info.nodeId && storeId !== info.storeId) {
        session.end(new Error("the node restarted with other data"));
      }
    }
  }

  /** Ends the sessions with a node that was removed from the cluster. */
  drop(nodeId: number): void {
    for (const { session } of this.#accepted) {
      if (session.info.nodeId === nodeId) session.end(new Error("the node was removed"));
    }
  }

  /** Call this every `TICK_MS`. */
  tick(): void {
    for (const { session } of this.#accepted) session.tick();
  }

  /** Stops accepting connections. Sessions continue until {@linkcode AcceptedConnections.close}. */
  shut(): void {
    this.#closed = true;
    for (const connection of this.#handshakes) connection.close();
    this.#handshakes.clear();
  }

  close(): void {
    this.shut();
    for (const { session } of this.#accepted) session.end(new Error("this node closed it"));
  }

  async #shakeHands(connection: Connection): Promise<void> {
    const { clock, problems, random, secret, otherSecret, self, processId, shard } = this.#context;
    this.#handshakes.add(connection);
    const timer = clock.setTimer(HANDSHAKE_MS_MAX, () => connection.close());
    const expects = (hello: Hello) => this.#expects(hello, connection);
    try {
      const setup = { self, secret, otherSecret, clock, random, processId, shard, expects };
      const hello = await accept(connection, { ...setup, onStranger: this.#context.onStranger });
      if (this.#closed) return connection.close();
      const accepted: AcceptedConnection = new AcceptedConnection(
        connection,
        this.#context,
        self,
        hello,
        (reason) => this.#ended(accepted, reason),
      );
      this.#accepted.add(accepted);
      accepted.session.start(this.#context.self);
      if (!accepted.session.isOver) this.#context.onSeen(accepted.session.info);
    } catch (reason) {
      connection.close();
      if (!(reason instanceof Refusal)) return;
      const isKnown = reason.nodeId !== undefined && this.#context.peers.has(reason.nodeId);
      const who = isKnown ? `node ${reason.nodeId}` : "unknown";
      const from = isKnown ? `node ${reason.nodeId} at ${connection.remote}` : connection.remote;
      const line = `rejected a connection from ${from}: it ${reason.message}`;
      // A node can be rejected here even while the outgoing link to it works, for example if its
      // certificate is for another host.
      problems.report(who, reason.kind, line, isKnown ? reason.message : line);
    } finally {
      timer.cancel();
      this.#handshakes.delete(connection);
    }
  }

  #ended(accepted: AcceptedConnection, reason: Error): void {
    this.#accepted.delete(accepted);
    // The outgoing link to this peer already logs lost connections, so only log other errors, such
    // as protocol violations.
    if (reason instanceof NetworkError || this.#closed) return;
    const { nodeId } = accepted.session.info;
    this.#context.log(`the connection from node ${nodeId} is closed: ${reason.message}`, "warn");
  }

  #expects(hello: Hello, connection: Connection): Refusal | undefined {
    if (hello.nodeId === GUEST) return undefined;
    const peer = this.#context.peers.get(hello.nodeId);
    if (peer !== undefined) {
      // The certificate must be valid for the host name that this node uses to dial the peer.
      if (connection.vouchesFor?.(peer.hostname) !== false) return undefined;
      return new Refusal("certificate", `has a certificate that is not valid for ${peer.hostname}`);
    }
    if (hello.nodeId === this.#context.self.nodeId) {
      return new Refusal(
        "node",
        `has the same node id as this node, ${hello.nodeId}; ${CHECK_IDS}`,
      );
    }
    // A node that knows no peers yet accepts its own formation. The peer may have joined after this
    // node's data was copied.
    const { peers, self: { formationId } } = this.#context;
    if (peers.size === 0 && formationId !== "" && hello.formationId === formationId) {
      return undefined;
    }
    return new Refusal(
      "stranger",
      `is node ${hello.nodeId}, which is not in the list of nodes; add it with --raft-peer, or start ` +
        "it with --join",
    );
  }
}

/**
 * Maximum number of calls in progress per peer. Higher than the caller's own limit, because calls
 * that have timed out at the caller can still be running here.
 */
const CALLS_SERVED_MAX = 2 * CALLS_PENDING_MAX;

/** A connection from a peer. The peer sends messages and calls on it, and gets replies. */
class AcceptedConnection implements SessionOwner {
  readonly session: PeerSession;
  readonly ended: (reason: Error) => void;
  readonly #context: PlaneContext;
  #callsServed = 0;

  /**
   * @param self as this node has sent it in the handshake
   * @param hello from the peer
   */
  constructor(
    connection: Connection,
    context: PlaneContext,
    self: PeerSelf,
    hello: Hello,
    onEnd: (reason: Error) => void,
  ) {
    this.#context = context;
    this.ended = onEnd;
    this.session = new PeerSession(connection, context, self, hello, this);
  }

  receive(type: number, kind: number, call: number, bytes: Uint8Array): void {
    const message = { from: this.session.info, kind, bytes };
    if (type === MESSAGE) return this.#context.onMessage(message);
    if (type !== CALL) {
      throw new ProtocolViolation("sent a message type that only the accepting side may send");
    }
    if (++this.#callsServed > CALLS_SERVED_MAX) {
      throw new ProtocolViolation("sent too many requests at once");
    }
    let hasReplied = false;
    this.#context.onCall(message, (reply) => {
      if (hasReplied) return;
      hasReplied = true;
      this.#callsServed--;
      this.#reply(kind, call, reply);
    });
  }

  formationChanged(): void {}

  #reply(kind: number, call: number, reply: Uint8Array): void {
    const { session } = this;
    if (session.isOver) return;
    const flow = this.#context.flowOf(kind);
    // If the reply can't be queued, end the session, so that the caller doesn't wait for it.
    if (session.outgoing.queue("bulk", REPLY, 0, call, [reply], flow) === undefined) {
      session.end(new Error("it does not read the responses to its requests"));
    }
  }
}
