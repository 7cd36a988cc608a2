import { useMemo, useState } from "preact/hooks";
import { type ListedStream, listStreams, streamsPath } from "../api/streams.ts";
import { goTo, hashOf, routeOfStream } from "../route.ts";
import { formatAgo, formatTime } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Heading } from "../ui/heading.tsx";
import { Icon } from "../ui/icon.tsx";
import { useListing } from "../ui/listing.ts";
import { Menu } from "../ui/menu.tsx";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { SearchInput } from "../ui/search_input.tsx";
import { type Column, SortedList } from "../ui/sorted_list.tsx";
import { SIZE_COLUMNS } from "./buckets.tsx";
import { CreateStream } from "./create_stream.tsx";
import { ExampleButton } from "./example.tsx";
import { DeleteStreams } from "./delete_streams.tsx";
import { Growth } from "../charts/growth.ts";

/** The streams of a bucket. */
export function BucketPage({ bucket, find }: { bucket: string; find: string }) {
  const growth = useMemo(() => new Growth(), []);
  const { items, hasMore, isLoading, error, more, reload } = useListing(
    async (after, signal) => {
      const { items, next } = await listStreams(bucket, find, after, signal);
      const rows = items.map((item) => ({
        ...item,
        growth: growth.see(item.stream_id, item.bytes),
      }));
      return { items: rows, next };
    },
    [bucket, find],
  );
  const [dialog, setDialog] = useState<"create" | "delete" | undefined>(undefined);
  const close = () => setDialog(undefined);
  return (
    <section class="page">
      <Heading path={[{ name: "Buckets", to: { page: "buckets" } }]} title={bucket}>
        <SearchInput
          label="Find streams"
          placeholder="Part of the name"
          value={find}
          onChange={(find) => goTo({ page: "bucket", bucket, find }, true)}
        />
        <Menu
          label="More actions"
          items={[{
            text: "Delete streams or bucket…",
            isDanger: true,
            onChoose: () => setDialog("delete"),
          }]}
        />
        <a class="button" href={hashOf({ page: "find", bucket, prefix: "", find: "" })}>
          Find messages
        </a>
        <button type="button" class="primary" onClick={() => setDialog("create")}>
          <Icon name="append" />
          New stream
        </button>
      </Heading>
      {items.length === 0 ? null : <Outdated error={error} />}
      <SortedList
        label="Streams"
        name="streams"
        place={`${bucket}/${find}`}
        columns={columnsOf(bucket)}
        rows={items}
        onOpen={({ stream_id }) => goTo(routeOfStream(`${bucket}/${stream_id}`))}
        onNeed={(_, last) => {
          if (hasMore && last > items.length - 500) more();
        }}
      >
        <Placeholder error={error} isLoading={isLoading}>
          {find === ""
            ? (
              <div class="empty">
                <p>This bucket has no streams yet.</p>
                <ExampleButton bucket={bucket} />
              </div>
            )
            : <p class="empty">No stream name contains this text.</p>}
        </Placeholder>
      </SortedList>
      <Command path={streamsPath(bucket, "")} />
      {dialog === "create" ? <CreateStream bucket={bucket} onClose={close} /> : null}
      {dialog === "delete"
        ? <DeleteStreams bucket={bucket} onChange={reload} onClose={close} />
        : null}
    </section>
  );
}

function columnsOf(bucket: string): Column<ListedStream & { growth: number | undefined }>[] {
  return [
    {
      title: "Name",
      class: "name",
      value: ({ stream_id }) => stream_id,
      cell: ({ stream_id, status }) => (
        <>
          <a
            tabIndex={-1}
            href={hashOf(routeOfStream(`${bucket}/${stream_id}`))}
            title={visibleLine(stream_id)}
          >
            <bdi>{visibleLine(stream_id)}</bdi>
          </a>
          {status === "Closed" ? <span class="badge">Closed</span> : null}
        </>
      ),
    },
    {
      title: "Type",
      class: "minor",
      value: ({ content_type }) => content_type,
      cell: ({ content_type }) => visibleLine(content_type),
    },
    ...SIZE_COLUMNS,
    {
      title: "Last write",
      class: "number minor",
      value: ({ last_write_at_ms }) => last_write_at_ms,
      cell: ({ last_write_at_ms: atMs }) => (
        <span title={formatTime(atMs)}>{formatAgo(atMs, Date.now())}</span>
      ),
    },
  ];
}
