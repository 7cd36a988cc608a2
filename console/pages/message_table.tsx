import { useMemo } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import type { SavedState } from "../api/snapshots.ts";
import type { Feed, FeedState } from "../messages/feed.ts";
import type { Message } from "../messages/message.ts";
import { type ContentKind, kindOfType, previewOf } from "../messages/preview.ts";
import { formatMoment, formatTime } from "../text/numbers.ts";
import { visibleLine } from "../text/visible.ts";
import { Placeholder } from "../ui/problem.tsx";
import { DENSE_ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";
import type { Times } from "./times.ts";

/** More messages are loaded at this distance from the end of the list, in rows. */
const AHEAD_ROWS = 100;

/** The snapshot and the messages of a stream, one per row. */
export function MessageTable(
  {
    state,
    snapshot,
    keptFrom,
    kind,
    isNewestFirst,
    isSearch,
    feed,
    times,
    onShow,
    selected,
    onSelect,
  }: {
    readonly state: FeedState;
    /** The row before the first message, if the list reaches back that far. */
    readonly snapshot: SavedState | undefined;
    /** Messages before this offset have been removed since they were loaded. */
    readonly keptFrom: number;
    readonly kind: ContentKind;
    readonly isNewestFirst: boolean;
    /** Whether these are only messages that somebody looks for. */
    readonly isSearch: boolean;
    readonly feed: Feed | undefined;
    readonly times: Times;
    /** Called with the visible messages. */
    readonly onShow: (messages: readonly Message[]) => void;
    /** Number of a message. The snapshot has the one before the first message's. */
    readonly selected: number | undefined;
    readonly onSelect: (number: number) => void;
  },
) {
  const rows = useMemo<readonly (Message | SavedState)[]>(
    () => snapshot === undefined ? state.messages : [snapshot, ...state.messages],
    [snapshot, state],
  );
  const count = rows.length;
  const firstNumber = state.firstNumber - Number(snapshot !== undefined);
  const last = firstNumber + count - 1;
  // Rows are numbered from top to bottom, messages from the oldest to the newest.
  const messageAt = (row: number) => isNewestFirst ? last - row : firstNumber + row;
  const rowOf = (number: number) => isNewestFirst ? last - number : number - firstNumber;
  // A list that starts at the oldest message keeps its top, so that the snapshot comes into view.
  const startsAtTop = state.firstNumber >= 0;
  const onVisible = (top: number, bottom: number) => {
    const visible = isNewestFirst
      ? rows.slice(count - bottom, count - top)
      : rows.slice(top, bottom);
    onShow(visible.filter((row) => row !== snapshot));
    if (feed === undefined) return;
    // There are fewer rows if the messages are large. An empty list shows both of its ends.
    const ahead = Math.min(AHEAD_ROWS, Math.max(1, count / 4));
    const isTop = top < ahead;
    const isBottom = bottom > count - ahead;
    feed.isAtStart = isNewestFirst ? isBottom : isTop;
    feed.isAtEnd = isNewestFirst ? isTop : isBottom;
    if (feed.isAtStart) feed.readOlder();
  };
  return (
    <VirtualList
      label="Messages"
      class="messages"
      columns={["Offset", "Message", "Size", "Time"]}
      rowCount={count}
      rowHeight={DENSE_ROW_HEIGHT}
      firstNumber={isNewestFirst ? -last : startsAtTop ? state.firstNumber : firstNumber}
      isNewestFirst={isNewestFirst}
      start={isNewestFirst || isSearch || startsAtTop ? undefined : rowOf(0)}
      renderKey={`${kind} ${times.size} ${keptFrom}`}
      item={(row) => rows[messageAt(row) - firstNumber]}
      cells={(row) =>
        row === undefined
          ? null
          : "contentType" in row
          ? <SnapshotCells snapshot={row} />
          : (
            <MessageCells
              message={row}
              kind={kind}
              atMs={times.get(row.offset)}
              isRemoved={row.offset < keptFrom}
            />
          )}
      selected={selected === undefined ? undefined : rowOf(selected)}
      onOpen={(row) => onSelect(messageAt(row))}
      onMove={(row) => selected === undefined ? undefined : onSelect(messageAt(row))}
      onVisible={onVisible}
    >
      <Placeholder error={state.error} isLoading={state.isLoading} isRetried={!isSearch}>
        <p class="empty">
          {isSearch
            ? state.isUpToDate ? "No matching messages." : ""
            : state.hasOlder
            ? "There are no later messages."
            : state.first > 0
            ? "No messages are left."
            : state.isClosed
            ? "The stream was closed without a message."
            : "No messages yet."}
        </p>
      </Placeholder>
    </VirtualList>
  );
}

function SnapshotCells({ snapshot }: { snapshot: SavedState }) {
  const { offset, contentType, length, bytes } = snapshot;
  return (
    <>
      <span role="gridcell" class="number minor">{offset}</span>
      <span role="gridcell" class="preview">
        <span class="badge">Snapshot</span> <bdi class="minor long">{visibleLine(contentType)}</bdi>
        {" "}
        <Preview bytes={bytes} kind={kindOfType(contentType)} />
      </span>
      <span role="gridcell" class="number minor">{formatSize(length)}</span>
      <span role="gridcell" />
    </>
  );
}

function Preview({ bytes, kind }: { bytes: Uint8Array; kind: ContentKind }) {
  return (
    <bdi>
      {previewOf(bytes, kind).map(([kind, text], index) => (
        <span key={index} class={kind}>{text}</span>
      ))}
    </bdi>
  );
}

function MessageCells(
  { message, kind, atMs, isRemoved }: {
    readonly message: Message;
    readonly kind: ContentKind;
    /** When it was appended, in ms since the Unix epoch. */
    readonly atMs: number | undefined;
    readonly isRemoved: boolean;
  },
) {
  const { offset, bytes } = message;
  const preview = <Preview bytes={bytes} kind={kind} />;
  return (
    <>
      <span role="gridcell" class="number minor">{offset}</span>
      <span role="gridcell" class="preview">
        {isRemoved
          ? (
            <>
              <span class="badge">Removed</span> <s>{preview}</s>
            </>
          )
          : preview}
      </span>
      <span role="gridcell" class="number minor">{formatSize(bytes.length)}</span>
      <span role="gridcell" class="number minor" title={atMs === undefined ? "" : formatTime(atMs)}>
        {atMs === undefined ? "" : formatMoment(atMs, Date.now())}
      </span>
    </>
  );
}
