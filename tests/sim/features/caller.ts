import { connect, type Connection } from "../../../client/transport/connection.ts";
import { type ConnectOptions, Ursula, UrsulaError } from "../../../client/mod.ts";
import { inOwnProcess } from "../../fixtures/worker_process.ts";
import type { FeatureWorld } from "./feature.ts";
import type { Token } from "./tokens.ts";

/** A program with a token, which repeats each request until it has a definite response. */
export class Caller {
  readonly ursula: Ursula;
  /** The stream that its requests are for. A late one must not reach the next of the same name. */
  incarnation: string | undefined;
  /** Gets the body of each JSON response to a POST. */
  onPosted: ((body: string) => void) | undefined;
  /** Set when its process has crashed. Its requests then get a fatal error, and reach no node. */
  isDead = false;
  readonly #world: FeatureWorld;
  readonly #token: Token;
  #undecided = 0;

  constructor(world: FeatureWorld, token: Token, { collect }: ConnectOptions = {}) {
    this.#world = world;
    this.#token = token;
    this.ursula = inOwnProcess(new Ursula(rotated(world.urls), { ...this.#options(), collect }));
  }

  /** Whether none of its changes to settings can still take effect, after later ones. */
  get isSettled(): boolean {
    return this.#undecided === 0;
  }

  /** For requests that the client has no method for. */
  connect(urls: readonly string[] = this.#world.urls): Connection {
    return connect(rotated(urls), this.#options());
  }

  #options(): ConnectOptions {
    const known = this.#world.urls.join();
    const fetch: typeof globalThis.fetch = (target, init = {}) => {
      const { urls } = this.#world;
      const url = new URL(`${target}`);
      // A client keeps its URLs, but users learn of machines that come and go.
      if (urls.join() !== known) url.hostname = new URL(rotated(urls)[0] ?? url).hostname;
      return this.#send(url, init);
    };
    return { token: this.#token, retryMs: Infinity, fetch };
  }

  async #send(url: URL, init: RequestInit): Promise<Response> {
    if (this.isDead) {
      return Response.json({ error: { code: "forbidden", message: "dead" } }, { status: 403 });
    }
    const headers = new Headers(init.headers);
    if (this.incarnation !== undefined && !headers.has("stream-incarnation")) {
      headers.set("stream-incarnation", this.incarnation);
    }
    const isSetting = /PUT|PATCH|DELETE/.test(init.method ?? "") && !/\/snapshot\//.test(url.href);
    if (!isSetting) {
      const response = await fetch(url, { ...init, headers });
      const isJson = response.headers.get("content-type")?.startsWith("application/json");
      if (init.method === "POST" && isJson) this.onPosted?.(await response.clone().text());
      return response;
    }
    this.#undecided++;
    const response = await fetch(url, { ...init, headers }).catch((error) => {
      if (/\(Connect\)/.test(`${error?.cause}`)) this.#undecided--;
      throw error;
    });
    if (response.ok || !/outcome_unknown/.test(await response.clone().text())) this.#undecided--;
    return response;
  }
}

/** Lets programs begin with different nodes. */
function rotated(urls: readonly string[]): string[] {
  const first = Math.floor(Math.random() * urls.length);
  return [...urls.slice(first), ...urls.slice(0, first)];
}

/** Returns undefined after an error of the client with one of these codes. */
export async function unless<T>(codes: RegExp, result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    if (!(error instanceof UrsulaError && codes.test(error.code))) throw error;
  }
}
