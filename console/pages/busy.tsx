import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import { describeRefusals, refusalsOf } from "../../protocol/admin/busy.ts";
import type { BusyCaller, BusyStreamStatus } from "../../protocol/admin/schemas/monitoring.ts";
import { formatSize } from "../../protocol/values.ts";
import { readBusy } from "../api/cluster.ts";
import { goTo, hashOf, routeOfStream } from "../route.ts";
import { formatCount } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Heading } from "../ui/heading.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { type Column, SortedList } from "../ui/sorted_list.tsx";

const REFRESH_MS = 2000;

const STREAMS: readonly Column<BusyStreamStatus>[] = [
  {
    title: "Name",
    class: "name",
    value: ({ stream }) => stream,
    cell: ({ stream }) => (
      <a tabIndex={-1} href={hashOf(routeOfStream(stream))} title={visibleLine(stream)}>
        <bdi>{visibleLine(stream)}</bdi>
      </a>
    ),
  },
  figure("Bytes/s", ({ bytes_per_second }) => bytes_per_second, formatSize),
  figure("Appends/s", ({ appends_per_second }) => appends_per_second),
  figure("Live readers", ({ live_readers }) => live_readers),
];

const CALLERS: readonly Column<BusyCaller>[] = [
  {
    title: "Caller",
    class: "name",
    value: ({ sender }) => sender,
    cell: ({ sender }) => <bdi title={visibleLine(sender)}>{visibleLine(sender)}</bdi>,
  },
  figure("Live reads", ({ connections }) => connections),
  figure("Requests/s", ({ requests_per_second }) => requests_per_second),
  figure("Bytes/s", ({ bytes_per_second }) => bytes_per_second, formatSize),
  {
    title: "Rejected",
    value: refusalsOf,
    cell: (caller) => <span title={describeRefusals(caller)}>{describeRefusals(caller)}</span>,
  },
];

function figure<T>(title: string, value: (row: T) => number, format = formatCount): Column<T> {
  return { title, value, cell: (row) => format(value(row)) };
}

/** The streams, or the callers, that keep the cluster busiest. */
export function BusyPage({ of }: { of: "streams" | "callers" }) {
  const { value, error } = useLoaded(readBusy, [], { everyMs: REFRESH_MS, keep: "busy" });
  const placeholder = (text: string) => (
    <Placeholder error={value === undefined ? error : undefined} isLoading={value === undefined}>
      <p class="empty">{text}</p>
    </Placeholder>
  );
  return (
    <section class="page">
      <Heading path={[]} title={of === "streams" ? "Busy streams" : "Busy callers"} />
      {value === undefined ? null : <Outdated error={error} />}
      {of === "streams"
        ? (
          <SortedList
            label="Busy streams"
            name="busy"
            columns={STREAMS}
            rows={value?.streams ?? []}
            onOpen={({ stream }) => goTo(routeOfStream(stream))}
          >
            {placeholder("There are no appends or live reads at the moment.")}
          </SortedList>
        )
        : (
          <SortedList label="Callers" name="callers" columns={CALLERS} rows={value?.senders ?? []}>
            {placeholder("There are no requests at the moment.")}
          </SortedList>
        )}
      <Command path={ADMIN_PATHS.busyStreams} />
    </section>
  );
}
