import { BackgroundTask } from "../../io/mod.ts";

/**
 * Background work on the journal's files. Unlike other tasks, it ends at its first failure and reports
 * it even while stopping, because nobody knows what is on the disk then.
 */
export function taskOfJournal(
  round: () => Promise<void>,
  { onFailure }: { readonly onFailure: (error: unknown) => void },
): BackgroundTask {
  const fail = (error: unknown): void => {
    void task.stop();
    onFailure(error);
  };
  const task = new BackgroundTask({ step: () => round().catch(fail), onError: fail });
  return task;
}
