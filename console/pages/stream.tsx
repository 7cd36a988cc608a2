import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { UrsulaError } from "../../client/mod.ts";
import { readFacts, resourcePath, type StreamName, streamPath } from "../api/streams.ts";
import { EMPTY_FEED, Feed, type FeedStart, type FeedState } from "../messages/feed.ts";
import { kindOfType } from "../messages/preview.ts";
import { goTo, returnTo, type SidePanel } from "../route.ts";
import { AsideHeader } from "../ui/aside_header.tsx";
import { Command } from "../ui/command.tsx";
import { Heading } from "../ui/heading.tsx";
import { Icon } from "../ui/icon.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Menu } from "../ui/menu.tsx";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { useSplitter } from "../ui/splitter.tsx";
import { createStore, useStore } from "../ui/store.ts";
import { Composer } from "./composer.tsx";
import { EndDialog } from "./end_stream.tsx";
import { FactsView } from "./facts.tsx";
import { StateView } from "./fold.tsx";
import { MessageTable } from "./message_table.tsx";
import { MessageView } from "./message_view.tsx";
import { useOpened } from "./opened.ts";
import { useSearch } from "./search.tsx";
import { useStart } from "./start.ts";
import { useTimes } from "./times.ts";
import { Toolbar } from "./toolbar.tsx";
import { Conversation } from "./conversation.tsx";

const FACTS_MS = 2000;
/** A deleted stream can be created again. */
const GONE_MS = 10_000;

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
  const isGone = useRef(false);
  const { value: facts, error, reload } = useLoaded(
    (signal) => readFacts(name, signal),
    [name.bucket, name.stream],
    { everyMs: isGone.current ? GONE_MS : FACTS_MS },
  );
  const status = error instanceof UrsulaError ? error.status : undefined;
  isGone.current = status === 404 || status === 410;
  const { state, feed } = useFeed(name, from);
  const searching = useSearch(name, from, find, facts);
  const shown = searching?.state ?? state;
  const moved = useStart(name, from, facts?.tail, state.error);
  // A token can allow appends without reads.
  const note = status === 403 ? "You can append, if your access token allows that." : moved;
  const [isPaused, setPaused] = useState(false);
  const [isAppending, setAppending] = useState(false);
  const [dialog, setDialog] = useState<"close" | "delete" | undefined>(undefined);
  const kind = kindOfType(facts?.contentType ?? "");
  const opened = useOpened(name, beside, shown);
  const { times, want } = useTimes(name, facts?.incarnation, kind === "json");
  const openedMessage = opened?.message;
  useEffect(() => {
    if (openedMessage !== undefined) want([openedMessage]);
  }, [openedMessage?.offset, facts?.incarnation]);
  const details = useSplitter("details", 300);
  const message = useSplitter("message", 420);
  const hasAside = beside !== undefined;
  const { width, splitter } = beside === undefined || beside === "details" ? details : message;

  const list = { page: "stream", ...name, from, find, isText } as const;
  const show = (beside: SidePanel) => goTo({ ...list, beside }, hasAside);
  const open = (number: number) => {
    const found = shown.messages[number - shown.firstNumber];
    if (found !== undefined) show(found.offset);
  };
  const appendButton = useRef<HTMLButtonElement>(null);
  const split = useRef<HTMLDivElement>(null);
  const close = () => {
    if (beside === undefined) return;
    returnTo(list);
    split.current?.querySelector<HTMLElement>(".list")?.focus();
  };
  const pause = (isPaused: boolean) => {
    setPaused(isPaused);
    if (feed !== undefined) feed.isPaused = isPaused;
  };
  useEffect(() => pause(false), [from]);
  const isClosed = facts?.isClosed ?? false;
  const canAppend = !isGone.current && !isClosed && (facts !== undefined || status === 403);
  const { bucket, stream } = name;
  return (
    <section class="page">
      <Heading
        path={[
          { name: "Buckets", to: { page: "buckets" } },
          { name: bucket, to: { page: "bucket", bucket, find: "" } },
        ]}
        title={stream}
        badge={isClosed ? <span class="badge">Closed</span> : null}
      >
        <button
          type="button"
          class="narrow"
          disabled={facts === undefined}
          onClick={() => show("details")}
        >
          Details
        </button>
        <Menu
          label="More actions"
          items={[
            { text: "Close stream…", isDisabled: !canAppend, onChoose: () => setDialog("close") },
            {
              text: "Delete stream…",
              isDanger: true,
              isDisabled: isGone.current,
              onChoose: () => setDialog("delete"),
            },
          ]}
        />
        <button
          ref={appendButton}
          type="button"
          class="primary"
          disabled={!canAppend}
          aria-expanded={isAppending}
          onClick={() => setAppending(!isAppending)}
        >
          <Icon name="append" />
          Append
        </button>
      </Heading>
      {isAppending && canAppend
        ? (
          <Composer
            name={name}
            contentType={facts?.contentType}
            onClose={() => {
              setAppending(false);
              appendButton.current?.focus();
            }}
          />
        )
        : null}
      <Toolbar
        name={name}
        from={from}
        find={find}
        isText={kind === "bytes" ? undefined : isText}
        searching={searching}
        state={state}
        facts={facts}
        isGone={isGone.current && facts !== undefined}
        isPaused={isPaused}
        onPause={pause}
      />
      {note === undefined ? null : <p class="outdated" role="status">{note}</p>}
      {facts === undefined || isGone.current ? null : <Outdated error={error ?? state.error} />}
      <div
        ref={split}
        class={`split${beside === undefined ? "" : " open"}${facts === undefined ? " alone" : ""}`}
        style={{ "--aside": `${width}px` }}
        onKeyDown={(event) => event.key === "Escape" ? close() : undefined}
      >
        {isText && kind !== "bytes" && searching === undefined
          ? (
            <Conversation
              key={from}
              state={state}
              feed={feed}
              isJson={kind === "json"}
              isNewestFirst={from === "newest"}
              onOpen={show}
            />
          )
          : (
            <MessageTable
              key={`${from} ${find}`}
              state={facts === undefined ? { ...EMPTY_FEED, error: state.error ?? error } : shown}
              kind={kind}
              isNewestFirst={from === "newest"}
              isSearch={searching !== undefined}
              feed={searching === undefined ? feed : undefined}
              times={times}
              onShow={want}
              selected={opened?.number}
              onSelect={open}
            />
          )}
        {facts === undefined ? null : (
          <>
            {splitter}
            <aside aria-label="Details">
              {opened !== undefined && opened.message === undefined
                ? (
                  <>
                    <AsideHeader title={`Message at ${beside}`} onClose={close} />
                    <Placeholder error={opened.error} isLoading />
                  </>
                )
                : opened?.message !== undefined
                ? (
                  <MessageView
                    key={opened.message.offset}
                    name={name}
                    contentType={facts.contentType}
                    message={opened.message}
                    atMs={times.get(opened.message.offset)}
                    kind={kind}
                    canAppend={canAppend}
                    onClose={close}
                  />
                )
                : beside === "state"
                ? <StateView name={name} tail={facts.tail} onClose={close} />
                : (
                  <FactsView
                    name={name}
                    facts={facts}
                    onOpenState={() => show("state")}
                    onClose={close}
                  />
                )}
            </aside>
          </>
        )}
      </div>
      {opened !== undefined
        ? <Command path={`${streamPath(name)}?offset=${beside}&max_bytes=1`} />
        : beside === "state"
        ? <Command path={resourcePath(name, "state")} />
        : <ReadCommand name={name} from={from} isLive={!isPaused && !isClosed} />}
      {dialog === undefined ? null : (
        <EndDialog
          name={name}
          isDelete={dialog === "delete"}
          onDone={reload}
          onClose={() => setDialog(undefined)}
        />
      )}
    </section>
  );
}

function useFeed(name: StreamName, from: FeedStart): { state: FeedState; feed: Feed | undefined } {
  const store = useMemo(() => createStore<FeedState>(EMPTY_FEED), []);
  const [feed, setFeed] = useState<Feed | undefined>(undefined);
  useEffect(() => {
    const feed = new Feed(name, from, store);
    setFeed(feed);
    return () => feed.close();
  }, [name.bucket, name.stream, from]);
  return { state: useStore(store), feed };
}

function ReadCommand(
  { name, from, isLive }: { name: StreamName; from: FeedStart; isLive: boolean },
) {
  const live = isLive ? "&live=sse" : "";
  const query = from === "newest"
    ? `last=10${live}`
    : `offset=${from === "oldest" ? "-1" : from}${live}`;
  return <Command path={`${streamPath(name)}?${query}`} live={isLive} />;
}
