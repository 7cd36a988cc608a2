import { useMemo } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { readBusy } from "../api/cluster.ts";
import { isForOperators } from "../api/server.ts";
import { readBucketPolicy, readListed, type StreamName } from "../api/streams.ts";
import { formatCount, formatGrowth, formatTime, plural } from "../text/numbers.ts";
import { formatLimit, type Limits } from "../text/retention.ts";
import { visibleLine } from "../text/visible.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { Fact } from "../ui/fact.tsx";
import { useLoaded } from "../ui/loaded.ts";
import type { Contents } from "./contents.ts";
import { FoldProgress } from "./fold.tsx";
import { WaitingMessages } from "./later.tsx";
import { Programs } from "./programs.tsx";
import { Growth } from "../charts/growth.ts";
import { hashOf, routeOfStream, type SidePanel } from "../route.ts";
import { Readers } from "./readers.tsx";
import { SavedFacts } from "./saved_state.tsx";

const BUSY_MS = 3000;

/** Information about a stream without its messages. */
export function FactsView(
  { name, contents: { facts, snapshot, checkpoint, fold }, onOpen, onClose }: {
    readonly name: StreamName;
    readonly contents: Contents;
    readonly onOpen: (panel: SidePanel) => void;
    readonly onClose: () => void;
  },
) {
  const sights = useMemo(() => new Growth(), []);
  const growth = useMemo(() => sights.see(facts.incarnation, facts.bytes), [facts]);
  const { contentType, tail, isClosed, ttl, expiresAt, limits, earliest, seq } = facts;
  return (
    <>
      <AsideHeader title="Stream" isClosedByPhones onClose={onClose} />
      <dl class="facts">
        <Fact name="Content type">{visibleLine(contentType)}</Fact>
        <Fact name="State">{isClosed ? "Closed" : "Open"}</Fact>
        <Fact name="Size">
          {formatSize(facts.bytes + (snapshot?.length ?? 0))}
          {snapshot && " with the snapshot"}
        </Fact>
        <Fact name="Growth">{formatGrowth(growth)}</Fact>
        <Origin name={name} incarnation={facts.incarnation} />
        {isForOperators ? <BusyFacts name={name} /> : null}
        {earliest > 0 ? <Fact name="First offset">{earliest}</Fact> : null}
        <Fact name="Next offset">{tail}</Fact>
        {ttl === null ? null : <Fact name="Time to live">{plural(Number(ttl), "second")}</Fact>}
        {expiresAt === null
          ? null
          : <Fact name="Expires">{formatTime(Date.parse(expiresAt))}</Fact>}
        {(limits.max_age ?? limits.max_bytes) === undefined
          ? null
          : <RetentionFacts bucket={name.bucket} limits={limits} />}
        {seq === null ? null : <Fact name="Last Stream-Seq">{visibleLine(seq)}</Fact>}
        <Fact name="Incarnation">{visibleLine(facts.incarnation)}</Fact>
      </dl>
      <SavedFacts kind="snapshot" saved={snapshot} onOpen={() => onOpen("snapshot")} />
      <SavedFacts kind="checkpoint" saved={checkpoint} onOpen={() => onOpen("checkpoint")} />
      <WaitingMessages name={name} />
      {isForOperators ? <Readers name={name} /> : null}
      <FoldProgress name={name} fold={fold} onOpen={() => onOpen("state")} />
      <Programs name={name} facts={facts} />
    </>
  );
}

/** The limits that delete a stream's old messages, and where they come from. */
function RetentionFacts({ bucket, limits }: { bucket: string; limits: Limits }) {
  const { value } = useLoaded(
    (signal) => readBucketPolicy(bucket, signal),
    [bucket, limits.max_age, limits.max_bytes],
  );
  const age = formatLimit("max_age", limits, value);
  const size = formatLimit("max_bytes", limits, value);
  return (
    <>
      {age === undefined ? null : <Fact name="Maximum age">{age}</Fact>}
      {size === undefined ? null : <Fact name="Maximum size">{size}</Fact>}
    </>
  );
}

/** Where a fork comes from. The protocol keeps this out of the responses of the stream itself. */
function Origin({ name, incarnation }: { name: StreamName; incarnation: string }) {
  const { value } = useLoaded((signal) => readListed(name, signal), [name, incarnation]);
  const { forked_from: path, fork_offset: offset = 0 } = value ?? {};
  if (path === undefined) return null;
  return (
    <Fact name="Fork of">
      <a href={hashOf({ ...routeOfStream(path), from: offset })}>
        <bdi>{visibleLine(path)}</bdi>
      </a>
      {` at ${offset}`}
    </Fact>
  );
}

/** How busy the stream is, unless a hundred others are busier. */
function BusyFacts({ name: { bucket, stream } }: { name: StreamName }) {
  const { value } = useLoaded(readBusy, [], { everyMs: BUSY_MS, keep: "busy" });
  const found = value?.streams.find((status) => status.stream === `${bucket}/${stream}`);
  if (found === undefined) return null;
  return (
    <>
      <Fact name="Appends">{`${formatCount(found.appends_per_second)} per second`}</Fact>
      <Fact name="Live readers">{formatCount(found.live_readers)}</Fact>
    </>
  );
}
