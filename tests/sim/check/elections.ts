import type { Group } from "../../../group/mod.ts";
import { Violation } from "../violation.ts";

/** Checks that a group which has a leader only elects another one if that leader has asked for it. */
export class Elections {
  /** By group: the highest term that is explained. */
  readonly #terms = new Map<number, number>();

  /** Call this after every event of a run without faults. @throws Violation */
  check(groups: readonly Group[]): void {
    for (const group of groups) {
      const { term, transferringTo } = group.status();
      const allowed = this.#terms.get(group.id);
      if (allowed !== undefined && term > allowed) {
        throw new Violation("calm", `group ${group.id} has an election for term ${term}`);
      }
      if (!group.leads) continue;
      const next = transferringTo === undefined ? term : term + 1;
      this.#terms.set(group.id, Math.max(allowed ?? 0, next));
    }
  }
}
