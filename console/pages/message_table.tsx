import { formatSize } from "../../protocol/values.ts";
import type { Feed, FeedState } from "../messages/feed.ts";
import type { Message } from "../messages/message.ts";
import { type ContentKind, previewOf } from "../messages/preview.ts";
import { formatMoment, formatTime } from "../text/numbers.ts";
import { Placeholder } from "../ui/problem.tsx";
import { DENSE_ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";
import type { Times } from "./times.ts";

/** More messages are loaded at this distance from the end of the list, in rows. */
const AHEAD_ROWS = 100;

/** The messages of a stream, one per row. */
export function MessageTable(
  { state, kind, isNewestFirst, isSearch, feed, times, onShow, selected, onSelect }: {
    readonly state: FeedState;
    readonly kind: ContentKind;
    readonly isNewestFirst: boolean;
    /** Whether these are only messages that somebody looks for. */
    readonly isSearch: boolean;
    readonly feed: Feed | undefined;
    readonly times: Times;
    /** Called with the visible messages. */
    readonly onShow: (messages: readonly Message[]) => void;
    /** Number of a message. */
    readonly selected: number | undefined;
    readonly onSelect: (number: number) => void;
  },
) {
  const { messages, firstNumber } = state;
  const count = messages.length;
  const last = firstNumber + count - 1;
  // Rows are numbered from top to bottom, messages from the oldest to the newest.
  const messageAt = (row: number) => isNewestFirst ? last - row : firstNumber + row;
  const rowOf = (number: number) => isNewestFirst ? last - number : number - firstNumber;
  const onVisible = (top: number, bottom: number) => {
    onShow(
      isNewestFirst ? messages.slice(count - bottom, count - top) : messages.slice(top, bottom),
    );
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
      firstNumber={isNewestFirst ? -last : firstNumber}
      isNewestFirst={isNewestFirst}
      start={isNewestFirst || isSearch ? undefined : rowOf(0)}
      renderKey={`${kind} ${times.size}`}
      item={(row) => messages[messageAt(row) - firstNumber]}
      cells={(message) =>
        message === undefined
          ? null
          : <MessageCells message={message} kind={kind} atMs={times.get(message.offset)} />}
      selected={selected === undefined ? undefined : rowOf(selected)}
      onOpen={(row) => onSelect(messageAt(row))}
      onMove={(row) => selected === undefined ? undefined : onSelect(messageAt(row))}
      onVisible={onVisible}
    >
      <Placeholder error={state.error} isLoading={state.isLoading}>
        <p class="empty">
          {isSearch
            ? state.isUpToDate ? "No matching messages." : ""
            : state.hasOlder
            ? "There are no later messages."
            : state.first > 0
            ? "All messages were deleted."
            : state.isClosed
            ? "The stream was closed without a message."
            : "No messages yet."}
        </p>
      </Placeholder>
    </VirtualList>
  );
}

function MessageCells(
  { message, kind, atMs }: {
    readonly message: Message;
    readonly kind: ContentKind;
    /** When it was appended, in ms since the Unix epoch. */
    readonly atMs: number | undefined;
  },
) {
  const { offset, bytes } = message;
  return (
    <>
      <span role="gridcell" class="number minor">{offset}</span>
      <span role="gridcell" class="preview">
        <bdi>
          {previewOf(bytes, kind).map(([kind, text], index) => (
            <span key={index} class={kind}>{text}</span>
          ))}
        </bdi>
      </span>
      <span role="gridcell" class="number minor">{formatSize(bytes.length)}</span>
      <span role="gridcell" class="number minor" title={atMs === undefined ? "" : formatTime(atMs)}>
        {atMs === undefined ? "" : formatMoment(atMs, Date.now())}
      </span>
    </>
  );
}
