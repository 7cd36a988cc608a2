import type { GroupFacts } from "../facts.ts";

/** Counts the elections of a shard's groups, wherever the groups move. */
export class Elections {
  readonly #terms = new Map<number, number>();
  #total = 0;
  #hasBegun = false;

  /**
   * The sum of all terms at the first call, and all new terms since. A group that comes from another node
   * doesn't count with the elections that it had there.
   */
  count(
    groups: readonly Pick<GroupFacts, "id" | "term" | "member" | "voters" | "learners">[],
  ): number {
    for (const { id, term, member, voters, learners } of groups) {
      const before = this.#terms.get(id);
      if (!voters.includes(member) && !learners.includes(member)) {
        this.#terms.delete(id);
        continue;
      }
      this.#terms.set(id, term);
      if (before !== undefined) this.#total += Math.max(0, term - before);
      else if (!this.#hasBegun) this.#total += term;
    }
    this.#hasBegun = true;
    return this.#total;
  }
}
