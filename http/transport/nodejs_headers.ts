import type { IncomingMessage } from "node:http";
import type { HttpHeaders } from "../request.ts";

/** The headers of a request on Node, read in one pass. Repeated ones are joined. */
export class NodejsHeaders implements HttpHeaders {
  readonly #values = new Map<string, string>();

  constructor(message: Pick<IncomingMessage, "headers" | "rawHeaders" | "httpVersionMajor">) {
    if (message.httpVersionMajor === 2) {
      // Here, Node has already built this object, and has dropped the repeats of some headers.
      for (const [name, value = ""] of Object.entries(message.headers)) {
        this.#values.set(name, Array.isArray(value) ? value.join(", ") : value);
      }
      return;
    }
    // With HTTP/1, Node builds `message.headers` on first use, which is slower than this loop.
    const { rawHeaders } = message;
    for (let at = 0; at < rawHeaders.length; at += 2) {
      const name = (rawHeaders[at] as string).toLowerCase(), value = rawHeaders[at + 1] as string;
      const earlier = this.#values.get(name);
      if (earlier === undefined) this.#values.set(name, value);
      else this.#values.set(name, earlier + (name === "cookie" ? "; " : ", ") + value);
    }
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
