import { useRef, useState } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import { health } from "../api/health.ts";
import { bytesBetween } from "../api/offsets.ts";
import { connection } from "../api/server.ts";
import { readSince, type StreamName } from "../api/streams.ts";
import type { FeedStart, FeedState } from "../messages/feed.ts";
import { goTo } from "../route.ts";
import { sinceOf } from "../text/moment.ts";
import { Icon } from "../ui/icon.tsx";
import { explainError } from "../ui/problem.tsx";
import { useStore } from "../ui/store.ts";
import { MessageSearch, type Searching, SearchProgress } from "./search.tsx";
import type { StreamStatus } from "./stream_status.ts";

/** The states of a cluster in which no new messages can arrive. */
const STOPPED: ReadonlySet<string> = new Set(["majority_down", "majority_lost", "no_leader"]);

/** Selects where to read, finds messages, and pauses the list. */
export function Toolbar(
  { name, from, find, isText, searching, state, status, isPaused, onStart, onPause }: {
    readonly name: StreamName;
    readonly from: FeedStart;
    readonly find: string | undefined;
    /** Whether the messages are shown as a conversation; undefined if they can't be. */
    readonly isText: boolean | undefined;
    readonly searching: Searching | undefined;
    readonly state: FeedState;
    readonly status: StreamStatus;
    readonly isPaused: boolean;
    readonly onStart: (from: FeedStart) => void;
    readonly onPause: (isPaused: boolean) => void;
  },
) {
  const starts = [["newest", "Newest"], ["oldest", "Oldest"]] as const;
  return (
    <div class="toolbar">
      <div class="choice" role="group" aria-label="Read from">
        {starts.map(([value, label]) => (
          <button
            key={value}
            type="button"
            aria-pressed={from === value}
            onClick={() => onStart(value)}
          >
            {label}
          </button>
        ))}
      </div>
      {isText === undefined ? null : (
        <div class="choice" role="group" aria-label="Show as">
          {[false, true].map((value) => (
            <button
              key={value}
              type="button"
              aria-pressed={isText === value}
              onClick={() => goTo({ page: "stream", ...name, from, isText: value }, true)}
            >
              {value ? "Text" : "List"}
            </button>
          ))}
        </div>
      )}
      <PlaceInput name={name} from={from} onStart={onStart} />
      <MessageSearch
        find={find}
        onFind={(find) => goTo({ page: "stream", ...name, from, find, isText }, true)}
      />
      {status.facts === undefined
        ? null
        : status.isGone
        ? <p class="live" role="status">The stream was deleted</p>
        : searching !== undefined
        ? <SearchProgress {...searching} />
        : <LiveState state={state} status={status} isPaused={isPaused} onPause={onPause} />}
    </div>
  );
}

/** An input for an offset or a time. */
function PlaceInput(
  { name, from, onStart }: {
    readonly name: StreamName;
    readonly from: FeedStart;
    readonly onStart: (from: FeedStart) => void;
  },
) {
  const [text, setText] = useState(typeof from === "number" ? String(from) : "");
  const input = useRef<HTMLInputElement>(null);
  const go = async (event: Event) => {
    event.preventDefault();
    const complain = (why: string) => {
      input.current?.setCustomValidity(why);
      input.current?.reportValidity();
    };
    const place = text.trim();
    if (place === "") return;
    if (/^\d{1,20}$/.test(place)) return onStart(Number(place));
    const since = sinceOf(place, new Date());
    if (since === undefined) return complain("Enter an offset, or a time such as 14:05");
    try {
      onStart(await readSince(name, since));
    } catch (reason) {
      complain(explainError(reason));
    }
  };
  return (
    <form class="offset" onSubmit={go}>
      <input
        ref={input}
        aria-label="Read from an offset or a time"
        placeholder="Offset or time"
        title="The number of a byte, such as a Stream-Next-Offset, or a time, such as 14:05, 2030-01-31 14:05 or 10m"
        autocomplete="off"
        value={text}
        onInput={(event) => {
          event.currentTarget.setCustomValidity("");
          setText(event.currentTarget.value);
        }}
      />
    </form>
  );
}

function LiveState(
  { state, status: { facts, isAvailable }, isPaused, onPause }: {
    state: FeedState;
    status: StreamStatus;
    isPaused: boolean;
    onPause: (isPaused: boolean) => void;
  },
) {
  const { isUp } = useStore(connection);
  const isStopped = STOPPED.has(useStore(health)?.code ?? "");
  const { isUpToDate, isClosed, next, error } = state;
  if (facts === undefined) return null;
  const { tail, bytes } = facts;
  if (isUpToDate && isClosed) return <p class="live" role="status">End of the stream</p>;
  const behind = formatSize(bytesBetween(next, tail, bytes));
  const text = isPaused
    ? tail > next ? `Paused, ${behind} new` : "Paused"
    : !isUp || isStopped || !isAvailable || error !== undefined
    ? "Waiting"
    : isUpToDate
    ? "Live"
    : `${behind} more`;
  return (
    <div class="live">
      <span class={text === "Live" ? "state on" : "state"} role="status">{text}</span>
      <button type="button" onClick={() => onPause(!isPaused)}>
        <Icon name={isPaused ? "play" : "pause"} />
        {isPaused ? "Resume" : "Pause"}
      </button>
    </div>
  );
}
