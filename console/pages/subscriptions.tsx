import { useState } from "preact/hooks";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { SubscriptionStatus } from "../../protocol/admin/schemas/subscriptions.ts";
import { order, readSubscriptions } from "../api/cluster.ts";
import { formatDuration, formatEstimate, plural } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Heading } from "../ui/heading.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";
import { ESTIMATES, RetryDialog, shownState, SubscriptionDialog } from "./subscription.tsx";

const REFRESH_MS = 3000;

const STATES: Readonly<Record<SubscriptionStatus["state"], string>> = {
  idle: "Idle",
  waking: "Waking",
  working: "Working",
  failing: "Failing",
  paused: "Paused",
};

/** Subscriptions and the state of their workers. */
export function SubscriptionsPage() {
  const { value, error, reload } = useLoaded(readSubscriptions, [], {
    everyMs: REFRESH_MS,
    keep: "subscriptions",
  });
  const subscriptions = value?.subscriptions ?? [];
  const [opened, setOpened] = useState<SubscriptionStatus | undefined>(undefined);
  const [retried, setRetried] = useState<SubscriptionStatus | undefined>(undefined);
  const [isResuming, setResuming] = useState(false);
  const isPaused = subscriptions.some(({ state }) => state === "paused");
  return (
    <section class="page">
      <Heading path={[]} title="Subscriptions">
        {isPaused
          ? <button type="button" onClick={() => setResuming(true)}>Resume webhooks</button>
          : null}
      </Heading>
      {value === undefined ? null : <Outdated error={error} />}
      <VirtualList
        label="Subscriptions"
        place="subscriptions"
        class="subscriptions"
        columns={["Name", "Type", "State", "Backlog", "Oldest event"]}
        rowCount={subscriptions.length}
        rowHeight={ROW_HEIGHT}
        item={(index) => subscriptions[index]}
        cells={(status) => status === undefined ? null : <SubscriptionCells status={status} />}
        onOpen={(index) => setOpened(subscriptions[index])}
      >
        <Placeholder
          error={value === undefined ? error : undefined}
          isLoading={value === undefined}
        >
          <p class="empty">
            Subscriptions wake workers when streams get new events. There are none.
          </p>
        </Placeholder>
      </VirtualList>
      <Command path={ADMIN_PATHS.subscriptions} />
      {opened === undefined ? null : (
        <SubscriptionDialog
          status={subscriptions.find((one) => isSame(one, opened)) ?? opened}
          onRetry={() => setRetried(opened)}
          onClose={() => setOpened(undefined)}
        />
      )}
      {retried === undefined
        ? null
        : <RetryDialog status={retried} onClose={() => setRetried(undefined)} />}
      {isResuming ? <ResumeDialog onDone={reload} onClose={() => setResuming(false)} /> : null}
    </section>
  );
}

function SubscriptionCells({ status }: { status: SubscriptionStatus }) {
  const { id, bucket, type, state, streams_pending, oldest_event_ms, last_error } = status;
  const { given_up = 0, messages_lost = 0, messages_waiting, messages_running = 0 } = status;
  const label = STATES[shownState(status)];
  const said = [
    last_error === null ? label : `${label}: ${visibleLine(last_error)}`,
    ...(given_up === 0 ? [] : [`${plural(given_up, "event")} dead-lettered`]),
    ...(messages_lost === 0 ? [] : [`~${plural(messages_lost, "event")} lost`]),
  ].join(", ");
  return (
    <>
      <span role="gridcell" class="name">
        <bdi>{visibleLine(id)}</bdi>
        {bucket === null ? null : <span class="minor">in {visibleLine(bucket)}</span>}
      </span>
      <span role="gridcell" class="minor">{type}</span>
      <span role="gridcell" class={state === "failing" ? "state danger" : "state"} title={said}>
        {said}
      </span>
      <span role="gridcell" class="number" title={ESTIMATES}>
        {messages_waiting === undefined ? "–" : formatEstimate(messages_waiting + messages_running)}
      </span>
      <span role="gridcell" class="number minor">
        {streams_pending === 0 ? "–" : formatDuration(oldest_event_ms)}
      </span>
    </>
  );
}

function isSame(one: SubscriptionStatus, other: SubscriptionStatus): boolean {
  return one.id === other.id && one.bucket === other.bucket;
}

function ResumeDialog({ onDone, onClose }: { onDone: () => void; onClose: () => void }) {
  const run = async () => {
    await order("POST", ADMIN_PATHS.resumeWebhooks);
    onDone();
  };
  return (
    <Dialog title="Resume webhooks?" action="Resume" onAction={run} onClose={onClose}>
      <p>
        Webhooks are paused because the cluster was recovered from a backup, or because a clone uses
        the same data. If the other cluster still sends them, your workers get each event twice.
      </p>
      <Command isWhole method="POST" path={ADMIN_PATHS.resumeWebhooks} />
    </Dialog>
  );
}
