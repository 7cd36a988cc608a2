/**
 * Fakes of the services that workers call.
 *
 * @module
 */

import type { Clock } from "../../../io/mod.ts";

const MAILS_PER_WINDOW = 4;
const WINDOW_MS = 1_000;

/** Ignores a charge whose idempotency key it has seen. */
export class PaymentService {
  readonly #ordersByKey = new Map<string, string>();

  charge(key: string, order: string): void {
    if (!this.#ordersByKey.has(key)) this.#ordersByKey.set(key, order);
  }

  countOf(order: string): number {
    return [...this.#ordersByKey.values()].filter((charged) => charged === order).length;
  }
}

/** Has a rate limit, and no idempotency keys. */
export class Mailer {
  readonly #clock: Clock;
  readonly #sent: { readonly mail: string; readonly atMs: number }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Sends a mail, or returns how long to wait. */
  send(mail: string): number | undefined {
    const atMs = this.#clock.monotonicMs();
    const waitMs = (this.#sent.at(-MAILS_PER_WINDOW)?.atMs ?? -Infinity) + WINDOW_MS - atMs;
    if (waitMs > 0) return waitMs;
    this.#sent.push({ mail, atMs });
  }

  countOf(mail: string): number {
    return this.#sent.filter((sent) => sent.mail === mail).length;
  }
}
