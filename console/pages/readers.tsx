import { formatSize } from "../../protocol/values.ts";
import { type LinkedStream, readLinked, readSubscriptions } from "../api/cluster.ts";
import { bytesBetween } from "../api/offsets.ts";
import type { StreamName } from "../api/streams.ts";
import { hashOf } from "../route.ts";
import { visibleLine } from "../text/visible.ts";
import { useLoaded } from "../ui/loaded.ts";

const READERS_MS = 5000;
/** Each subscription that may have the stream takes a request. */
const SUBSCRIPTIONS_MAX = 50;

interface Reader {
  readonly id: string;
  readonly linked: LinkedStream;
  readonly error: string | undefined;
}

/** The subscriptions that read a stream, and how far behind they are. */
export function Readers({ name }: { name: StreamName }) {
  const { value } = useLoaded((signal) => readersOf(name, signal), [name.bucket, name.stream], {
    everyMs: READERS_MS,
  });
  if (value === undefined || value.length === 0) return null;
  return (
    <>
      <h2>Subscriptions</h2>
      <dl class="facts">
        {value.map(({ id, linked, error }) => (
          <div key={id}>
            <dt>
              <a href={hashOf({ page: "subscriptions" })}>{visibleLine(id)}</a>
            </dt>
            <dd>
              {linked.has_pending ? `${formatSize(bytesBehind(linked))} behind` : "Up to date"}
              {error === undefined ? null : <span class="problem">{visibleLine(error)}</span>}
            </dd>
          </div>
        ))}
      </dl>
    </>
  );
}

/** How much of a stream a subscription hasn't processed. */
export function bytesBehind({ tail_offset, acked_offset }: LinkedStream): number {
  return bytesBetween(Math.max(0, Number(acked_offset)), Number(tail_offset));
}

async function readersOf({ bucket, stream }: StreamName, signal: AbortSignal): Promise<Reader[]> {
  const { subscriptions } = await readSubscriptions(signal);
  const near = subscriptions.filter((status) => (status.bucket ?? bucket) === bucket)
    .sort((one, other) => other.streams_pending - one.streams_pending);
  const readers: Reader[] = [];
  for (const status of near.slice(0, SUBSCRIPTIONS_MAX)) {
    const path = status.bucket !== null || bucket === "_default" ? stream : `${bucket}/${stream}`;
    const { streams } = await readLinked(status, signal, path);
    const linked = streams.find((found) => found.path === path);
    if (linked === undefined) continue;
    // Without concurrency, all streams fail together.
    const shared = linked.has_pending && status.concurrency === undefined
      ? status.last_error
      : null;
    readers.push({ id: status.id, linked, error: linked.last_error ?? shared ?? undefined });
  }
  return readers.sort((one, other) => one.id.localeCompare(other.id));
}
