import { useState } from "preact/hooks";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { DeadLetter, SubscriptionStatus } from "../../protocol/admin/schemas/subscriptions.ts";
import { order, type PagedLetter, readLetters } from "../api/cluster.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Placeholder } from "../ui/problem.tsx";

/** Number of letters that are shown at first, and that each click adds. */
const SHOWN = 8;

const STATUSES: Record<DeadLetter["status"], string> = { open: "Open", resolved: "Resolved" };

/** The dead letters of a subscription, the open ones first. */
export function DeadLetters({ status, onRetry, onDiscard }: {
  readonly status: SubscriptionStatus;
  readonly onRetry: () => void;
  readonly onDiscard: (letter: PagedLetter) => void;
}) {
  const { bucket, id, given_up = 0 } = status;
  const [shown, setShown] = useState(SHOWN);
  const { value: letters, error } = useLoaded(
    (signal) => readLetters(bucket, id, shown + 1, signal),
    [bucket, id],
    { version: `${shown} ${given_up}` },
  );
  const hasOpen = given_up > 0 || letters?.[0]?.status === "open";
  return (
    <>
      {letters === undefined ? <Placeholder error={error} isLoading /> : null}
      <dl class="facts">
        {letters?.slice(0, shown).map((letter, at) => (
          <div key={at}>
            <dt>{STATUSES[letter.status]}</dt>
            <dd>
              <bdi>{visibleLine(`${letter.stream}: ${letter.error}`)}</bdi>{" "}
              {letter.status === "open"
                ? <button type="button" onClick={() => onDiscard(letter)}>Discard event</button>
                : null}
            </dd>
          </div>
        ))}
      </dl>
      <p>
        {hasOpen ? <button type="button" onClick={onRetry}>Retry events</button> : null}{" "}
        {letters !== undefined && letters.length > shown
          ? <button type="button" onClick={() => setShown(shown + SHOWN)}>Show more</button>
          : null}
      </p>
    </>
  );
}

/** Asks whether a letter should be resolved without running its event. */
export function DiscardDialog({ status: { bucket, id }, letter, onClose }: {
  readonly status: SubscriptionStatus;
  readonly letter: PagedLetter;
  readonly onClose: () => void;
}) {
  const path = ADMIN_PATHS.discardEvent(bucket, id, letter.page, letter.id);
  const run = () => order("POST", path);
  return (
    <Dialog title="Discard event?" action="Discard" isDanger onAction={run} onClose={onClose}>
      <p>A retry will skip this event of {visibleLine(letter.stream)}. Its message stays.</p>
      <Command isWhole method="POST" path={path} />
    </Dialog>
  );
}
