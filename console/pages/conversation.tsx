import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { turnsOf } from "../messages/conversation.ts";
import type { Feed, FeedState } from "../messages/feed.ts";
import type { ContentKind } from "../messages/preview.ts";
import { visibleLine } from "../text/visible.ts";
import { Placeholder } from "../ui/problem.tsx";
import { TerminalText } from "./terminal_text.tsx";

/** Earlier messages are loaded until the first answer is complete, or there are this many. */
const COMPLETED_MAX = 10_000;
/** Within this many pixels of the end, the view follows new text. */
const END_PX = 40;

/** The messages of a stream as the text of a conversation, the newest at the end. */
export function Conversation({ state, feed, contentKind, isNewestFirst, onOpen }: {
  readonly state: FeedState;
  readonly feed: Feed | undefined;
  readonly contentKind: ContentKind;
  /** Whether to begin at the end. */
  readonly isNewestFirst: boolean;
  readonly onOpen: (offset: number) => void;
}) {
  const { messages, hasOlder, isLoading, error } = state;
  const isJson = contentKind === "json";
  const turns = useMemo(() => turnsOf(messages, isJson), [messages, messages.length, isJson]);
  const view = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(isNewestFirst);
  const isCut = !isJson || (turns[0]?.kind !== "whole" && turns[0]?.kind !== "other");
  useEffect(() => {
    if (isNewestFirst && hasOlder && isCut && messages.length < COMPLETED_MAX) feed?.readOlder();
  }, [state.first, hasOlder, isCut]);
  const onScroll = () => {
    const { scrollHeight = 0, scrollTop = 0, clientHeight = 0 } = view.current ?? {};
    isAtEnd.current = scrollHeight - scrollTop - clientHeight < END_PX;
    if (feed !== undefined) feed.isAtEnd = isAtEnd.current;
  };
  useLayoutEffect(() => {
    if (isAtEnd.current && isNewestFirst) view.current?.scrollTo(0, view.current.scrollHeight);
    onScroll();
  }, [turns]);
  return (
    <div
      ref={view}
      class="list conversation"
      role="log"
      aria-label="Conversation"
      aria-live="off"
      tabIndex={0}
      onScroll={onScroll}
    >
      {hasOlder && turns.length > 0
        ? <button type="button" onClick={() => feed?.readOlder()}>Show earlier messages</button>
        : null}
      {turns.map(({ offset, speaker, text, kind }, index) => (
        <article key={index} class={kind}>
          <button
            type="button"
            class="quiet"
            title="Open this message"
            onClick={() => onOpen(offset)}
          >
            <bdi>{visibleLine(speaker ?? LABELS[kind])}</bdi>
          </button>
          <TerminalText text={text} isPiped={kind === "output" && contentKind === "bytes"} />
        </article>
      ))}
      {turns.length > 0 ? null : (
        <Placeholder error={error} isLoading={isLoading}>
          <p class="empty">There is no text yet.</p>
        </Placeholder>
      )}
    </div>
  );
}

const LABELS = {
  whole: "Message",
  pieces: "Answer",
  reasoning: "Reasoning",
  output: "Output",
  other: "Data",
} as const;
