import type { IncomingMessage } from "node:http";
import type { HttpHeaders } from "../request.ts";

/** The headers of a request, read in one pass. */
export class ReadHeaders implements HttpHeaders {
  readonly #values: ReadonlyMap<string, string>;

  /** @param values by their names in lower case, with repeated ones joined */
  constructor(values: ReadonlyMap<string, string>) {
    this.#values = values;
  }

  get(name: string): string | null {
    return this.#values.get(name) ?? null;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Leaves out the pseudo-headers of HTTP/2. */
  keys(): ReturnType<HttpHeaders["keys"]> {
    return this.#values.keys().filter((name) => !name.startsWith(":"));
  }
}

/** Reads the headers of a request on Node. */
export function headersOnNode(
  message: Pick<IncomingMessage, "headers" | "rawHeaders" | "httpVersionMajor">,
): HttpHeaders {
  const values = new Map<string, string>();
  if (message.httpVersionMajor === 2) {
    // Here, Node has already built this object, and has dropped the repeats of some headers.
    for (const [name, value = ""] of Object.entries(message.headers)) {
      values.set(name, Array.isArray(value) ? value.join(", ") : value);
    }
    return new ReadHeaders(values);
  }
  // With HTTP/1, Node builds `message.headers` on first use, which is slower than this loop.
  const { rawHeaders } = message;
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] as string).toLowerCase(), value = rawHeaders[at + 1] as string;
    const earlier = values.get(name);
    if (earlier === undefined) values.set(name, value);
    else values.set(name, earlier + (name === "cookie" ? "; " : ", ") + value);
  }
  return new ReadHeaders(values);
}
