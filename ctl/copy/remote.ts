import { joinBytes } from "../../client/encoding/content.ts";
import { CallError, reasonOf, refusal } from "../client.ts";

/** Time limit for a response, and for its next bytes. */
const SILENT_MS_MAX = 30_000;
/** A request gets more time for its body, so that it can be sent at 100 kB/s. */
const BYTES_PER_MS = 100;

/** A request. */
export interface Call {
  readonly method?: string;
  /** Those without a value are left out. */
  readonly headers?: Readonly<Record<string, string | number | undefined>>;
  readonly body?: Uint8Array | string | undefined;
}

/** A successful response. The caller must read its body, or stop iterating over it. */
export interface Reply {
  readonly headers: Headers;
  readonly body: AsyncGenerator<Uint8Array>;
}

/**
 * Sends requests to a server, or to the nodes of a cluster. It repeats none, but goes on with another
 * node after a failure. All methods throw {@linkcode CallError}.
 */
export class Remote {
  readonly #urls: readonly string[];
  readonly #token: string | undefined;
  readonly #variable: string;
  #at = 0;

  /** @param variable where the operator puts the token, for errors */
  constructor(urls: readonly string[], token: string | undefined, variable = "URSULA_TOKEN") {
    this.#variable = variable;
    this.#urls = urls;
    this.#token = token;
  }

  /** Of the node that gets the next request. */
  get url(): string {
    return this.#urls[this.#at % this.#urls.length] ?? "";
  }

  /** Goes on with the next node. Returns the URL of this one. */
  skipNode(): string {
    const { url } = this;
    this.#at++;
    return url;
  }

  /** Repeats requests until a node responds, once for each node. */
  async atAnyNode<T>(send: () => Promise<T>): Promise<T> {
    for (let left = this.#urls.length;; left--) {
      try {
        return await send();
      } catch (error) {
        if (left === 1 || !isOutage(error)) throw error;
      }
    }
  }

  async open(path: string, { method = "GET", headers = {}, body }: Call = {}): Promise<Reply> {
    const at = this.#at;
    const url = new URL(this.url + path);
    const stop = new AbortController();
    const soon = async <T>(pending: Promise<T>, ms = SILENT_MS_MAX): Promise<T> => {
      const timer = setTimeout(() => stop.abort(), ms);
      try {
        return await pending;
      } catch (error) {
        this.#at = at + 1;
        const why = stop.signal.aborted ? "no response" : reasonOf(error);
        throw new CallError(`${url.origin}: ${why}`, 0);
      } finally {
        clearTimeout(timer);
      }
    };
    const sent = new Headers();
    if (this.#token !== undefined) sent.set("authorization", `Bearer ${this.#token}`);
    for (const [name, value] of Object.entries(headers)) {
      if (value !== undefined) sent.set(name, `${value}`);
    }
    const init = { method, headers: sent, body: body as BodyInit | undefined, signal: stop.signal };
    const response = await soon(
      fetch(url, init),
      SILENT_MS_MAX + (body?.length ?? 0) / BYTES_PER_MS,
    );
    if (!response.ok) {
      if (response.status >= 500) this.#at = at + 1;
      const { message, status, refusal: details } = refusal(
        response.status,
        await soon(response.text()),
      );
      const why = details.code === undefined ? `it responded with status ${status}` : message;
      const advice = status === 401 ? `; its token goes into ${this.#variable}` : "";
      throw new CallError(`${url.origin}: ${why}${advice}`, status, details);
    }
    const chunks = async function* () {
      const reader = response.body?.getReader();
      if (reader === undefined) return;
      try {
        for (let next; (next = await soon(reader.read())).value !== undefined;) yield next.value;
      } finally {
        await reader.cancel().catch(() => {});
      }
    };
    return { headers: response.headers, body: chunks() };
  }

  /** Returns the whole response. */
  async send(path: string, call?: Call): Promise<{ headers: Headers; bytes: Uint8Array }> {
    const { headers, body } = await this.open(path, call);
    return { headers, bytes: joinBytes(await Array.fromAsync(body)) };
  }

  async json<T>(path: string, call?: Call): Promise<T> {
    const { bytes } = await this.send(path, call);
    try {
      return JSON.parse(new TextDecoder().decode(bytes));
    } catch {
      throw new CallError(`${this.url}${path}: the response is not JSON`, 200);
    }
  }
}

/** For `catch()`: returns undefined instead of a refusal with one of these statuses or codes. */
export function unless(...expected: readonly (number | string)[]): (error: unknown) => undefined {
  return (error) => {
    const isExpected = error instanceof CallError &&
      (expected.includes(error.status) || expected.includes(error.code ?? ""));
    if (!isExpected) throw error;
  };
}

/** Whether a server is out of reach or busy, which says nothing about the request. */
export function isOutage(error: unknown): boolean {
  return error instanceof CallError && [0, 408, 424, 429, 502, 503, 504].includes(error.status);
}
