import type { FoldStatus } from "../../protocol/admin/schemas/folds.ts";
import { send } from "./server.ts";
import { resourcePath, type StreamName } from "./streams.ts";

/** The fold of a stream and its progress. */
export interface FoldFacts {
  readonly compact?: true;
  /** Name of a built-in fold. */
  readonly builtin?: string;
  /** Digest of a module. */
  readonly module?: string;
  /** The type of the state. */
  readonly content_type: string;
  /** The state includes all messages before this offset. */
  readonly offset: string;
  readonly lag_bytes: number;
  readonly error: FoldStatus["error"];
}

/**
 * Returns undefined without a fold. Most streams have none, so this isn't an error, which the
 * browser would log.
 */
export async function readFold(
  name: StreamName,
  signal: AbortSignal,
): Promise<FoldFacts | undefined> {
  const path = resourcePath(name, "fold");
  if (path === undefined) return undefined;
  const headers = { prefer: "handling=lenient" };
  const response = await send(path, { signal, headers });
  return response.status === 204 ? undefined : await response.json();
}
