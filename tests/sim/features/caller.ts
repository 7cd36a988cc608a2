import { connect, type Connection } from "../../../client/connection.ts";
import { Ursula, UrsulaError } from "../../../client/mod.ts";
import type { FeatureWorld } from "./feature.ts";
import type { Token } from "./tokens.ts";

/** A program with a token, which repeats each request until it has a definite response. */
export class Caller {
  /** The stream that its requests are for. A late one must not reach the next of the same name. */
  incarnation: string | undefined;
  readonly #world: FeatureWorld;
  readonly #token: Token;
  #client: { readonly urls: string; readonly ursula: Ursula } | undefined;
  #undecided = 0;

  constructor(world: FeatureWorld, token: Token) {
    this.#world = world;
    this.#token = token;
  }

  /** The client, for the machines that users know of now. */
  get ursula(): Ursula {
    const { urls } = this.#world;
    if (this.#client?.urls !== urls.join()) {
      this.#client = {
        urls: urls.join(),
        ursula: new Ursula(this.#shuffled(urls), this.#options()),
      };
    }
    return this.#client.ursula;
  }

  /** Whether none of its changes to settings can still take effect, after later ones. */
  get isSettled(): boolean {
    return this.#undecided === 0;
  }

  /** For requests that the client has no method for. */
  connect(urls: readonly string[] = this.#world.urls): Connection {
    return connect(this.#shuffled(urls), this.#options());
  }

  /** Lets programs begin with different nodes. */
  #shuffled(urls: readonly string[]): string[] {
    const first = Math.floor(Math.random() * urls.length);
    return [...urls.slice(first), ...urls.slice(0, first)];
  }

  #options() {
    return { token: this.#token, retryMs: Infinity, fetch: this.#fetch };
  }

  readonly #fetch: typeof fetch = async (url, init: RequestInit = {}) => {
    const headers = new Headers(init.headers);
    if (this.incarnation !== undefined && !headers.has("stream-incarnation")) {
      headers.set("stream-incarnation", this.incarnation);
    }
    const isSetting = /PUT|PATCH|DELETE/.test(init.method ?? "") && !/\/snapshot\//.test(`${url}`);
    if (!isSetting) return await fetch(url, { ...init, headers });
    this.#undecided++;
    const response = await fetch(url, { ...init, headers }).catch((error) => {
      if (/\(Connect\)/.test(`${error?.cause}`)) this.#undecided--;
      throw error;
    });
    if (response.ok || !/outcome_unknown/.test(await response.clone().text())) this.#undecided--;
    return response;
  };
}

/** Returns undefined after an error of the client with one of these codes. */
export async function unless<T>(codes: RegExp, result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (error) {
    if (!(error instanceof UrsulaError && codes.test(error.code))) throw error;
  }
}
