/**
 * A chat is a stream of changes to its messages. Only the backend appends to it, always with
 * `ifMatch`, so each event is valid for exactly the events before it.
 *
 * The words of an answer aren't in this log. They go to a stream of their own, and the log gets the
 * whole message when the answer has ended.
 *
 * A message that arrives during an answer gets a `queue` event, and a `change` with the same id when it
 * is its turn.
 *
 * Retention can cut the log anywhere. The rest must add up to the end of the same conversation, and
 * show which queued messages were deleted.
 *
 * @module
 */

import type { FinishReason, UIMessage } from "ai";
import { hasContent } from "./chunks.ts";
import { storedSenderOf, withPlainSender } from "./stored_sender.ts";

/** Why an answer is incomplete. */
export interface Ending {
  /** Whether a user `stopped` the answer, the LLM `failed`, or the answer was `interrupted`. */
  readonly reason: "stopped" | "failed" | "interrupted";
  /** An explanation to show to the user. */
  readonly text: string;
  /** The stop from this tab isn't stored yet, so the answer can still go on, and even finish. */
  readonly isPending?: boolean | undefined;
  /** Set if the model has failed for a reason other than the question, such as an outage. */
  readonly isTemporary?: true | undefined;
  /**
   * True if the provider has rejected a question or a tool's output. False if the cause of a failure
   * is unknown.
   */
  readonly isRejected?: boolean | undefined;
  /** Set if the prompt has exceeded the model's context window. */
  readonly isTooLong?: true | undefined;
  /**
   * What later prompts leave out after a rejection: the id of the question, or that of the answer
   * itself for its newest tool results.
   */
  readonly omitted?: readonly string[] | undefined;
}

/** One call of the app's `answer()`, which writes or continues the last message. */
export interface Attempt {
  /** The id of the change that started the attempt. */
  readonly id: string;
  /** The suffix of the attempt's stream name. It is random, because a request can arrive twice. */
  readonly key: string;
  /** The heartbeat interval: the writer appends something at least this often. */
  readonly beatMs: number;
  /** The sender of the request that started the attempt. */
  readonly sender?: string | undefined;
  /** The rejected messages that it sends again. They stay omitted if it ends without output. */
  readonly resent?: readonly string[] | undefined;
}

/** Replaces the end of a conversation. */
export interface Splice {
  /** The id of the first message to remove. */
  readonly from?: string | undefined;
  /** What is appended then. */
  readonly messages: readonly UIMessage[];
  /** Those of the messages that it repeats, because their `end` can expire first. */
  readonly endings?: readonly (readonly [string, Ending])[] | undefined;
  /** The ids of the truncated answers that it repeats, for the same reason. */
  readonly truncated?: readonly string[] | undefined;
  /** Removed messages that return to the front of the queue. */
  readonly requeued?: readonly Queued[] | undefined;
}

/** The result of an attempt. */
export interface Ended {
  readonly message: UIMessage;
  readonly ending?: Ending | undefined;
  readonly finishReason?: FinishReason | undefined;
  /** The attempt's stream has data parts, and is kept for the `onData` of pages that are behind. */
  readonly hasData?: true | undefined;
  /** Only written by 0.6.0: the ids of earlier answers whose failures count as rejections. */
  readonly rejected?: readonly string[] | undefined;
}

/** A message that waits for the answers before it. */
export interface Queued<M extends UIMessage = UIMessage> {
  /** The id of the change that queued the message. */
  readonly id: string;
  /** The message. It replaces any queued message with the same id. */
  readonly message: M;
  /** Whether the message is a question. Otherwise, the backend added it. */
  readonly asks: boolean;
  /** The `body` of the original request, if it is empty or an earlier release has stored it. */
  readonly body?: Record<string, unknown> | undefined;
  /** A salted hash of any other `body`. Only a process with that body can run the question. */
  readonly bodyHash?: string | undefined;
  /**
   * Identifies the user or the tab that sent the question. Only that sender's requests can run it.
   * Any request can run a question that is stored without one.
   */
  readonly sender?: string | undefined;
  /** Whether no process has the body and a request of the sender. Later messages then overtake it. */
  readonly isOrphaned?: boolean | undefined;
}

/** Changes the messages, and can begin an attempt. */
export interface ChangeEvent extends Splice {
  readonly type: "change";
  readonly id: string;
  readonly attempt?: Attempt | undefined;
}

/** Identifies a queued message and its sender. */
export type QueuedId = Pick<Queued, "id" | "sender">;

/** What is unfinished after an event. Empty lists are left out, and older releases store nothing. */
interface Backlog {
  /** The running attempt and the id of its answer, because its `change` can expire first. */
  readonly running?: { readonly attempt: Attempt; readonly messageId: string };
  /** The queued messages. */
  readonly waiting?: readonly QueuedId[];
  /** See `Conversation.lost`. */
  readonly lost?: readonly QueuedId[];
}

/** A message of a chat's stream. An `end` repeats its attempt, whose `change` can expire first. */
export type ChatEvent =
  & Backlog
  & (
    | ChangeEvent
    | Queued & { readonly type: "queue" }
    | { readonly type: "orphan"; readonly sender: string; readonly isOrphaned: boolean }
    | Ended & { readonly type: "end"; readonly attempt?: Attempt }
  );

/** The state of a chat, computed from its events. */
export interface Conversation<M extends UIMessage = UIMessage> {
  /**
   * The chat's messages. While an attempt is running, the last message is in the state that the
   * attempt started with.
   */
  readonly messages: readonly M[];
  /** The queued messages, in order. */
  readonly queue?: readonly Queued<M>[] | undefined;
  /**
   * The queued messages that retention has deleted. Each stays here until its user, or anybody if it
   * has none, has seen the error and sends a message.
   */
  readonly lost?: readonly QueuedId[] | undefined;
  /** The incomplete answers, by the ids of their messages. */
  readonly endings: ReadonlyMap<string, Ending>;
  /** The ids of the answers that hit the model's token limit. */
  readonly truncated?: ReadonlySet<string> | undefined;
  /** The newest attempt. */
  readonly attempt: Attempt | undefined;
  /** Whether the newest attempt is still running. */
  readonly isRunning: boolean;
  /** Whether the last attempt that has ended has failed. */
  readonly isFailing?: boolean | undefined;
  /** The ids of all changes, which are used to deduplicate retried requests. */
  readonly changes: readonly string[];
}

/**
 * A conversation and its position in the stream. The position is absent if the stream doesn't
 * exist.
 */
export interface StoredConversation<M extends UIMessage = UIMessage> extends Conversation<M> {
  /** The offset of the end of the stream. */
  readonly offset?: string | undefined;
  /** The stream's incarnation, which changes if the chat is deleted and recreated. */
  readonly incarnation?: string | undefined;
}

/** A chat without events. */
export const EMPTY: Conversation = {
  messages: [],
  endings: new Map(),
  attempt: undefined,
  isRunning: false,
  changes: [],
};

/** Returns the conversation after an event. */
export function apply(chat: Conversation, event: ChatEvent): Conversation {
  return applyAll(chat, [event]);
}

/** Like {@linkcode apply}, but copies the conversation once. Skips events of later releases. */
export function applyAll(chat: Conversation, events: readonly ChatEvent[]): Conversation {
  const messages = [...chat.messages], endings = new Map(chat.endings);
  const truncated = new Set(chat.truncated);
  let changes = [...chat.changes];
  let queue = chat.queue && byMessageId(chat.queue);
  let { attempt, isRunning, isFailing } = chat;
  for (const event of events) {
    if (event?.lost) {
      // A page that has been open for longer still has these messages.
      const lost = event.lost.map(({ id }) => id);
      queue &&= byMessageId([...queue.values()].filter(({ id }) => !lost.includes(id)));
      changes = changes.filter((id) => !lost.includes(id));
    }
    if (event?.running && !attempt) {
      [attempt, isRunning] = [event.running.attempt, true];
      messages.push({ id: event.running.messageId, role: "assistant", parts: [] });
      changes.push(attempt.id);
    }
    if (event?.type === "end") {
      messages.splice(-1, 1, event.message);
      // Releases that didn't repeat the attempt stored outages and rejections alike.
      const wasRejected = !!event.attempt && !hasContent(event.message);
      if (event.ending) endings.set(event.message.id, withVerdict(event.ending, wasRejected));
      if (event.finishReason === "length") truncated.add(event.message.id);
      for (const id of event.rejected ?? []) {
        const ending = endings.get(id);
        if (ending) endings.set(id, { ...ending, isRejected: true });
      }
      if (!attempt && event.attempt) changes.push(event.attempt.id);
      attempt ??= event.attempt;
      isRunning = false;
      isFailing = event.ending?.reason === "failed";
    } else if (event?.type === "queue") {
      (queue ??= new Map()).set(event.message.id, withPlainSender(event));
      changes.push(event.id);
    } else if (event?.type === "orphan") {
      const { sender, isOrphaned } = event;
      for (const [id, queued] of queue ?? []) {
        if (storedSenderOf(queued) === sender) queue?.set(id, { ...queued, isOrphaned });
      }
    } else if (event?.type === "change") {
      splice(messages, endings, truncated, event);
      for (const { id } of event.messages) queue?.delete(id);
      if (event.requeued) queue = byMessageId([...event.requeued, ...queue?.values() ?? []]);
      changes.push(event.id);
      attempt = event.attempt ?? attempt;
      isRunning = event.attempt !== undefined;
      // An attempt goes on with the last message.
      const continued = isRunning && messages.at(-1);
      if (continued) {
        endings.delete(continued.id);
        truncated.delete(continued.id);
      }
    }
  }
  const queued = queue && [...queue.values()];
  const lost = events.length > 0 ? lostAfter(events.at(-1), queued) : chat.lost;
  return {
    messages,
    queue: queued,
    lost,
    endings,
    truncated,
    attempt,
    isRunning,
    isFailing,
    changes,
  };
}

function lostAfter(event: Backlog | undefined, queue: readonly Queued[] = []): QueuedId[] {
  const known = new Set(queue.map(({ id }) => id));
  const missing = event?.waiting?.filter(({ id }) => !known.has(id)) ?? [];
  return [...event?.lost ?? [], ...missing].map(withPlainSender);
}

function byMessageId(queue: readonly Queued[]): Map<string, Queued> {
  return new Map(queue.map((queued) => [queued.message.id, queued]));
}

function splice(
  messages: UIMessage[],
  endings: Map<string, Ending>,
  truncated: Set<string>,
  change: Splice,
): void {
  const added = new Set(change.messages.map(({ id }) => id));
  // If the first message to remove has expired, all that are left came after it.
  while (change.from !== undefined && messages.length > 0) {
    const { id } = messages.pop() as UIMessage;
    if (!added.has(id)) {
      endings.delete(id);
      truncated.delete(id);
    }
    if (id === change.from) break;
  }
  for (const message of change.messages) messages.push(message);
  for (const id of change.truncated ?? []) truncated.add(id);
  const empty = new Set(
    change.messages.filter((message) => !hasContent(message)).map(({ id }) => id),
  );
  for (const [id, ending] of change.endings ?? []) {
    const wasRejected = endings.get(id)?.isRejected ?? empty.has(id);
    endings.set(id, withVerdict(ending, wasRejected));
  }
}

/**
 * Sets `isRejected` for a failure that has neither that nor `isTemporary`. Older releases stored a
 * rejection as such a failure of an empty answer, so an unknown cause has to be stored as `false`.
 */
export function withVerdict(ending: Ending, isRejected: boolean): Ending {
  const isOpen = ending.reason === "failed" && !ending.isTemporary &&
    ending.isRejected === undefined;
  return isOpen ? { ...ending, isRejected } : ending;
}
