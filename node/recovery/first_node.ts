/**
 * Decides who recovers a cluster whose nodes all have `--join`, so that they would wait for each other.
 *
 * The node with the lowest id in the backup's table does. A node that doesn't reply may still have its
 * data, so most nodes of that table must say themselves that they are empty and wait for a recovery,
 * and none may reply that it has a cluster.
 *
 * @module
 */

import type { LogLine } from "../../io/mod.ts";
import type { Config } from "../config/mod.ts";
import { callAsGuest, type Guest, listenAsGuest } from "../placement/guest.ts";
import { hasReplicas, type PlacedNode } from "../placement/table.ts";
import type { Io } from "../runtime.ts";
import { EarlyRecovery } from "./early_recovery.ts";
import type { Recovery } from "./recovery.ts";

const BY_HAND = "start the node that should recover it without --join";

/** The reply of a node that is waiting for a recovery. */
export interface Waiting {
  readonly refused: string;
  /** The waiting node's store id. */
  readonly waiting: string;
}

/** A node without data, started with `--join` and `--recover`, that waits for a cluster. */
export class WaitingNode {
  readonly #guest: Guest;
  readonly #recovery: Recovery | undefined;
  readonly #close: () => Promise<void>;
  #nodes: readonly PlacedNode[] | undefined;

  private constructor(guest: Guest, recovery: Recovery | undefined, close: () => Promise<void>) {
    this.#guest = guest;
    this.#recovery = recovery;
    this.#close = close;
  }

  /** Begins to tell others that this node waits. @throws Error if its address is in use */
  static async open(config: Config, guest: Guest, io: Io, log: LogLine): Promise<WaitingNode> {
    const early = await EarlyRecovery.open(config, io, log);
    const waiting: Waiting = { refused: "it has no data either", waiting: guest.storeId };
    const reply = new TextEncoder().encode(JSON.stringify(waiting));
    const { listen } = config.cluster;
    const plane = listen &&
      await listenAsGuest(guest, listen, { onCall: (_, respond) => respond(reply) });
    return new WaitingNode(guest, early.recovery, async () => {
      early.close();
      await plane?.close();
    });
  }

  /**
   * Decides whether this node is the one to recover the lost cluster. If so, returns its entry
   * in that cluster's table of nodes. Otherwise, returns the reason.
   */
  async turn(): Promise<PlacedNode | string> {
    const problem = await this.#recovery?.whyNot();
    if (problem !== undefined) return `this node can't recover the cluster: ${problem}`;
    const nodes = this.#nodes ??= (await this.#recovery?.nodes() ?? []).filter(hasReplicas);
    const [first] = nodes;
    if (first === undefined) return `the backup doesn't list the cluster's nodes; ${BY_HAND}`;
    const storeIds = await Promise.all(nodes.map((node) => this.#storeIdOn(node)));
    const running = nodes[storeIds.indexOf("")];
    if (running !== undefined) return `node ${running.id} still belongs to a cluster`;
    if (storeIds[0] !== this.#guest.storeId) {
      return `node ${first.id} recovers the cluster; if it is gone, ${BY_HAND}`;
    }
    const silent = nodes.filter((_, at) => storeIds[at] === undefined).map(({ id }) => id);
    if (2 * silent.length < nodes.length) return first;
    return `node ${silent.join(" and ")} may still have data; start them, or ${BY_HAND}`;
  }

  /** Stops listening, and closes the recovery source. */
  close(): Promise<void> {
    return this.#close();
  }

  /** Returns a waiting node's store id; empty if it isn't waiting, undefined without a reply. */
  async #storeIdOn({ host, port }: PlacedNode): Promise<string | undefined> {
    // An empty request only asks for the list of nodes.
    const reply = await callAsGuest(this.#guest, { hostname: host, port }, new Uint8Array());
    if (!(reply instanceof Uint8Array)) return undefined;
    const said: Partial<Waiting> = JSON.parse(new TextDecoder().decode(reply) || "{}");
    return said.waiting ?? "";
  }
}
