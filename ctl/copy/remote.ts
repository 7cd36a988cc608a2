import { isGatewayFailure } from "../../protocol/mod.ts";
import {
  bytesOf,
  type Call,
  CallError,
  open,
  parseJson,
  PROXY_NEEDS_LOGIN,
  type Reply,
} from "../http.ts";
import { retrying } from "../retry.ts";

export type { Call, Reply };

/**
 * Sends requests to a server, or to the nodes of a cluster. A failed request isn't retried, but the
 * next request goes to another node. All methods throw {@linkcode CallError}.
 */
export class Remote {
  readonly #urls: readonly string[];
  readonly #token: string | undefined;
  readonly #variable: string;
  #at = 0;

  /** @param variable the token's environment variable, which error messages mention */
  constructor(urls: readonly string[], token: string | undefined, variable = "URSULA_TOKEN") {
    this.#variable = variable;
    this.#urls = urls;
    this.#token = token;
  }

  /** The URL of the node that gets the next request. */
  get url(): string {
    return this.#urls[this.#at % this.#urls.length] ?? "";
  }

  /** Retries `send` until a node responds, with at most one attempt per node. */
  atAnyNode<T>(send: () => Promise<T>): Promise<T> {
    const { length } = this.#urls;
    return retrying(send, (error, failures) => isOutage(error) && failures < length, length);
  }

  async open(path: string, call?: Call): Promise<Reply> {
    const at = this.#at;
    const { href, origin } = new URL(this.url + path);
    return await open(href, this.#token, { redirect: "follow", ...call }, (error) => {
      const { status, code, message, refusal } = error;
      if (status === 0 || status >= 500) this.#at = at + 1;
      if (status === 0) return error;
      const isExplained = code !== undefined || status === PROXY_NEEDS_LOGIN;
      const why = isExplained ? message : `it responded with status ${status}`;
      const advice = status === 401 ? `; its token goes into ${this.#variable}` : "";
      return new CallError(`${origin}: ${why}${advice}`, status, refusal);
    });
  }

  /** Sends a request, and reads the whole response. */
  async send(path: string, call?: Call): Promise<{ headers: Headers; bytes: Uint8Array }> {
    const reply = await this.open(path, call);
    return { headers: reply.headers, bytes: await bytesOf(reply) };
  }

  async json<T>(path: string, call?: Call): Promise<T> {
    const value = parseJson<T>((await this.send(path, call)).bytes);
    if (value !== undefined) return value;
    throw new CallError(`${this.url}${path}: the response is not JSON`, 200);
  }
}

/** Returns a `catch()` handler that turns errors with these statuses or codes into undefined. */
export function unless(...expected: readonly (number | string)[]): (error: unknown) => undefined {
  return (error) => {
    const isExpected = error instanceof CallError &&
      (expected.includes(error.status) || expected.includes(error.code ?? ""));
    if (!isExpected) throw error;
  };
}

/** Whether an error means that the server is unreachable or busy, not that the request is bad. */
export function isOutage(error: unknown): boolean {
  return error instanceof CallError &&
    ([0, 408, 424, 429, 503].includes(error.status) || isGatewayFailure(error.status));
}
