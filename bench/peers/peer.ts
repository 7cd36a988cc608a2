/**
 * A server that can be measured.
 *
 * @module
 */

/** One kind of server in one configuration. */
export interface Peer<S extends Running = Running> {
  /** Its name in the tables. */
  name: string;
  /** Returns why it can't be measured here and how to install it, or `undefined` if it can. */
  absent(): Promise<string | undefined>;
  /** Starts an empty server on its core. */
  start(): Promise<S>;
}

/** A server whose start can be measured. */
export interface RestartablePeer extends Peer {
  start(options?: StartOptions): Promise<Running>;
}

/** What differs from an ordinary start. */
export interface StartOptions {
  /** A data directory that outlasts the server. */
  readonly directory?: string;
  /** The same port for each start, because a server may store its address. */
  readonly port?: number;
  /** Whether the start is over. It gets the URL that a stream's name is appended to. */
  readonly isStarted?: (streams: string) => Promise<boolean>;
}

/** A server that runs and answers. */
export interface Running {
  pid: number;
  /** Its port on 127.0.0.1. */
  port: number;
  /** The path before a stream's name, such as `/v1/stream/`. */
  prefix: string;
  /** Ends it and removes its data. */
  stop(): Promise<void>;
}
