/**
 * Names a stream for the code that reads or writes it.
 *
 * @module
 */

import type { JsonMode } from "../encoding/content.ts";
import { pathsOf, type StreamPaths } from "../encoding/path.ts";
import type { Connection } from "../transport/connection.ts";

/** A stream on a server, and how the program wants its JSON. */
export interface StreamRef {
  readonly connection: Connection;
  /** Such as `demo/events`. */
  readonly name: string;
  readonly paths: StreamPaths;
  readonly mode: JsonMode;
}

/** @throws {TypeError} if the name would change in a URL */
export function streamRef(connection: Connection, name: string, mode?: JsonMode): StreamRef {
  return { connection, name, paths: pathsOf(name), mode };
}
