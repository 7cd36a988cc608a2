import { bucketOf } from "../../../protocol/mod.ts";
import type { StreamKey } from "../../../stream/mod.ts";
import { coversBucket, type Credentials } from "../../auth/mod.ts";

/** Whether a token, if there is one, covers a stream. */
export function mayRead(credentials: Credentials | undefined, key: StreamKey): boolean {
  if (credentials === undefined) return true;
  const { streams } = credentials;
  return coversBucket(credentials, bucketOf(key)) &&
    (streams === undefined || streams.allow("read", key));
}
