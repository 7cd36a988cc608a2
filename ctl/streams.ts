import { Ursula, UrsulaError } from "../client/mod.ts";
import { messageOf, UsageError } from "./errors.ts";
import { noResponse, refusal, request } from "./http.ts";

/**
 * A client for the streams of these nodes.
 *
 * @param onTrouble called with the reason when a request must be repeated
 */
export function connect(
  urls: readonly string[],
  token: string | undefined,
  onTrouble: (why: string) => void,
): Ursula {
  return new Ursula(urls, {
    token,
    async fetch(input, init) {
      try {
        const response = await request(`${input}`, token, { redirect: "follow", ...init });
        if (response.status >= 500) onTrouble(refusal(response.status).message);
        return response;
      } catch (reason) {
        if (init?.signal?.aborted !== true) onTrouble(noResponse(`${input}`, reason).message);
        throw reason;
      }
    },
  });
}

/** Describes a failed stream request in one line. */
export function whyFailed(error: unknown): string {
  if (!(error instanceof UrsulaError)) return messageOf(error);
  const { code, status, url, cause } = error;
  if (code === "unreachable" && url !== undefined) return noResponse(url, cause).message;
  if (code === "content_type_mismatch") return `${messageOf(error)}; set --content-type`;
  return code === "unexpected_response" && status >= 400
    ? refusal(status).message
    : messageOf(error);
}

/** A stream as named on the command line: `/{bucket}/{stream}`, not percent-encoded. */
export interface StreamName {
  readonly bucket: string;
  readonly stream: string;
  /** The name that the client library takes, such as `demo/hello`. */
  readonly key: string;
}

/** @throws {UsageError} when it is not the name of a stream */
export function parseStreamName(text: string): StreamName {
  const key = text.replace(/^\//, "");
  const slash = key.indexOf("/");
  if (slash < 1 || slash === key.length - 1) {
    throw new UsageError(`expected a stream such as /demo/hello, got ${JSON.stringify(text)}`);
  }
  return { bucket: key.slice(0, slash), stream: key.slice(slash + 1), key };
}
