/**
 * Decides whether an output may arrive although the target's token can't manage its input.
 *
 * `inputs.ts` can't prepare such an input. That is only harmless if the target doesn't have the same
 * jobs open, so this looks for the subscription that has stored the results.
 *
 * @module
 */

import { parseOwner } from "../../client/workers/output_owner.ts";
import type { WorkState } from "../../protocol/mod.ts";
import { CliError } from "../errors.ts";
import type { CopyJob } from "./job.ts";
import { lacksSubscription, subscriptionsIn } from "./ursula_reader.ts";

/** The hidden inputs of one copy or restore. */
export class HiddenInputs {
  readonly #job: CopyJob;
  /** The owners of positions whose subscriptions the target doesn't run, by `bucket/id`. */
  readonly #idle = new Set<string | undefined>();
  /** The incarnation of the first output with a hidden input. Only it gets a warning. */
  #warned: string | undefined;

  constructor(job: CopyJob) {
    this.#job = job;
  }

  /**
   * Returns a warning for the operator, if there is one.
   *
   * @param output the incarnation of the source's output
   * @throws {CliError} if the target's workers could repeat jobs
   */
  async check(output: string, hidden: WorkState["inputs"]): Promise<string | undefined> {
    for (const { input, owner } of hidden) {
      const parsed = owner ? parseOwner(owner) : undefined;
      const id = parsed && `${parsed.bucket}/${parsed.id}`;
      if (!this.#idle.has(id) && await this.#mayRun(id)) {
        throw new CliError(
          `the target's token must be able to manage its input /${input}, or jobs could run twice`,
        );
      }
      this.#idle.add(id);
    }
    if (!hidden[0] || (this.#warned ??= output) !== output) return undefined;
    return `the target's token may not manage its input /${hidden[0].input}: take the inputs of ` +
      "all outputs from the same source before workers run";
  }

  /** @param id undefined if an older worker has stored the position */
  async #mayRun(id: string | undefined): Promise<boolean> {
    const { options: { target: { remote }, renaming }, rules } = this.#job;
    const isInUse = rules.visitsTarget || (await subscriptionsIn(remote, renaming.to.text)).has_own;
    return isInUse === true && !(id && await lacksSubscription(remote, id));
  }
}
