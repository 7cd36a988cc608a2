/**
 * The format of the library's messages: those of the core, with a version, a group and its founders.
 *
 * @module
 */

import type { InstallSnapshot, Message as CoreMessage } from "../messages.ts";
import type { Message } from "./api.ts";
import {
  fieldOf,
  isBoolean,
  isCount,
  isEntry,
  isFounders,
  isMark,
  isName,
  isString,
  listOf,
  optional,
  type Shape,
  wrongField,
} from "./shapes.ts";

const VERSION = 1;

/**
 * Message types that only Ursula's server uses, to delete removed replicas. The library
 * doesn't.
 */
type Removal = "membership_request" | "membership_response" | "snapshot_request";

/** The content of a message. A snapshot comes with its state. */
export type Content =
  | Exclude<CoreMessage<string>, { type: Removal | "snapshot" }>
  | InstallSnapshot & { readonly state: string };

/** What the library adds to the core's messages, apart from the group. */
interface Header {
  readonly version: number;
  /** Missing if the sender hasn't recorded them. */
  readonly founders?: readonly string[];
}

const ENVELOPE: Shape = {
  group: isName,
  from: isName,
  to: isName,
  term: isCount,
  founders: optional(isFounders),
};

const SHAPES: Record<Content["type"], Shape> = {
  pre_vote: { lastIndex: isCount, lastTerm: isCount },
  pre_vote_response: { granted: isBoolean },
  vote: { lastIndex: isCount, lastTerm: isCount, transfer: isBoolean },
  vote_response: { granted: isBoolean },
  append: { prevIndex: isCount, prevTerm: isCount, entries: listOf(isEntry), commit: isCount },
  append_ack: { match: isCount },
  append_reject: { rejected: isCount, hintIndex: isCount, hintTerm: isCount },
  commit: { commit: isCount },
  heartbeat: { round: isCount, sentMs: Number.isFinite, commit: isCount },
  heartbeat_response: { round: isCount, sentMs: Number.isFinite, full: isBoolean },
  snapshot: { mark: isMark, state: isString },
  timeout_now: {},
  read_index: { id: isCount },
  read_index_response: { id: isCount, index: isCount },
};

/** Whether the library sends and accepts this type of message. */
export function isKnownType(type: unknown): type is Content["type"] {
  return typeof type === "string" && Object.hasOwn(SHAPES, type);
}

/** Wraps a Raft message in the envelope that is passed to the transport. */
export function wrap(
  content: Content,
  group: string,
  founders: readonly string[] | undefined,
): Message & Header {
  return { version: VERSION, group, ...founders && { founders }, ...content };
}

/**
 * Returns the content of a message for the member `id`.
 *
 * @throws {TypeError} if it is malformed, or for somebody else
 */
export function unwrap(message: Message, group: string, id: string): Content & Header {
  const type = fieldOf(message, "type");
  if (fieldOf(message, "version") !== VERSION || !isKnownType(type)) {
    throw new TypeError(`raft: expected a message of version ${VERSION}, as an object`);
  }
  const wrong = wrongField(message, ENVELOPE) ?? wrongField(message, SHAPES[type]);
  if (wrong !== undefined) throw new TypeError(`raft: a message has a malformed field ${wrong}`);
  if (message.group !== group) {
    throw new TypeError(`raft: a message of group "${message.group}" has reached "${group}"`);
  }
  if (message.to !== id) {
    throw new TypeError(`raft: a message for "${message.to}" has reached "${id}"`);
  }
  if (message.from === id) throw new TypeError(`raft: another member also has the id "${id}"`);
  const content = message as Message & Content & Header;
  if (
    content.type === "append" &&
    content.entries.some(({ index }, i) => index !== content.prevIndex + 1 + i)
  ) {
    throw new TypeError("raft: the entries of a message are out of order");
  }
  return content;
}
