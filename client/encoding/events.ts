/**
 * Reads responses with the events of many streams.
 *
 * @module
 */

/** An event. Its fields are those of the server; see `docs/http-api.md`. */
export interface LiveEvent {
  /** Where to continue after this event, if the server says that. */
  readonly id: string | undefined;
  /** All fields except for `data`. */
  readonly fields: {
    readonly stream?: string;
    /** The position after the messages, and the incarnation after `~`. */
    readonly offset?: string;
    readonly closed?: boolean;
    readonly encoding?: string;
    readonly more?: boolean;
    readonly upToDate?: boolean;
    readonly truncatedOffset?: string;
    readonly recreated?: boolean;
    readonly error?: { readonly status: number; readonly code: string; readonly message: string };
  };
  /** The JSON of `data`, which may be long. */
  readonly data: string;
}

const DATA = ',"data":';

/** Returns all complete events, some at a time. Also ends if the connection breaks. */
export async function* eventsOf({ body }: Response): AsyncGenerator<LiveEvent[], void, void> {
  const reader = body?.getReader();
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  let parts = [""];
  try {
    for (let next; (next = await reader?.read().catch(() => undefined))?.value;) {
      const text = decoder.decode(next.value, { stream: true });
      const isEnd = `${parts.at(-1)?.slice(-1)}${text}`.includes("\n\n");
      parts.push(text);
      if (!isEnd) continue;
      const events = parts.join("").split("\n\n");
      parts = [events.pop() ?? ""];
      yield events.flatMap((event) => {
        const [head = "", json] = event.split("\ndata:");
        if (!json) return [];
        const at = json.indexOf(DATA);
        return {
          id: /^id:(.*)/m.exec(head)?.[1],
          fields: JSON.parse(at < 0 ? json : `${json.slice(0, at)}}`),
          data: at < 0 ? "" : json.slice(at + DATA.length, -1),
        };
      });
    }
  } finally {
    reader?.cancel().catch(() => {});
  }
}

/** Returns the data of a stream that has no JSON messages. */
export function bytesOf(
  encoding: string | undefined,
  json: string,
): string | Uint8Array<ArrayBuffer> {
  const text = json && JSON.parse(json);
  return encoding === "base64" ? Uint8Array.from(atob(text), (char) => char.charCodeAt(0)) : text;
}
