import { isUnavailable } from "../../group/mod.ts";
import type { Clock, Disk, LogLine } from "../../io/mod.ts";
import type { PeerInfo, PeerPlane } from "../../peer/mod.ts";
import type { GroupAccess, GroupFacts, Shard, ShardSetup } from "../../shard/mod.ts";
import { nodeOf, storeIdOf } from "../../storage/member.ts";
import { COMMAND_VERSION } from "../../stream/mod.ts";
import { isAnyHost } from "../config/mod.ts";
import { askAll } from "../routing/cluster.ts";
import type { CommonSettings } from "./common_settings.ts";
import { firstTable, type NodeEntry, PlacementDriver } from "./driver.ts";
import { handleJoin, readJoinRequest } from "./join.ts";
import { readFormerNodes, writeKnownCluster } from "./known_nodes.ts";
import { type FirstTable, Placements } from "./placements.ts";
import { resizeGroups } from "./sizes.ts";
import { peersOf, type PlacedNode } from "./table.ts";

/** Default replication factor once there are enough nodes. Tolerates the loss of one. */
const REPLICAS = 3;
const NOTHING = new Uint8Array();
const encoder = new TextEncoder();

/** Options of {@linkcode Placement}. */
export interface PlacementOptions {
  readonly setup: ShardSetup;
  readonly shard: Pick<Shard, "groups" | "group" | "balancer" | "ticker" | "orders" | "fitness">;
  readonly access: GroupAccess;
  readonly peers: PeerPlane;
  readonly io: { readonly clock: Clock; readonly disk: Disk };
  readonly log: LogLine;
}

/** A shard's part in deciding which nodes have which groups. */
export class Placement {
  readonly placements: Placements;
  readonly #options: PlacementOptions;
  readonly #driver: PlacementDriver;

  constructor(options: PlacementOptions) {
    this.#options = options;
    const { setup, shard, peers, io: { clock, disk }, log } = options;
    const { placement, cluster, directory } = setup;
    if (placement === undefined) {
      throw new Error("invariant: this needs to know the nodes");
    }
    this.placements = new Placements(options.access, clock);
    const isFirst = setup.index === 0;
    const groups = [...shard.groups].map((group) => shard.group(group));
    const { replicas } = placement;
    const settings = placement.settings as CommonSettings;
    this.#driver = new PlacementDriver({
      placements: this.placements,
      clock,
      ticker: shard.ticker,
      log,
      groups,
      balancer: shard.balancer,
      hasOrderInProgress: (group) => shard.orders.blocksMoves(group),
      peers,
      self: cluster.self,
      isMemory: directory === undefined,
      membersOf: async (group) => {
        const members = await options.access.ask(group, "members", {});
        return isUnavailable(members) ? undefined : members;
      },
      fitness: () => shard.fitness.flags,
      own: isFirst ? this.#entryOf(cluster.self.nodeId) : undefined,
      first: replicas === undefined ? undefined : () => this.#firstAsConfigured(),
      nodes: placement.nodes,
      save: isFirst && directory !== undefined
        ? (nodes) => writeKnownCluster(disk, directory, { nodes, settings })
        : undefined,
    });
  }

  /**
   * The first table of a cluster in which all nodes have all groups.
   *
   * Groups leave every node that the table doesn't name. So the members come from the leaders of all
   * groups, and not from this node's replicas, which may be empty, behind or removed.
   *
   * @param host by which others reach this node, if its configuration doesn't say
   */
  async first(replicas?: number, host?: string): Promise<FirstTable> {
    const { access, setup: { groupCount, placement, voters: founders, directory }, io } =
      this.#options;
    const groups = await askAll(access, "members", {});
    if (isUnavailable(groups)) return groups;
    const members = new Map<number, string>();
    for (const member of groups.flatMap(({ voters, learners }) => [...voters, ...learners])) {
      // While a node's data directory is being replaced, some groups still list its old store id.
      // Prefer the member with the store id that the node has now.
      const id = nodeOf(member);
      if (!members.has(id) || storeIdOf(member) === this.#storeIdOn(id)) members.set(id, member);
    }
    const placeOf = (id: number) => this.#entryOf(id, host);
    const unlisted = [...members.keys()].filter((id) => placeOf(id) === undefined);
    if (unlisted.length > 0) return { unlisted };
    const most = Math.max(
      REPLICAS,
      ...groups.map(({ voters, size }) => size?.voters ?? voters.length),
    );
    const settings = {
      replicas: replicas ?? placement?.replicas ?? most,
      replaceAfterMs: placement?.replaceAfterMs ?? 0,
    };
    const table = firstTable([...members.values()], groupCount, settings, placeOf);
    // Configured nodes that have no groups enter the table as `leaving`. That way, they keep their
    // ids and connections, but get no groups.
    const idle = (placement?.nodes ?? []).flatMap(({ nodeId: id }): PlacedNode[] => {
      const place = placeOf(id);
      if (members.has(id) || place === undefined) return [];
      return [{ id, store: this.#storeIdOn(id), ...place, state: "leaving" }];
    });
    // Reserve the ids of all founding nodes, even of those that are no longer configured.
    const lastId = Math.max(0, ...founders.map(nodeOf));
    const former = directory === undefined ? undefined : await readFormerNodes(io.disk, directory);
    return { ...table, nodes: [...table.nodes, ...idle], lastId, former };
  }

  /** Returns the initial placement table for `--replicas`, and shrinks groups that are larger. */
  async #firstAsConfigured(host?: string): Promise<FirstTable> {
    const { access, setup: { placement } } = this.#options;
    const table = await this.first(undefined, host);
    if (placement?.replicas === undefined || !("nodes" in table)) return table;
    const groups = await askAll(access, "members", {});
    if (isUnavailable(groups)) return groups;
    const isLower = groups.some(({ size }) => (size?.copies ?? 0) > table.replicas);
    return isLower && await resizeGroups(access, table, groups) || table;
  }

  /**
   * Returns whether this node is a member of a group. Always true without a placement table,
   * because every node should then have every group.
   */
  has({ member, voters, learners }: Pick<GroupFacts, "member" | "voters" | "learners">): boolean {
    return this.placements.table === undefined || voters.includes(member) ||
      learners.includes(member);
  }

  /** Handles a `JOIN` call. An empty request only asks for the list of nodes. */
  async handleCall(from: PeerInfo, bytes: Uint8Array): Promise<Uint8Array> {
    if (bytes.length === 0) {
      const { table } = this.placements;
      return table === undefined ? NOTHING : encoder.encode(JSON.stringify(peersOf(table)));
    }
    const { setup: { placement, cluster } } = this.#options;
    const request = readJoinRequest(bytes);
    // Refuse a node with data of another formation. This node may have lost its disk and formed
    // a new cluster, whose node ids are unrelated to the old ones.
    if (request.formation !== undefined && request.formation !== cluster.self.formationId) {
      const refused =
        "it has the data of another cluster than this node; check which of them has " +
        "the wrong data directory";
      return encoder.encode(JSON.stringify({ refused }));
    }
    const settings = placement?.settings as CommonSettings;
    const table = await this.placements.read();
    const first = async () => {
      if (this.#options.peers.nodes.length === 0) await this.#useVersions(from);
      return await this.#firstAsConfigured(request.asks);
    };
    const result = isUnavailable(table) ? { refused: "it has no leader now" } : await handleJoin(
      this.placements,
      request,
      from,
      first,
      settings,
      (id) => this.#storeIdOn(id),
    );
    if (table === undefined) this.#driver.hurry();
    return encoder.encode(JSON.stringify(result));
  }

  /**
   * Makes the groups of a single node use the newest formats that the first other node can read. With
   * several nodes, an operator would have to do this.
   */
  async #useVersions({ commandVersions: { max } }: PeerInfo): Promise<void> {
    const { access } = this.#options;
    const fields = { version: Math.min(max, COMMAND_VERSION), begins: true };
    await askAll(access, "command_version", fields);
  }

  stop(): void {
    this.#driver.stop();
  }

  /** The store id that a node runs with now; empty if it isn't connected. */
  #storeIdOn(nodeId: number): string {
    const { setup: { cluster: { self } }, peers } = this.#options;
    return (nodeId === self.nodeId ? self : peers.peer(nodeId))?.storeId ?? "";
  }

  /** Returns a configured node's entry. Zone and role are only known for this node itself. */
  #entryOf(nodeId: number, ownHost?: string): NodeEntry | undefined {
    const { setup: { placement, cluster } } = this.#options;
    const node = placement?.nodes.find((node) => node.nodeId === nodeId);
    if (node === undefined || placement === undefined) return undefined;
    const { hostname, port, url } = node;
    const { zone, role } = placement;
    const isSelf = nodeId === cluster.self.nodeId;
    const host = isAnyHost(hostname) ? ownHost ?? hostname : hostname;
    return {
      host,
      port,
      url: withHost(url, host),
      zone: isSelf ? zone : "",
      role: isSelf ? role : "full",
    };
  }
}

/** Replaces a wildcard host in a URL with `host`. */
function withHost(url: string, host: string): string {
  return url.replace(/(?<=\/\/)(0\.0\.0\.0|\[::\])/, host.includes(":") ? `[${host}]` : host);
}
