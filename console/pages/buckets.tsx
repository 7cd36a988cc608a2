import { useMemo, useState } from "preact/hooks";
import { inParallel } from "../../client/parallel.ts";
import { formatSize } from "../../protocol/values.ts";
import { token, ursula } from "../api/server.ts";
import { bucketPath, listBuckets, readBucket, typedPath } from "../api/streams.ts";
import { goTo, hashOf } from "../route.ts";
import { formatCount, formatGrowth } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Command } from "../ui/command.tsx";
import { Dialog, Field } from "../ui/dialog.tsx";
import { Heading } from "../ui/heading.tsx";
import { Icon } from "../ui/icon.tsx";
import { useListing } from "../ui/listing.ts";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { type Column, SortedList } from "../ui/sorted_list.tsx";
import { useStore } from "../ui/store.ts";
import { ExampleButton } from "./example.tsx";
import { Growth } from "../charts/growth.ts";
import { NameInput } from "../ui/name_input.tsx";

const SIZES_MS = 5000;
/** With more buckets, only the visible ones are asked for their size, until the list is sorted. */
const FEW_BUCKETS = 50;
const BUCKETS_AT_ONCE = 4;

/** The size of a bucket or stream, and how fast it grows, as far as they are known. */
interface Size {
  readonly bytes?: number | undefined;
  readonly growth?: number | undefined;
}

type Row = Size & { readonly bucket: string; readonly streams?: number };

/** Columns for the size and the growth. */
export const SIZE_COLUMNS: readonly Column<Size>[] = [
  {
    title: "Size",
    value: ({ bytes = 0 }) => bytes,
    cell: ({ bytes }) => bytes === undefined ? "" : formatSize(bytes),
  },
  {
    title: "Growth",
    value: ({ growth = 0 }) => growth,
    cell: ({ growth }) => formatGrowth(growth),
  },
];

const COLUMNS: readonly Column<Row>[] = [
  {
    title: "Name",
    class: "name",
    value: ({ bucket }) => bucket,
    cell: ({ bucket }) => (
      <a tabIndex={-1} href={hashOf({ page: "bucket", bucket, find: "" })}>
        <bdi>{visibleLine(bucket)}</bdi>
      </a>
    ),
  },
  {
    title: "Streams",
    value: ({ streams = 0 }) => streams,
    cell: ({ streams }) => streams === undefined ? "" : formatCount(streams),
  },
  ...SIZE_COLUMNS,
];

/** All buckets. */
export function BucketsPage() {
  const { items, hasMore, isLoading, error, more, reload } = useListing(listBuckets, []);
  const [isCreating, setCreating] = useState(false);
  const [[first, last], setNeeded] = useState<readonly [number, number]>([0, FEW_BUCKETS]);
  const sizes = useSizes(items.length <= FEW_BUCKETS ? items : items.slice(first, last + 1));
  const rows = useMemo(() => items.map((bucket) => sizes.get(bucket) ?? { bucket }), [
    items,
    sizes,
  ]);
  const hasToken = useStore(token) !== "";
  const isEmpty = items.length === 0 && !isLoading && error === undefined;
  return (
    <section class="page">
      <Heading path={[]} title="Buckets">
        <button type="button" class="primary" onClick={() => setCreating(true)}>
          <Icon name="append" />
          New bucket
        </button>
      </Heading>
      {items.length === 0 ? null : <Outdated error={error} />}
      <SortedList
        label="Buckets"
        name="buckets"
        columns={COLUMNS}
        rows={rows}
        onOpen={({ bucket }) => goTo({ page: "bucket", bucket, find: "" })}
        onNeed={(from, to) => {
          if (from !== first || to !== last) setNeeded([from, to]);
          if (hasMore && to > items.length - 200) more();
        }}
      >
        <Placeholder error={error} isLoading={isLoading}>
          {hasToken
            ? (
              <div class="empty">
                <p>Your token covers none of the buckets, or there are none yet.</p>
              </div>
            )
            : (
              <div class="empty">
                <p>There are no buckets yet.</p>
                <p>Buckets contain streams. Try an example, or create your own bucket.</p>
                <ExampleButton bucket="examples" />
              </div>
            )}
        </Placeholder>
      </SortedList>
      {isEmpty ? <Command method="PUT" path="/demo" /> : <Command path="/" />}
      {isCreating ? <CreateBucket onDone={reload} onClose={() => setCreating(false)} /> : null}
    </section>
  );
}

/** Asks buckets for their sizes again and again. Keeps the last one of each. */
function useSizes(buckets: readonly string[]): ReadonlyMap<string, Row> {
  const growth = useMemo(() => new Growth(), []);
  const known = useMemo(() => new Map<string, Row>(), [useStore(token)]);
  const { value } = useLoaded(
    async (signal) => {
      await inParallel(buckets, BUCKETS_AT_ONCE, async (bucket) => {
        // The bucket may be gone, or the token may only cover some of its streams.
        const facts = await readBucket(bucket, signal).catch(() => signal.throwIfAborted());
        if (facts) known.set(bucket, { bucket, ...facts, growth: growth.see(bucket, facts.bytes) });
      });
      return new Map(known);
    },
    buckets,
    { everyMs: SIZES_MS * Math.max(1, buckets.length / FEW_BUCKETS) },
  );
  return value ?? known;
}

function CreateBucket({ onDone, onClose }: { onDone: () => void; onClose: () => void }) {
  const [bucket, setBucket] = useState("");
  const create = async () => {
    await ursula.bucket(bucket).create();
    onDone();
    goTo({ page: "bucket", bucket, find: "" });
  };
  return (
    <Dialog title="New bucket" action="Create bucket" onAction={create} onClose={onClose}>
      <Field label="Name" hint="4 to 64 characters: a-z, 0-9, _ and -">
        <NameInput required pattern="[a-z0-9_\-]{4,64}" value={bucket} onChange={setBucket} />
      </Field>
      <Command isWhole method="PUT" path={typedPath(bucket, bucketPath)} />
    </Dialog>
  );
}
