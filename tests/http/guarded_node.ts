/**
 * A node with an auth file and simulated time, on which every route can be used. Its model and its
 * folds are played by the test.
 *
 * @module
 */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { PassThrough } from "node:stream";
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT } from "jose";
import type { FoldRequest } from "../../folds/mod.ts";
import type { HttpRequest } from "../../http/request.ts";
import type { HttpSettings } from "../../http/settings.ts";
import { responseOf } from "../../http/transport/response.ts";
import { type GivenPlane, givenPlane } from "../fixtures/plane.ts";
import { authFileOf, bearer, type GivenToken } from "../fixtures/tokens.ts";
import { assertDescribed } from "./described.ts";

/** The URL of the model. Nothing is ever sent there. */
export const MODEL = "http://localhost:1/model";
/** The `upstreams` of tokens that can use it. */
export const UPSTREAMS = ["http://localhost:*/*"];
/** Headers of a request to the proxy. */
export const ASKING = { "upstream-url": MODEL, "upstream-method": "POST" };

const NO_LIMITS = ["connections", "requests", "bytes", "bucket_bytes", "subscriptions"]
  .map((name) => [name, "none"]);
/** The token `all`, which prepares the data. */
const ALL: GivenToken = {
  scopes: ["read", "write", "admin"],
  buckets: ["*"],
  upstreams: UPSTREAMS,
  limits: Object.fromEntries(NO_LIMITS),
};
const ISSUER = { name: "login", issuer: "login", audience: "ursula", jwks_file: "keys.json" };
const KEYS = await generateKeyPair("ES256");
const KEY_FILES = new Map([
  [ISSUER.jwks_file, JSON.stringify({ keys: [await exportJWK(KEYS.publicKey)] })],
]);

/** A request. */
export interface Sent {
  readonly method: string;
  /** With the query. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer> | undefined;
  /** Whether to send the body without its length. */
  readonly isChunked?: boolean;
  /** The body only arrives once this has resolved. */
  readonly arrives?: Promise<void>;
  readonly address?: string;
}

/** See the top of this file. */
export class GuardedNode implements AsyncDisposable {
  readonly given: GivenPlane;
  /** The responses of the model, which the test writes. */
  readonly answers: PassThrough[] = [];
  /** Folds wait for this. */
  folding: Promise<void> = Promise.resolve();
  #tokens: Readonly<Record<string, GivenToken>> = {};
  #issuer: object = { scopes: ["read"], buckets: [] };

  private constructor(given: GivenPlane) {
    this.given = given;
    given.plane.context.proxy.upstream.send = () => {
      const body = new PassThrough();
      this.answers.push(body);
      return Promise.resolve({ status: 200, headers: {}, body, end: () => void body.destroy() });
    };
  }

  /** Has no auth file if `settings` refuse foreign pages, like a real node. */
  static async start(settings: Partial<HttpSettings> = {}): Promise<GuardedNode> {
    // The state of each fold is the last message.
    const executor = {
      async fold({ messages, state }: FoldRequest) {
        await node.folding;
        return { state: messages.at(-1) ?? state, folded: messages.length, skipped: 0 };
      },
      check: (bytes: Uint8Array) =>
        Promise.resolve({
          module: { digest: hash("sha256", bytes), bytes },
          contentType: "text/plain",
        }),
      close: () => {},
    };
    const all = { proxyAllow: UPSTREAMS, ...settings };
    const file = settings.refusesForeignPages ? undefined : authFileOf({ all: ALL });
    const node: GuardedNode = new GuardedNode(
      await givenPlane(all, {}, undefined, file, undefined, undefined, executor),
    );
    return node;
  }

  /** Changes the auth file: its tokens besides `all`, and what the tokens of its issuer can do. */
  allow(tokens: Readonly<Record<string, GivenToken>> = this.#tokens, issuer = this.#issuer): void {
    [this.#tokens, this.#issuer] = [tokens, issuer];
    const text = authFileOf({ all: ALL, ...tokens }, [{ ...ISSUER, ...issuer }]);
    this.given.plane.context.gate?.reload({ text, keyFiles: KEY_FILES });
  }

  /** Signs a token of the issuer. It is verified now, because that takes real time. */
  async sign(claims: JWTPayload, typ = "JWT"): Promise<string> {
    const { clock, plane: { context: { gate } } } = this.given;
    const token = await new SignJWT(claims).setProtectedHeader({ alg: "ES256", typ })
      .setIssuer(ISSUER.issuer).setAudience(ISSUER.audience)
      .setExpirationTime(Math.floor(clock.wallMs() / 1000) + 3_000).sign(KEYS.privateKey);
    const headers = new Headers(typ === "JWT" ? { authorization: `Bearer ${token}` } : {});
    await gate?.identify(headers, token);
    return token;
  }

  /** Sends a request without letting time pass. */
  begin(sent: Sent): Promise<Response> {
    const { method, path, headers, body, isChunked, arrives, address = "10.0.0.1" } = sent;
    const bytes = typeof body === "string" ? new TextEncoder().encode(body) : body;
    const length = bytes && !isChunked ? { "content-length": String(bytes.length) } : undefined;
    // As in a server, these are no `Headers`, whose constructor takes seconds for some values.
    const all = new Map(Object.entries({ ...length, ...headers }));
    const late = bytes && arrives && new ReadableStream({
      async pull(controller) {
        await arrives;
        controller.enqueue(bytes);
        controller.close();
      },
    });
    const whole = new Request(`http://node${path}`, { method, body: late ?? bytes });
    const request: HttpRequest = {
      ...{ method, url: whole.url, body: whole.body, signal: whole.signal },
      bytes: () => whole.bytes(),
      headers: {
        get: (name) => all.get(name)?.trim() ?? null,
        has: (name) => all.has(name),
        keys: () => all.keys(),
      },
    };
    const arrival = { remoteAddr: { hostname: address, port: 1 } };
    return this.given.plane.handle(request, arrival).then((reply) => {
      const response = responseOf(reply), { status, headers } = response;
      const text = typeof reply.body === "string" ? reply.body : undefined;
      assertDescribed(method, whole.url, { status, headers, text });
      return response;
    });
  }

  /** Sends a request, and lets time pass until there is a response. */
  send(sent: Sent): Promise<Response> {
    return this.given.clock.until(this.begin(sent));
  }

  /** Like {@linkcode GuardedNode.send}, for a response that ends. */
  async read(sent: Sent): Promise<{ status: number; headers: Headers; text: string }> {
    const response = await this.send(sent);
    const { status, headers } = response;
    return { status, headers, text: await this.given.clock.until(response.text()) };
  }

  /** Sends a request with the token `all`. It must succeed, or find nothing to delete. */
  async prepare(method: string, path: string, headers = {}, body?: Sent["body"]) {
    const all = { ...headers, ...bearer("all") };
    const result = await this.read({ method, path, headers: all, body });
    const isGone = method === "DELETE" && result.status === 404;
    assert.ok(result.status < 300 || isGone, `${method} ${path}: ${result.text}`);
    return result;
  }

  /** Has the model end all its answers, and waits until they are stored. */
  async endAnswers(text = "done"): Promise<void> {
    const open = this.answers.splice(0).filter(({ destroyed }) => !destroyed);
    for (const answer of open) answer.end(text);
    if (open.length > 0) await this.given.clock.run(100);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.endAnswers();
    await this.given.close();
    assert.deepEqual(this.given.errors, []);
  }
}

/** The path and query of the URL in a response of the proxy. */
export function locationIn({ headers }: { readonly headers: Headers }): string {
  const { pathname, search } = new URL(headers.get("location") ?? "", "http://node");
  return pathname + search;
}
