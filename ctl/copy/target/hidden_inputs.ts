/**
 * Decides whether an output may be copied although a token has no access to its input.
 *
 * Without access, `inputs.ts` can't tell the target's input which jobs the output has results for.
 * Jobs then run twice in this case: the input was copied from the target to the source, the source's
 * workers finished its jobs, and the same jobs are still open on the target.
 *
 * So the copy fails if there is a sign that the source has such a copy of the input. Otherwise, the
 * output is copied, because tokens without that access are also used for archives, standbys and
 * staging, and the operator can accept the risk.
 *
 * @module
 */

import { parseOwner } from "../../../client/workers/output_owner.ts";
import type { WorkState } from "../../../protocol/mod.ts";
import { CliError } from "../../errors.ts";
import type { CopyJob } from "../job.ts";
import { type SourceDescription, Unreadable } from "../source/source.ts";
import { lacksSubscription, subscriptionsIn } from "../source/ursula_reader.ts";

/** The hidden inputs of one copy or restore. */
export class HiddenInputs {
  readonly #job: CopyJob;
  /** Whether the target may run a subscription, by its `bucket/id`. */
  readonly #running = new Map<string | undefined, boolean>();
  /** The incarnation of the first output with a hidden input. Only it gets a warning. */
  #warned: string | undefined;

  constructor(job: CopyJob) {
    this.#job = job;
  }

  /** @throws {CliError} if the target's workers could repeat jobs */
  async check(output: SourceDescription, hidden: WorkState["inputs"]): Promise<void> {
    for (const { input, owner } of hidden) {
      const parsed = owner ? parseOwner(owner) : undefined;
      const id = parsed && `${parsed.bucket}/${parsed.id}`;
      if (!this.#running.has(id)) this.#running.set(id, await this.#mayRun(id));
      if (this.#running.get(id) && await this.#mayHaveRunCopy(output, input)) {
        throw new CliError(
          `the target's token must be able to manage its input /${input}, or jobs could run twice`,
        );
      }
    }
  }

  /** Returns the warning that begins with `lack`, unless another output has got one. */
  warn({ incarnation }: SourceDescription, lack: string, input: string): string | undefined {
    if ((this.#warned ??= incarnation) !== incarnation) return undefined;
    return `${lack} its input /${input}: take the inputs of all outputs from the same source ` +
      "before workers run, or they can skip or repeat jobs";
  }

  /** Whether there is a sign that the source has run a copy of the target's input. */
  async #mayHaveRunCopy(output: SourceDescription, name: string): Promise<boolean> {
    const { options: { source }, history } = this.#job;
    if (!history?.isMutual) {
      // The input can have left the target in a backup, or through a third cluster.
      const input = await source.describe(name).catch((error) => {
        if (!(error instanceof Unreadable)) throw error;
      });
      return input?.history?.some(({ incarnation }) => incarnation !== input.incarnation) === true;
    }
    if (!isOriginal(output)) return true;
    const input = await source.describe(name);
    // An input that is newer than its output can have replaced a copy.
    return !input || !isOriginal(input) ||
      (input.created_ms ?? Infinity) > (output.created_ms ?? 0);
  }

  /** @param id undefined if the position is stored without an owner */
  async #mayRun(id: string | undefined): Promise<boolean> {
    const { options: { target: { remote }, renaming }, rules, history } = this.#job;
    if (history?.isMutual) return true;
    const { has_own = true } = await subscriptionsIn(remote, renaming.to.text);
    // A backup can be from a standby that has replaced the subscription.
    return has_own && !(rules.isLive && id && await lacksSubscription(remote, id));
  }
}

/** Whether a stream has nothing from a copy, and no offsets that another recovery can have. */
function isOriginal({ incarnation, history }: SourceDescription): boolean {
  return history?.every((segment) => segment.incarnation === incarnation && segment.shift === 0) ===
    true;
}
