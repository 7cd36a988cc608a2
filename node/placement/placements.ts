import { isUnavailable, type Unavailable, UNKNOWN } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import { type PlacementTable, planned, readTable } from "./table.ts";

/** The group that stores the placement table, which assigns groups to nodes. */
export const PLACEMENT_GROUP = 0;
/** Maximum attempts of a compare-and-set that loses to concurrent changes. */
const ATTEMPTS_MAX = 20;

/**
 * The first table of a cluster, or why this node can't make it: a group has no leader, or has members
 * on `unlisted` nodes, whose addresses this node doesn't know.
 */
export type FirstTable = PlacementTable | Unavailable | { readonly unlisted: readonly number[] };

/** Reads and changes the placement table, which assigns groups to nodes. */
export class Placements {
  readonly #access: Pick<GroupAccess, "ask" | "submit">;
  readonly #clock: Clock;
  #version = 0;
  #table: PlacementTable | undefined;

  constructor(access: Pick<GroupAccess, "ask" | "submit">, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
  }

  /** The table as it was read last; undefined if there was none. */
  get table(): PlacementTable | undefined {
    return this.#table;
  }

  /** Reads the table. Undefined if there is none. */
  async read(): Promise<PlacementTable | undefined | Unavailable> {
    const found = await this.#access.ask(PLACEMENT_GROUP, "placement", { known: this.#version });
    if (isUnavailable(found)) return found;
    if (found.table !== undefined && found.version > this.#version) {
      this.#table = readTable(found.table);
      this.#version = found.version;
    }
    return this.#table;
  }

  /**
   * Changes the table, and plans the groups anew.
   *
   * @param change returns the next table, or undefined to leave it as it is; called again after
   * a concurrent change
   * @param plan returns the table with groups where they should be now
   * @returns the table afterwards
   */
  async change(
    change: (table: PlacementTable | undefined) => PlacementTable | undefined,
    plan: (table: PlacementTable) => PlacementTable = planned,
  ): Promise<PlacementTable | undefined | Unavailable> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const before = await this.read();
      if (isUnavailable(before)) return before;
      const next = change(before);
      if (next === undefined) return before;
      const version = this.#version;
      const table = JSON.stringify(plan(next));
      const command = { type: "place", version, table } as const;
      const result = await submitUntilKnown(this.#access, this.#clock, PLACEMENT_GROUP, command);
      if (isUnavailable(result)) return result;
      const after = await this.read();
      if (isUnavailable(after)) return UNKNOWN;
      if (this.#version === version + 1 && JSON.stringify(after) === table) return after;
    }
    return { unavailable: "overloaded" };
  }
}
