/**
 * A server that receives webhooks, with all problems of such servers, including crashes.
 *
 * @module
 */

import assert from "node:assert/strict";
import { pause } from "../../http/expect.ts";
import { freePorts } from "../ports.ts";
import { type Lease, processAll, type Processing, processStream } from "./worker.ts";

const REPLAY_SECONDS_MAX = 300;

interface Webhook {
  readonly subscription_id: string;
  readonly wake_id: string;
  readonly generation: number;
  readonly streams: Lease["streams"];
  readonly callback_url: string;
  readonly callback_token: string;
}

/** The behavior of workers. */
export interface Behavior {
  readonly random: () => number;
  readonly leaseMs: number;
  /** Probability that a wake fails, from 0 to 1. */
  readonly troubles: number;
}

/** Receives webhooks on its own port. */
export class WebhookWorkers implements AsyncDisposable {
  readonly #of: (id: string) => Processing;
  readonly #behavior: Behavior;
  readonly #working = new Set<Promise<unknown>>();
  #server: Deno.HttpServer<Deno.NetAddr>;
  /** Rejects if a webhook or its result is wrong. */
  readonly #failure = Promise.withResolvers<never>();
  /** Public keys by id. */
  readonly #keys = new Map<string, CryptoKey>();

  /** @param of returns how to process a subscription */
  constructor(of: (id: string) => Processing, behavior: Behavior) {
    this.#of = of;
    this.#behavior = behavior;
    // The system could give one of its own ports to somebody else during a rest.
    const [port = 0] = freePorts(1);
    this.#server = this.#listen(port);
    this.#failure.promise.catch(() => {});
  }

  /** URL for subscriptions. */
  get url(): string {
    return `http://127.0.0.1:${this.#server.addr.port}/hook`;
  }

  /** Rejects after any error. */
  get failure(): Promise<never> {
    return this.#failure.promise;
  }

  /** Accepts no connections for a while. */
  async rest(ms: number): Promise<void> {
    const { port } = this.#server.addr;
    await this.#server.shutdown();
    await pause(ms);
    this.#server = this.#listen(port);
  }

  /** Waits until all current work is done. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
    await Promise.all(this.#working);
  }

  #listen(port: number): Deno.HttpServer<Deno.NetAddr> {
    const options = { hostname: "127.0.0.1", port, onListen() {} };
    return Deno.serve(options, async (request) => {
      try {
        return await this.#receive(request);
      } catch (error) {
        this.#failure.reject(error);
        return new Response(null, { status: 500 });
      }
    });
  }

  async #receive(request: Request): Promise<Response> {
    const { random, troubles, leaseMs } = this.#behavior;
    const body = await request.bytes().catch(() => undefined);
    // The node was killed, or has stopped waiting.
    if (body === undefined) return new Response(null, { status: 400 });
    const webhook: Webhook = JSON.parse(new TextDecoder().decode(body));
    const { subscription_id: id, generation } = webhook;
    const processing = this.#of(id);
    const { journal } = processing;
    const signature = request.headers.get("webhook-signature") ?? "";
    assert.ok(await this.#isSigned(processing, signature, body), `${id}: ${signature}`);
    journal.began(id, generation);
    const lease: Lease = {
      id,
      generation,
      wakeId: webhook.wake_id,
      token: webhook.callback_token,
      streams: webhook.streams,
      // The node in the URL may be down.
      ackPath: new URL(webhook.callback_url).pathname,
    };
    const fate = random();
    if (fate < troubles / 3) {
      journal.count("refused deliveries");
      return new Response("busy", { status: 500 });
    }
    if (fate < troubles * 2 / 3) {
      journal.count("crashes");
      this.#work(processAll(processing, lease, 1));
      return Response.json({});
    }
    if (fate < troubles) {
      journal.count("late responses");
      await pause(leaseMs * 1.5);
    }
    if (random() < 0.5) {
      this.#work(processAll(processing, lease));
      return Response.json({});
    }
    const offsets = await Promise.all(
      lease.streams.map((stream) => processStream(processing, lease, stream)),
    );
    return Response.json({ done: !offsets.includes(undefined) });
  }

  #work(work: Promise<void>): void {
    const ended = work.catch((error) => this.#failure.reject(error))
      .finally(() => this.#working.delete(ended));
    this.#working.add(ended);
  }

  /** Checks a signature with the public keys of the cluster. */
  async #isSigned(
    { client }: Processing,
    header: string,
    body: Uint8Array<ArrayBuffer>,
  ): Promise<boolean> {
    const [, seconds = "", kid = "", text = ""] =
      /^t=(\d+),kid=([\w-]+),ed25519=([\w-]+)$/.exec(header) ?? [];
    if (Math.abs(Date.now() / 1000 - Number(seconds)) > REPLAY_SECONDS_MAX) return false;
    if (!this.#keys.has(kid)) {
      const answer = await client.send("GET", "/v1/stream/__ds/jwks.json");
      for (const key of JSON.parse(answer.text).keys) {
        const imported = await crypto.subtle.importKey("jwk", key, "Ed25519", false, ["verify"]);
        this.#keys.set(key.kid, imported);
      }
    }
    const key = this.#keys.get(kid);
    if (key === undefined) return false;
    const signature = Uint8Array.fromBase64(text, { alphabet: "base64url" });
    const signed = new Uint8Array([...new TextEncoder().encode(`${seconds}.`), ...body]);
    return await crypto.subtle.verify("Ed25519", key, signature, signed);
  }
}
