/**
 * The outside world of handlers: a payment service and a mailer, which record their side effects.
 *
 * @module
 */

import type { ServiceRequest } from "./protocol.ts";

/** Returns the status for a request. `apply` causes the side effect, and returns its status. */
export type Behavior = (apply: () => number) => number | Promise<number>;

/** Serves requests on loopback until `resources` end, even if a response hangs. Returns the URL. */
export function listen(
  resources: AsyncDisposableStack,
  respond: (request: Request) => Promise<number>,
): string {
  const closing = Promise.withResolvers<number>();
  const address = { hostname: "127.0.0.1", port: 0, onListen: () => {} };
  const server = resources.use(Deno.serve(address, async (request) => {
    const status = await Promise.race([respond(request), closing.promise]);
    return new Response(null, { status });
  }));
  resources.defer(() => closing.resolve(503));
  return `http://127.0.0.1:${server.addr.port}/`;
}

/** A service that handlers call for each event. */
export abstract class Service {
  readonly url: string;
  readonly requests: ServiceRequest[] = [];
  /** The messages that were charged or mailed, in order. */
  readonly effects: string[] = [];
  readonly #faults = new Map<string, Behavior[]>();

  constructor(resources: AsyncDisposableStack) {
    this.url = listen(resources, async (incoming) => {
      const request: ServiceRequest = await incoming.json();
      this.requests.push(request);
      const fault = this.#faults.get(request.message)?.shift();
      return fault ? await fault(() => this.apply(request)) : this.apply(request);
    });
  }

  /** Handles the next requests for a message with these faults, one each. */
  inject(message: string, ...faults: Behavior[]): void {
    this.#faults.set(message, faults);
  }

  /** Applies the next request for a message, but only responds when the result is called. */
  hold(message: string): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.inject(message, async (apply) => {
      const status = apply();
      await promise;
      return status;
    });
    return resolve;
  }

  protected abstract apply(request: ServiceRequest): number;
}

/** Charges once for each id. */
export class Payments extends Service {
  readonly ids = new Set<string>();

  protected apply({ id, message }: ServiceRequest): number {
    if (!this.ids.has(id)) this.effects.push(message);
    this.ids.add(id);
    return 200;
  }
}

/** Ignores ids. Its rate limit counts requests instead of time, so a busy machine hits it, too. */
export class Mailer extends Service {
  /** After this many mails, one request is refused. */
  limit = Infinity;
  #sent = 0;

  protected apply({ message }: ServiceRequest): number {
    if (this.#sent++ >= this.limit) {
      this.#sent = 0;
      return 429;
    }
    this.effects.push(message);
    return 200;
  }
}

/** Fails without a side effect. */
export const failure: Behavior = () => 500;
/** Makes the handler give up its event. */
export const rejection: Behavior = () => 400;
/** Makes the handler end like a cancelled task of a library. */
export const cancellation: Behavior = () => 499;
/** Fails although the side effect has happened. */
export const failureAfterApplying: Behavior = (apply) => {
  apply();
  return 500;
};
