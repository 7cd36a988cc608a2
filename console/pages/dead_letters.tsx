import { useState } from "preact/hooks";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { DeadLetter, SubscriptionStatus } from "../../protocol/admin/schemas/subscriptions.ts";
import { formatSize } from "../../protocol/values.ts";
import { changeLetter, type PagedLetter, readLetters } from "../api/cluster.ts";
import { readStart } from "../api/letter_message.ts";
import { kindOfType, previewOf } from "../messages/preview.ts";
import { hashOf, routeOfStream } from "../route.ts";
import { formatTime } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { explainError, Outdated, Placeholder } from "../ui/problem.tsx";

/** Number of letters that are shown at first, and that each click adds. */
const SHOWN = 8;
const REFRESH_MS = 2000;

const ACTIONS = {
  Retry: {
    pathOf: ADMIN_PATHS.retryEvent,
    effect: "Workers get only this event again. First fix what made it fail.",
  },
  Discard: {
    pathOf: ADMIN_PATHS.discardEvent,
    effect: "A retry will skip this event. Its message stays.",
  },
} as const;

/** What the user wants to do with a letter. */
export interface LetterChange {
  readonly action: keyof typeof ACTIONS;
  readonly letter: PagedLetter;
}

/** The dead letters of a subscription, the open ones first. */
export function DeadLetters({ status, version, onRetry, onChange }: {
  readonly status: SubscriptionStatus;
  /** The list is loaded again at once when this changes. */
  readonly version: unknown;
  readonly onRetry: () => void;
  readonly onChange: (change: LetterChange) => void;
}) {
  const { bucket, id, given_up = 0 } = status;
  const [shown, setShown] = useState(SHOWN);
  const { value: letters, error } = useLoaded(
    (signal) => readLetters(bucket, id, shown + 1, signal),
    [bucket, id],
    { everyMs: REFRESH_MS, version: `${shown} ${version}` },
  );
  const hasOpen = given_up > 0 || letters?.some((letter) => statusOf(letter) === "Open");
  return (
    <>
      {letters === undefined ? <Placeholder error={error} isLoading /> : <Outdated error={error} />}
      <ul class="letters" aria-label="Dead letters">
        {letters?.slice(0, shown).map((letter) => {
          const button = (action: LetterChange["action"]) => (
            <button
              type="button"
              onClick={() => onChange({ action, letter })}
            >
              {action} event
            </button>
          );
          return (
            <li key={letter.key}>
              <strong>{statusOf(letter)}</strong>
              <LetterFacts bucket={bucket} letter={letter} />
              {letter.status === "open"
                ? <p>{letter.retryable ? button("Retry") : null} {button("Discard")}</p>
                : null}
            </li>
          );
        })}
      </ul>
      <p>
        {hasOpen ? <button type="button" onClick={onRetry}>Retry events</button> : null}{" "}
        {letters !== undefined && letters.length > shown
          ? <button type="button" onClick={() => setShown(shown + SHOWN)}>Show more</button>
          : null}
      </p>
    </>
  );
}

function statusOf({ status, retryable, discarded }: DeadLetter): string {
  if (status === "open") return retryable ? "Open" : "Retrying";
  if (discarded) return "Discarded";
  return retryable ? "Resolved" : "Gone";
}

/** What tells a letter from others. Only its message needs the permission to read the stream. */
function LetterFacts({ bucket, letter }: { bucket: string | null; letter: DeadLetter }) {
  const { stream, incarnation, failed_at, retry_error, retry_failed_at } = letter,
    offset = Number(letter.offset);
  const page = routeOfLinked(bucket, stream);
  const { value, error } = useLoaded(
    (signal) => readStart(page, letter, signal),
    [bucket, stream, incarnation, offset],
    { version: statusOf(letter) },
  );
  // A new stream with the same name can have another message at this offset.
  const to = value === null ? page : { ...page, from: offset, beside: offset };
  const absence = value === null ? "The message was deleted." : "Loading…";
  return (
    <>
      <p>
        <bdi>{visibleLine(`${stream}: ${letter.error}`)}</bdi>
      </p>
      <p class="minor">
        <a href={hashOf(to)}>Offset {offset}</a>
        {value ? `, ${formatSize(value.size)}` : null}
        {failed_at ? `, failed ${formatTime(Date.parse(failed_at))}` : null}
      </p>
      {retry_failed_at && (
        <p>
          Last retry failed {formatTime(Date.parse(retry_failed_at))}
          {retry_error && (
            <>
              : <bdi>{visibleLine(retry_error)}</bdi>
            </>
          )}
        </p>
      )}
      {value
        ? (
          <code class="preview">
            <bdi>
              {previewOf(value.bytes, kindOfType(value.contentType)).map(([kind, text], index) => (
                <span key={index} class={kind}>{text}</span>
              ))}
            </bdi>
          </code>
        )
        : <p class="minor">{error ? `No message is shown. ${explainError(error)}` : absence}</p>}
    </>
  );
}

/** Asks whether one letter should be retried, or resolved without running its event. */
export function LetterDialog({ status: { bucket, id }, change: { action, letter }, onClose }: {
  readonly status: SubscriptionStatus;
  readonly change: LetterChange;
  readonly onClose: () => void;
}) {
  const { pathOf, effect } = ACTIONS[action], path = pathOf(bucket, id, letter.page, letter.id);
  const run = async () => {
    if (await changeLetter(path)) return;
    throw new Error("Nothing was done: this event was retried, discarded or deleted meanwhile");
  };
  return (
    <Dialog
      title={`${action} event?`}
      action={action}
      isDanger={action === "Discard"}
      onAction={run}
      onClose={onClose}
    >
      <div class="letters">
        <LetterFacts bucket={bucket} letter={letter} />
      </div>
      <p>{effect}</p>
      <Command isWhole method="POST" path={path} />
    </Dialog>
  );
}

/** The page of a stream, as a subscription names it. */
export function routeOfLinked(
  bucket: string | null,
  path: string,
): ReturnType<typeof routeOfStream> {
  return routeOfStream(
    bucket === null && path.includes("/") ? path : `${bucket ?? "_default"}/${path}`,
  );
}
