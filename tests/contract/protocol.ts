/**
 * The JSON lines between the scenarios and a driver. `README.md` has an example.
 *
 * @module
 */

/** What not every client, or not every runtime, can do. */
export type Feature =
  /** `load()`, and stream objects that remember the incarnations of their offsets. */
  | "aggregates"
  | "append batch"
  | "bulk deletes"
  /** The commands `cancel`, `resume` and `stop`, which act on another call. */
  | "call control"
  | "fold removal"
  | "follow"
  | "forks"
  /** Each command runs in an invocation, whose requests and timers end with it. */
  | "invocations"
  | "json text"
  | "listings"
  | "multi-writes"
  | "scheduled messages"
  /** Readers share a response of `/__ursula/live`. */
  | "shared reads"
  | "signals"
  /** A reader that expects a snapshot has a gap if retention has cut the beginning. */
  | "state readers"
  /** A program can cancel one wait for a batch, and keep its reader. */
  | "timed waits"
  | "workers";

type Limit = number | "inherit" | "unlimited";

/** The settings of a client. */
export interface ClientSettings {
  readonly urls: readonly string[];
  readonly token: string;
  /** Whether the client gets its token from a function, which `setToken` controls. */
  readonly tokenFunction?: boolean;
  /** Whether that function is wrapped in the client's token cache. */
  readonly cachesToken?: boolean;
  /** How long the client repeats a request. */
  readonly retryMs?: number;
  /** False turns off multi-writes. */
  readonly collect?: boolean;
}

/** Names a stream object. A driver creates it on first use, and keeps it until `reset`. */
export interface Target {
  readonly stream: string;
  /** Whether messages are strings with their exact JSON. */
  readonly jsonText?: boolean;
  /** Whether the stream holds bytes, for clients that have a separate type for those. */
  readonly bytes?: boolean;
}

/** How to read. A reader emits a `batch` for each batch, and a `wait` for each reason to wait. */
export interface ReadSettings {
  /** An offset, `state` or `checkpoint`. By default, the beginning. */
  readonly from?: string;
  /** @default true */
  readonly live?: boolean;
  readonly maxBytes?: number;
  /** Tells the client that the program expects a snapshot. */
  readonly snapshots?: boolean;
  /** The program leaves its loop after this many batches. */
  readonly stopAfter?: number;
  /** The program waits for `resume` after this many batches. */
  readonly pauseAfter?: number;
  /** The program cancels each wait after this time, emits `timeout`, and waits again. */
  readonly timeoutMs?: number;
}

/** Settings of a subscription. The client picks the wake stream. */
export interface SubscriptionSettings {
  readonly leaseMs?: number;
  readonly webhook?: string;
  readonly deadLetterStream?: string;
  readonly maxAttempts?: number;
  readonly concurrency?: number;
  readonly since?: "beginning";
}

/**
 * A handler that posts a {@linkcode ServiceRequest} for each event, in order. After 429, it asks for a
 * short pause that doesn't count. After 400, it gives up. After 423 and 422, it does the same
 * with subclasses of those errors. After 499, it throws its language's error for a cancellation.
 * After any other error, it fails. It returns the messages of its events.
 */
export interface HandlerSettings {
  /** The URL of the service. */
  readonly service: string;
  /** Uses `work()`, or `process()` of a webhook, instead of `consume()`. */
  readonly batches?: boolean;
  readonly batchSize?: number;
  /** `consume()` posts the state of a snapshot like a message, with the id `snapshot`. */
  readonly takesSnapshots?: boolean;
  /** The handler gets messages as strings with their exact JSON. */
  readonly jsonText?: boolean;
  readonly concurrency?: number;
  readonly output?: string;
  /**
   * The handler passes its message to `write()`, instead of returning it. With `batches`, it does so
   * after each request to the service, and each message goes to its own stream, `OUTPUT-MESSAGE`.
   */
  readonly writes?: boolean;
  /** For `consume()`: the handler returns its message as UTF-8 bytes. */
  readonly returnsBytes?: boolean;
  /** For `consume()`: the handler returns a number that JSON lacks. */
  readonly returnsNaN?: boolean;
}

/** How the results of a handler reach its output. */
export interface OutputSettings {
  /** The output is a stream object of a second client with this URL and token. */
  readonly outputClient?: { readonly url: string; readonly token: string };
  /** The handler passes its messages to `write()`, instead of returning them. */
  readonly writes?: boolean;
}

/** What a handler sends to its service, as JSON. */
export interface ServiceRequest {
  readonly id: string;
  readonly message: string;
  readonly attempt: number;
}

/** The commands for subscriptions and webhooks. */
export type JobCommand =
  | { op: "subscribe"; subscription: string; pattern: string; leaseMs: number }
    & SubscriptionSettings
  | { op: "unsubscribe"; subscription: string }
  /** Returns the `id`, `status` and `message` of each dead letter. */
  | { op: "failed"; subscription: string }
  /** Returns how many events run again. */
  | { op: "retry"; subscription: string; replay?: boolean }
  /** Returns the ids of the dead letters that are marked as discarded. */
  | { op: "discarded"; subscription: string }
  /** Returns whether the event with this id had an open letter. */
  | { op: "retryOne" | "discard"; subscription: string; event: string }
  /** Returns how many messages were deleted unprocessed. */
  | { op: "lost"; subscription: string }
  /** Runs a worker. It emits `report` with the code of each client error that it reports. */
  | { op: "consume"; subscription: string } & HandlerSettings
  /**
   * Processes a webhook with this body and `Webhook-Signature`, and returns the name of its
   * subscription. The worker accepts those of `only`. Without it, the driver passes none.
   */
  | { op: "webhook"; body: string; signature: string; only?: string | readonly string[] }
    & HandlerSettings;

/** What a driver is asked to do. Bytes are written as UTF-8 text. Without a note, the value is null. */
export type Command =
  /** Returns the driver's features. */
  | { op: "features" }
  /** Creates the client that all later commands use. */
  | { op: "connect" } & ClientSettings
  /** Cancels all calls, and forgets the client. */
  | { op: "reset" }
  /**
   * Sets what the token function returns. It throws for `throw`, never returns for `hang`, and returns
   * its language's null for `none`, or an empty token if it has none.
   */
  | { op: "setToken"; token: string }
  /** Clears the token cache. */
  | { op: "clearToken" }
  /** Returns how often the token function was called since `setToken`. */
  | { op: "tokenCalls" }
  | { op: "cancel" | "resume"; call: number }
  /** Shuts down the worker of `consume` gracefully. That call then succeeds. */
  | { op: "stop"; call: number }
  /** Starts commands in order without waiting between them. Returns an `Outcome` for each. */
  | { op: "together"; commands: readonly Command[] }
  /** Starts a command, and ends the invocation as soon as a GET of the URL `until` is answered. */
  | { op: "abandon"; command: Command; until: string }
  | { op: "create" | "close" | "delete" } & Target
  /** Creates a stream with its first messages. Returns whether it is new. */
  | { op: "createWith"; messages: readonly unknown[]; forkOf?: string } & Target
  /** Changes one limit. */
  | { op: "retain"; maxAgeSeconds?: Limit; maxBytes?: Limit } & Target
  /** Returns the offset after the message. */
  | { op: "append"; message: unknown; ifMatch?: string; seq?: string; incarnation?: string }
    & Target
  /** Appends `{ order: { total: [1, number] } }`. With `offset`, publishes it as a snapshot. */
  | { op: "storeNumber"; number: string; offset?: string } & Target
  /** Appends a source that yields a message every few milliseconds. With `fails`, it then throws. */
  | { op: "appendSource"; messages: readonly unknown[]; fails?: boolean } & Target
  /** Returns the offset after each message. */
  | { op: "appendBatch"; messages: readonly unknown[]; seq?: string } & Target
  /** Appends a conditional batch. Returns the offset after its last message. */
  | { op: "appendAtomically"; messages: readonly unknown[]; ifMatch: string; incarnation?: string }
    & Target
  | { op: "read" } & Target & ReadSettings
  /**
   * Reads single messages to the end of the stream, or of those that `pattern` matches, and emits
   * them in batches of any offset. With `onGap`, it emits one with `skipped`, and continues.
   */
  | { op: "loop"; from?: string; pattern?: string; onGap?: boolean; snapshots?: boolean } & Target
  /** Reads from the offsets in `positions`, and other streams from the beginning or from `now`. */
  | {
    op: "follow";
    from?: "now";
    pattern: string;
    live?: boolean;
    jsonText?: boolean;
    positions?: Record<string, { offset: string }>;
  }
  /**
   * Returns the `state`, `offset` and `incarnation` of an aggregate. Each load has the same initial
   * object, `{ version: 1, seen: [] }`, and adds each message to `seen`. It only accepts version 1.
   */
  | { op: "load" } & Target
  /** Returns the offset of the stream's information, or of its last message. */
  | { op: "end"; of: "info" | "last" } & Target
  /** Returns the messages. */
  | { op: "last"; count: number } & Target
  /** Returns the state of the fold. */
  | { op: "state"; lenient?: boolean } & Target
  /** Sets a fold, by default `json-merge-patch`. */
  | { op: "setFold"; builtin?: "latest-by-key"; replace?: boolean; discardState?: boolean } & Target
  | { op: "deleteFold"; discardState?: boolean } & Target
  /** Returns whether the state was stored. */
  | {
    op: "publishSnapshot" | "saveCheckpoint";
    state: unknown;
    offset: string;
    incarnation?: string;
  } & Target
  /** Returns whether there was a checkpoint. */
  | { op: "deleteCheckpoint" } & Target
  /** Returns the offset of the pending snapshot in the stream's information, or null. */
  | { op: "pendingSnapshot" } & Target
  /** Schedules a message for an hour later. */
  | { op: "schedule"; message: unknown; key: string; ifMatch?: string } & Target
  /** Returns the keys of the scheduled messages. */
  | { op: "waiting" } & Target
  /** Returns whether a scheduled message had this key. */
  | { op: "unschedule"; key: string } & Target
  | { op: "signal"; channel: string; message: unknown } & Target
  /** Creates a bucket, or changes its settings. 0 removes one. */
  | { op: "configure"; bucket: string; defaultTtlSeconds?: number; folderQuota?: number }
  | { op: "setQuota"; bucket: string; folder: string; quota: number }
  /** Returns the folder's `bytes`, and its `quota` or null. */
  | { op: "usage"; bucket: string; folder: string }
  /** Returns the names of the streams. */
  | { op: "list"; bucket: string }
  /** Deletes all streams of the bucket. */
  | { op: "deleteStreams"; bucket: string }
  /** Runs a worker whose handler returns its messages, for the stream `output`. */
  | { op: "work"; subscription: string; output: string } & OutputSettings
  | JobCommand;

/** A batch of a reader. */
export interface Batch {
  readonly messages: readonly unknown[];
  readonly offset: string;
  readonly skipped: boolean;
  /** The state, or null. */
  readonly snapshot: unknown;
}

/** What a call emits while it runs. `wait` has the code of the reason, or null when reading resumes. */
export type CallEvent = { batch: Batch } | { wait: string | null } | { timeout: true } | {
  report: string;
};

/** Why a call has failed. Only the kind `client`, the client's own error type, has all fields. */
export interface Failure {
  readonly kind: "client" | "cancelled" | "other";
  readonly message: string;
  readonly code?: string;
  readonly maybeApplied?: boolean;
  /** Whether it is the token function's own error. In Rust, that is its `source()`. */
  readonly isTokenError?: boolean;
  /** For `deleteStreams`: how many streams were deleted, and the names of those that are left. */
  readonly deletion?: { readonly deleted: number; readonly left: readonly string[] };
}

/** How a call has ended. */
export interface Outcome {
  readonly value?: unknown;
  readonly error?: Failure;
}

/** A line to a driver. */
export type Input = { readonly id: number } & Command;

/** A line from a driver. */
export type Output = { readonly id: number } & ({ event: CallEvent } | { outcome: Outcome });
