/**
 * A small app with jobs, for the tests of what restores and copies bring along.
 *
 * @module
 */

import { GiveUp, type Subscription, Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { ask, JSON_TYPE, must, type WithUrl } from "./copies.ts";

export const SUBSCRIPTION = "/v1/stream/__ds/subscriptions/mailer";

/** The app, on one server. Its jobs are texts in the streams `jobs/in/*`. */
export class JobApp {
  readonly ursula: Ursula;
  readonly subscription: Subscription;
  readonly #server: WithUrl;
  readonly #headers: Record<string, string>;

  constructor(server: WithUrl, token?: string) {
    this.#server = server;
    this.#headers = token ? { ...JSON_TYPE, authorization: `Bearer ${token}` } : JSON_TYPE;
    this.ursula = new Ursula(server.url, { token });
    this.subscription = this.ursula.subscription("mailer");
  }

  subscribe(deadLetterStream = "jobs/failed"): Promise<boolean> {
    return this.subscription.create({ pattern: "jobs/in/*", deadLetterStream });
  }

  async add(stream: string, ...jobs: string[]): Promise<void> {
    await must(this.#server, "PUT", `/v1/stream/jobs/in/${stream}`, this.#headers);
    await must(
      this.#server,
      "POST",
      `/v1/stream/jobs/in/${stream}`,
      this.#headers,
      JSON.stringify(jobs),
    );
  }

  /** Whether a worker would get a job. This takes a lease if so. */
  async hasJob(): Promise<boolean> {
    const claim = await ask(
      this.#server,
      "POST",
      `${SUBSCRIPTION}/claim`,
      this.#headers,
      '{"worker":"w"}',
    );
    return claim.status === 200;
  }

  /** Runs all jobs, and gives up those in `failing`. Returns `JOB ID` for each call, sorted. */
  async work(...failing: string[]): Promise<string[]> {
    const calls: string[] = [], stop = new AbortController();
    const working = this.subscription.consume<string>(({ id, message }) => {
      calls.push(`${message} ${id}`);
      if (failing.includes(message)) throw new GiveUp("broken");
      return message;
    }, { signal: stop.signal, output: "jobs/done", onError() {} });
    await eventually(async () => {
      const found = JSON.parse((await must(this.#server, "GET", SUBSCRIPTION, this.#headers)).text);
      return found.streams_pending + found.messages_waiting + found.messages_running +
          found.workers === 0;
    }, "all jobs have run").finally(() => stop.abort());
    await working;
    return calls.sort();
  }

  /** `JOB ID STATUS` for each dead letter. */
  async letters(): Promise<string[]> {
    const letters = await Array.fromAsync(this.subscription.failed());
    return letters.map(({ message, id, status }) => `${message} ${id} ${status}`);
  }
}

/** The jobs of some calls. */
export function jobsOf(calls: readonly string[]): string[] {
  return calls.map((call) => call.split(" ")[0] ?? "");
}
