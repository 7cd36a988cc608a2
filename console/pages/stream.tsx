import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Part } from "../api/reads.ts";
import { token } from "../api/server.ts";
import type { StreamName } from "../api/streams.ts";
import { EMPTY_FEED, Feed, type FeedStart, type FeedState } from "../messages/feed.ts";
import { kindOfType } from "../messages/preview.ts";
import { goTo, returnTo, type SidePanel } from "../route.ts";
import { explainError, Outdated } from "../ui/problem.tsx";
import { useSplitter } from "../ui/splitter.tsx";
import { createStore, useStore } from "../ui/store.ts";
import { Beginning } from "./beginning.tsx";
import { useContents } from "./contents.ts";
import { Conversation } from "./conversation.tsx";
import { DownloadDialog } from "./download.tsx";
import { EndDialog } from "./end_stream.tsx";
import { MessageTable } from "./message_table.tsx";
import { useOpened } from "./opened.ts";
import { ReadCommand } from "./read_command.tsx";
import { useSearch } from "./search.tsx";
import { useStart } from "./start.ts";
import { type Ending, StreamHeading } from "./stream_heading.tsx";
import { StreamPanel } from "./stream_panel.tsx";
import { type StreamStatus, useStreamStatus } from "./stream_status.ts";
import { useTimes } from "./times.ts";
import { Toolbar } from "./toolbar.tsx";

/** The messages of a stream and information about it. */
export function StreamPage(
  { name, from, find, beside, isText }: {
    readonly name: StreamName;
    readonly from: FeedStart;
    readonly find: string | undefined;
    readonly beside: SidePanel | undefined;
    readonly isText: boolean;
  },
) {
  const status = useStreamStatus(name);
  const { facts, isGone } = status;
  const contents = useContents(name, status);
  const kind = kindOfType(facts?.contentType ?? "");
  // Asking for the same start again returns there.
  const [starts, setStarts] = useState(0);
  const { state, feed, isPaused, pause } = useFeed(name, from, starts);
  const searching = useSearch(name, from, find, facts);
  const shown = searching?.state ?? state;
  const keptFrom = useKeptFrom(status, shown);
  const isAtBeginning = !state.isLoading && (!state.hasOlder || state.first <= keptFrom);
  const snapshot = isAtBeginning && searching === undefined ? contents?.snapshot : undefined;
  const moved = useStart(name, from, facts, state.error);
  const opened = useOpened(name, beside, shown);
  const { times, want } = useTimes(name, facts?.incarnation, kind === "json");
  const openedMessage = opened?.message;
  useEffect(() => {
    if (openedMessage !== undefined) want([openedMessage]);
  }, [openedMessage?.offset, facts?.incarnation]);
  const [isAppending, setAppending] = useState(false);
  const [ending, setEnding] = useState<Ending | undefined>(undefined);
  const [download, setDownload] = useState<Part | undefined>(undefined);

  const list = { page: "stream", ...name, from, find, isText } as const;
  const show = (panel: SidePanel) => goTo({ ...list, beside: panel }, beside !== undefined);
  const open = (number: number) => {
    const found = shown.messages[number - shown.firstNumber];
    if (found !== undefined) show(found.offset);
    else if (snapshot !== undefined) show("snapshot");
  };
  useEffect(() => {
    if (opened?.isElsewhere && find === undefined && typeof beside === "number") {
      goTo({ ...list, from: beside, beside }, true);
    }
  }, [opened?.isElsewhere, beside]);
  const close = () => {
    if (beside !== undefined) returnTo(list);
  };
  const start = (to: FeedStart) => {
    if (to === from) setStarts(starts + 1);
    goTo({ ...list, from: to }, true);
  };

  const isConversation = isText && facts !== undefined && searching === undefined;
  const messages = isConversation
    ? (
      <Conversation
        key={`${from} ${starts}`}
        state={state}
        feed={feed}
        contentKind={kind}
        isNewestFirst={from === "newest"}
        onOpen={show}
      />
    )
    : (
      <MessageTable
        key={`${from} ${starts} ${find}`}
        state={facts === undefined ? { ...EMPTY_FEED, error: state.error ?? status.error } : shown}
        snapshot={snapshot}
        keptFrom={keptFrom}
        kind={kind}
        isNewestFirst={from === "newest"}
        isSearch={searching !== undefined}
        feed={searching === undefined ? feed : undefined}
        times={times}
        onShow={want}
        selected={beside === "snapshot" && snapshot ? state.firstNumber - 1 : opened?.number}
        onSelect={open}
      />
    );
  const panel = contents && (
    <StreamPanel
      name={name}
      contents={contents}
      beside={beside}
      opened={opened}
      times={times}
      keptFrom={keptFrom}
      canAppend={status.canAppend}
      onOpen={show}
      onDownload={setDownload}
      onClose={close}
    />
  );
  return (
    <section class="page">
      <StreamHeading
        name={name}
        status={status}
        contents={contents}
        isAppending={isAppending}
        onAppending={setAppending}
        onDetails={() => show("details")}
        onDownload={setDownload}
        onEnd={setEnding}
      />
      <Toolbar
        name={name}
        from={from}
        find={find}
        isText={facts && isText}
        searching={searching}
        state={state}
        status={status}
        isPaused={isPaused}
        onStart={start}
        onPause={pause}
      />
      <Notes status={status} moved={moved} feedError={state.error} />
      {facts && !isGone && <Beginning facts={facts} onOpenSnapshot={() => show("snapshot")} />}
      <Split from={from} beside={beside} panel={panel} onEscape={close}>{messages}</Split>
      {state.olderError && !searching && (
        <p class="outdated" role="alert">
          Earlier messages aren't shown: {explainError(state.olderError)}
        </p>
      )}
      {contents && !isGone && (
        <ReadCommand
          name={name}
          contents={contents}
          from={from}
          beside={opened && (opened.message?.offset ?? -1) < keptFrom ? undefined : beside}
          isLive={!isPaused && !status.isClosed}
        />
      )}
      {contents && download && (
        <DownloadDialog
          name={name}
          part={download}
          contents={contents}
          onClose={() => setDownload(undefined)}
        />
      )}
      {ending && (
        <EndDialog
          name={{ ...name, incarnation: state.incarnation ?? facts?.incarnation }}
          isDelete={ending === "delete"}
          onDone={status.reload}
          onClose={() => setEnding(undefined)}
        />
      )}
    </section>
  );
}

/** Follows a stream's messages. A new start or token drops them, and ends a pause. */
function useFeed(name: StreamName, from: FeedStart, starts: number): {
  readonly state: FeedState;
  readonly feed: Feed | undefined;
  readonly isPaused: boolean;
  readonly pause: (isPaused: boolean) => void;
} {
  const store = useMemo(
    () => createStore<FeedState>(EMPTY_FEED),
    [name.bucket, name.stream, from, starts, useStore(token)],
  );
  const [feed, setFeed] = useState<Feed | undefined>(undefined);
  useEffect(() => {
    const feed = new Feed(name, from, store);
    setFeed(feed);
    return () => feed.close();
  }, [store]);
  const state = useStore(store);
  const [isPaused, setPaused] = useState(false);
  const pause = (isPaused: boolean) => {
    setPaused(isPaused);
    if (feed !== undefined) feed.isPaused = isPaused;
  };
  useEffect(() => setPaused(false), [store]);
  return { state, feed, isPaused, pause };
}

/** Returns the offset before which the messages of a list are no longer in the stream. */
function useKeptFrom({ facts, isGone, reload }: StreamStatus, { incarnation }: FeedState): number {
  const isOther = facts !== undefined && (incarnation ?? facts.incarnation) !== facts.incarnation;
  // The list may be the first to find a stream that was created again.
  useEffect(() => {
    if (isOther) reload();
  }, [incarnation]);
  return isGone || isOther ? Infinity : facts?.earliest ?? 0;
}

/** Says why the list may not show what the user expects. */
function Notes(
  { status, moved, feedError }: {
    readonly status: StreamStatus;
    /** Why the list doesn't begin where the URL said. */
    readonly moved: string | undefined;
    readonly feedError: Error | undefined;
  },
) {
  const { facts, error, isGone, isDenied } = status;
  const note = isDenied ? "You can append, if your access token allows that." : moved;
  return (
    <>
      {note === undefined ? null : <p class="outdated" role="status">{note}</p>}
      {facts === undefined || isGone ? null : <Outdated error={error ?? feedError} />}
    </>
  );
}

/** Puts a panel next to the messages. It has one width for the details, and one for the rest. */
function Split(
  { from, beside, panel, onEscape, children }: {
    /** Each start has a new list. */
    readonly from: FeedStart;
    readonly beside: SidePanel | undefined;
    /** Undefined if the messages are alone. */
    readonly panel: ComponentChildren;
    readonly onEscape: () => void;
    readonly children: ComponentChildren;
  },
) {
  const details = useSplitter("details", 300);
  const message = useSplitter("message", 420);
  const { width, splitter } = beside === undefined || beside === "details" ? details : message;
  const split = useRef<HTMLDivElement>(null);
  const isOpen = beside !== undefined && panel !== undefined;
  const wasOpen = useRef(false);
  useLayoutEffect(() => {
    if (!isOpen && !wasOpen.current) return;
    wasOpen.current = isOpen;
    // Somebody who types elsewhere keeps the focus.
    if (document.activeElement?.matches("input, textarea")) return;
    // The list doesn't take the focus while the panel covers it.
    for (const part of ["aside", ".list"]) {
      split.current?.querySelector<HTMLElement>(part)?.focus({ preventScroll: true });
    }
  }, [isOpen, from]);
  return (
    <div
      ref={split}
      class={`split${isOpen ? " open" : ""}${panel === undefined ? " alone" : ""}`}
      style={{ "--aside": `${width}px` }}
      onKeyDown={(event) => event.key === "Escape" ? onEscape() : undefined}
    >
      {children}
      {panel === undefined ? null : (
        <>
          {splitter}
          <aside aria-label="Details" tabIndex={-1}>{panel}</aside>
        </>
      )}
    </div>
  );
}
