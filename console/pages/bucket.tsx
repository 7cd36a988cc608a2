import { useState } from "preact/hooks";
import { type ListedStream, listStreams, streamsPath } from "../api/streams.ts";
import { goTo, hashOf } from "../route.ts";
import { formatAgo, formatBytes, formatTime } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Heading } from "../ui/heading.tsx";
import { Icon } from "../ui/icon.tsx";
import { useListing } from "../ui/listing.ts";
import { Menu } from "../ui/menu.tsx";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { SearchInput } from "../ui/search_input.tsx";
import { ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";
import { CreateStream } from "./create_stream.tsx";
import { ExampleButton } from "./example.tsx";
import { DeleteStreams } from "./delete_streams.tsx";

/** The streams of a bucket. */
export function BucketPage({ bucket, find }: { bucket: string; find: string }) {
  const { items, hasMore, isLoading, error, more } = useListing(
    (after, signal) => listStreams(bucket, find, after, signal),
    [bucket, find],
    // Finding them takes many requests in a large bucket.
    { isRefreshed: find === "" },
  );
  const [dialog, setDialog] = useState<"create" | "delete" | undefined>(undefined);
  const open = (index: number) => {
    const stream = items[index]?.stream_id;
    if (stream !== undefined) goTo({ page: "stream", bucket, stream, from: "newest" });
  };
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
        <button type="button" class="primary" onClick={() => setDialog("create")}>
          <Icon name="append" />
          New stream
        </button>
      </Heading>
      {items.length === 0 ? null : <Outdated error={error} />}
      <VirtualList
        label="Streams"
        place={`${bucket}/${find}`}
        columns={["Name", "Type", "Size", "Last write"]}
        class="streams"
        rowCount={items.length}
        rowHeight={ROW_HEIGHT}
        item={(index) => items[index]}
        cells={(stream) => <StreamCells bucket={bucket} stream={stream} />}
        onOpen={open}
        onVisible={(_, last) => {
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
            : <p class="empty">No stream has a name with this text.</p>}
        </Placeholder>
      </VirtualList>
      <Command path={streamsPath(bucket, "")} />
      {dialog === "create" ? <CreateStream bucket={bucket} onClose={close} /> : null}
      {dialog === "delete" ? <DeleteStreams bucket={bucket} onClose={close} /> : null}
    </section>
  );
}

function StreamCells({ bucket, stream }: { bucket: string; stream: ListedStream | undefined }) {
  if (stream === undefined) return null;
  const { stream_id, status, content_type, bytes, last_write_at_ms } = stream;
  return (
    <>
      <span role="gridcell" class="name">
        <a
          tabIndex={-1}
          href={hashOf({ page: "stream", bucket, stream: stream_id, from: "newest" })}
        >
          <bdi>{visibleLine(stream_id)}</bdi>
        </a>
        {status === "Closed" ? <span class="badge">Closed</span> : null}
      </span>
      <span role="gridcell" class="minor">{visibleLine(content_type)}</span>
      <span role="gridcell" class="number">{formatBytes(bytes)}</span>
      <span role="gridcell" class="number minor" title={formatTime(last_write_at_ms)}>
        {formatAgo(last_write_at_ms, Date.now())}
      </span>
    </>
  );
}
