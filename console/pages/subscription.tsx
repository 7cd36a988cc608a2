import { useRef, useState } from "preact/hooks";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { SubscriptionStatus } from "../../protocol/admin/schemas/subscriptions.ts";
import { formatSize } from "../../protocol/values.ts";
import { readLinked, retryEvents, subscriptionPath } from "../api/cluster.ts";
import { hashOf } from "../route.ts";
import { formatTime, plural } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Placeholder } from "../ui/problem.tsx";
import { DeadLetters, type LetterChange, LetterDialog, routeOfLinked } from "./dead_letters.tsx";
import { bytesBehind } from "./readers.tsx";

/** Maximum number of streams in the details. */
const PENDING_MAX = 8;
const REFRESH_MS = 3000;

/** Explains the `~` before a number of messages. */
export const ESTIMATES = "~ marks an estimate, which can be far off for messages in cold storage.";

/** The server keeps `waking` after workers have processed all events, until the next one comes. */
export function shownState(
  { state, streams_pending }: SubscriptionStatus,
): SubscriptionStatus["state"] {
  return state === "waking" && streams_pending === 0 ? "idle" : state;
}

/** Formats a time unless it has passed. The server keeps the last one. */
function upcoming(time: string | null): string | null {
  const atMs = Date.parse(time ?? "");
  return atMs > Date.now() ? formatTime(atMs) : null;
}

/** A subscription, why it fails, and what it has given up. */
export function SubscriptionDialog({ status, onRetry, onClose }: {
  readonly status: SubscriptionStatus;
  readonly onRetry: () => void;
  readonly onClose: () => void;
}) {
  const { id, bucket, holder, lease_until, next_attempt_at, last_error } = status;
  const { concurrency, workers = 0, streams_failing = 0, given_up = 0 } = status;
  const { streams_pending, oldest_event_ms, messages_waiting, messages_running } = status;
  const { failing_since, messages_lost, last_lost_at, last_lost_stream } = status;
  const [change, setChange] = useState<LetterChange | undefined>(undefined);
  const { value, error } = useLoaded((signal) => readLinked(status, signal), [bucket, id], {
    everyMs: REFRESH_MS,
  });
  const letters = value?.dead_letter_stream;
  // A token for operators can list the letters, even if it can't read the settings.
  const mayHaveLetters = letters !== undefined || (value === undefined && error !== undefined);
  const pending = value?.streams.filter(({ has_pending }) => has_pending) ?? [];
  const facts: [name: string, value: string | null][] = [
    ["Last error", last_error],
    ["Failing since", failing_since ? formatTime(Date.parse(failing_since)) : null],
    ["Failing", streams_failing === 0 ? null : plural(streams_failing, "stream")],
    ["Waiting", messages_waiting ? `~${plural(messages_waiting, "message")}` : null],
    ["Running", messages_running ? `~${plural(messages_running, "message")}` : null],
    [
      "Waiting since",
      streams_pending === 0 ? null : formatTime(Date.now() - oldest_event_ms),
    ],
    ["Next attempt", upcoming(next_attempt_at)],
    ["Dead letters", given_up === 0 ? null : plural(given_up, "event")],
    ["Lost", messages_lost ? `~${plural(messages_lost, "event")}, to retention or expiry` : null],
    [
      "Last lost",
      last_lost_at ? `${formatTime(Date.parse(last_lost_at))} in ${last_lost_stream}` : null,
    ],
    ["Worker", holder],
    ["Workers", concurrency === undefined ? null : `${workers} of ${concurrency}`],
    ["Lease until", shownState(status) === "idle" ? null : upcoming(lease_until)],
    ["URL", status.url ?? null],
    ["Pattern", value?.pattern ?? null],
  ];
  const details = (
    <Dialog title={visibleLine(id)} onClose={onClose}>
      {value === undefined ? <Placeholder error={error} isLoading /> : null}
      <dl class="facts">
        {facts.map(([name, value]) =>
          value === null ? null : (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{visibleLine(value)}</dd>
            </div>
          )
        )}
        {pending.slice(0, PENDING_MAX).map((linked) => (
          <div key={linked.path}>
            <dt>{formatSize(bytesBehind(linked))} new</dt>
            <dd>
              <a href={hashOf(routeOfLinked(bucket, linked.path))}>
                <bdi>{visibleLine(linked.path)}</bdi>
              </a>
              {linked.last_error === undefined
                ? null
                : <span class="problem">{visibleLine(linked.last_error)}</span>}
            </dd>
          </div>
        ))}
      </dl>
      {pending.length > PENDING_MAX
        ? <p class="minor">{plural(pending.length - PENDING_MAX, "more stream")}</p>
        : null}
      {messages_waiting || messages_running || messages_lost
        ? <p class="minor">{ESTIMATES}</p>
        : null}
      {letters === undefined ? null : (
        <p>
          The dead-letter queue is{" "}
          <a href={hashOf(routeOfLinked(bucket, letters))}>{visibleLine(letters)}</a>.
        </p>
      )}
      {mayHaveLetters
        ? (
          <DeadLetters
            status={status}
            version={change === undefined}
            onChange={setChange}
            onRetry={() => {
              onClose();
              onRetry();
            }}
          />
        )
        : null}
      <Command isWhole path={subscriptionPath(status)} />
    </Dialog>
  );
  // The details stay open below the question, so that the list keeps its place.
  return (
    <>
      {details}
      {change && (
        <LetterDialog
          status={status}
          change={change}
          onClose={() => setChange(undefined)}
        />
      )}
    </>
  );
}

/** Asks whether workers should get events again that were given up, and says how many they got. */
export function RetryDialog(
  { status: { id, bucket }, onClose }: { status: SubscriptionStatus; onClose: () => void },
) {
  const [events, setEvents] = useState<number | undefined>(undefined);
  const result = useRef<number | undefined>(undefined);
  if (events !== undefined) {
    return (
      <Dialog key="done" title="Events are retried" onClose={onClose}>
        <p>Workers get {plural(events, "event")} again.</p>
      </Dialog>
    );
  }
  const run = async () => {
    result.current = await retryEvents(bucket, id);
  };
  // The dialog also closes after its action.
  const end = () => result.current === undefined ? onClose() : setEvents(result.current);
  return (
    <Dialog key="ask" title="Retry events?" action="Retry" onAction={run} onClose={end}>
      <p>
        Workers of {visibleLine(id)} get all open dead letters again. First fix what made them fail.
      </p>
      <Command isWhole method="POST" path={ADMIN_PATHS.retryEvents(bucket, id, "-1")} />
    </Dialog>
  );
}
