/**
 * What a scenario is, and what it can use.
 *
 * @module
 */

import type { Driver } from "./driver.ts";
import type { Network } from "./network.ts";
import type { ClientSettings, Feature } from "./protocol.ts";
import type { Server } from "./server.ts";

/** Only the servers are shared with other scenarios. */
export interface Context {
  /** A driver whose client sends its requests through `network`. */
  readonly client: Driver;
  readonly network: Network;
  readonly server: Server;
  readonly bucket: string;
  /** The name of a stream in the bucket, which doesn't exist yet. */
  readonly stream: string;
  /** Disposed of after the scenario. */
  readonly resources: AsyncDisposableStack;
  /** Starts another driver like `client`. Disposing of it kills it. */
  launchClient(): Promise<Driver>;
  /** Returns a second server, which starts when the first scenario needs it. */
  otherServer(): Promise<Server>;
}

/** One case of a rule. */
export interface Scenario {
  readonly name: string;
  /** Drivers without all these features skip the scenario. */
  readonly needs?: readonly Feature[];
  /** Whether it belongs to the short set, which runs on each JavaScript runtime. */
  readonly everyRuntime?: boolean;
  /** By default, the client has a fixed, valid token. */
  readonly settings?: Partial<ClientSettings>;
  run(context: Context): Promise<void>;
}

/** A `retryMs` for scenarios in which a client reaches this limit. */
export const SHORT_RETRY_MS = 300;

/** Returns a scenario for each row of a table. */
export function forEach<Row>(
  table: Readonly<Record<string, Row>>,
  create: (name: string, row: Row) => Scenario | Scenario[],
): Scenario[] {
  return Object.entries(table).flatMap(([name, row]) => create(name, row));
}

/** Returns `count` different texts, such as `m0` and `m1`. */
export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}${n}`);
}
