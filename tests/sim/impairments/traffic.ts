/**
 * Requests through every node, each sent once, and a client that knows all nodes.
 *
 * @module
 */

import { Ursula } from "../../../client/mod.ts";
import { clientUrl, type Site } from "../operator/site.ts";
import type { SimRandom } from "../random.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";

const STREAMS = 6;
const THINK_MS_MAX = 1_200;
/** A request through one node has failed after this time. A client can try several nodes. */
const REQUEST_MS_MAX = 4_000;
const CLIENT_MS_MAX = 15_000;
/** Longer than a packet, so that links with a wrong MTU lose it. */
const PADDING = "x".repeat(2_000);
const JSON_TYPE = { "content-type": "application/json" };

/** A request that has failed or taken too long. */
export interface Failure {
  /** Undefined for the client that knows all nodes. */
  readonly via: SimNode | undefined;
  readonly beganMs: number;
  readonly text: string;
}

/** Appends, reads the tail and old data, follows streams, and deletes idle ones. */
export class Traffic {
  readonly failures: Failure[] = [];
  readonly #site: Site;
  readonly #random: SimRandom;
  /** By stream: the numbers of its acknowledged messages. */
  readonly #acknowledged = Array.from({ length: STREAMS }, (): number[] => []);
  readonly #stopping = new AbortController();
  readonly #running: Promise<unknown>[] = [];
  #next = 0;

  constructor(site: Site, random: SimRandom) {
    this.#site = site;
    this.#random = random;
  }

  /** Creates the streams, and begins. */
  async start(): Promise<void> {
    const site = this.#site, ursula = new Ursula(site.urls);
    for (let stream = 0; stream < STREAMS; stream++) await ursula.stream(nameOf(stream)).create();
    for (const machine of site.machines) {
      const first = clientUrl(machine);
      this.#repeat(() => this.#request(machine));
      this.#useClient(new Ursula([first, ...site.urls.filter((url) => url !== first)]), machine);
    }
  }

  /** Ends the requests, and checks that every node has each acknowledged message once. */
  async audit(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.#running);
    for (const url of this.#site.urls) {
      for (const [stream, acknowledged] of this.#acknowledged.entries()) {
        const messages = new Ursula(url).stream<Message>(nameOf(stream)).open({ live: false });
        const found = await Array.fromAsync(messages, ({ number }) => number);
        const isRight = new Set(found).size === found.length &&
          acknowledged.every((number) => found.includes(number));
        if (isRight) continue;
        throw new Violation(
          "messages",
          `${url} has ${found}, but ${acknowledged} were acknowledged`,
        );
      }
    }
  }

  #repeat(step: () => Promise<void>): void {
    const run = async () => {
      while (!this.#stopping.signal.aborted) {
        await step();
        await this.#site.pause(this.#random.next() * THINK_MS_MAX);
      }
    };
    this.#running.push(run().catch((error) => this.#site.fail(error)));
  }

  async #request(via: SimNode): Promise<void> {
    const stream = this.#random.below(STREAMS), url = `${clientUrl(via)}/${nameOf(stream)}`;
    const send = async (to: string, init: RequestInit) => {
      const response = await fetch(to, init), text = await response.text();
      if (!response.ok) throw new Error(`${response.status} ${text}`);
    };
    const kind = this.#random.below(5), number = this.#next++;
    await this.#attempt(via, REQUEST_MS_MAX, `${KINDS[kind]} of ${url}`, async (signal) => {
      if (kind === 0) return await send(`${url}?offset=now`, { signal });
      // The beginning is in cold storage, if there is any.
      if (kind === 1) return await send(`${url}?offset=-1&max_bytes=8000`, { signal });
      // Unknown names are looked up in the tables of parked streams.
      if (kind === 2) return await send(`${url}-${number % 7}`, { method: "PUT", signal });
      const body = JSON.stringify({ number, padding: PADDING } satisfies Message);
      await send(url, { method: "POST", headers: JSON_TYPE, body, signal });
      this.#acknowledged[stream]?.push(number);
    });
  }

  /** Appends, and waits until a live reader of the same client has the message. */
  #useClient(ursula: Ursula, first: SimNode): void {
    const index = first.id % STREAMS, stream = ursula.stream<Message>(nameOf(index));
    const { signal: stopping } = this.#stopping, seen = new Set<number>();
    const follow = async () => {
      for await (const { number } of stream.open({ signal: stopping })) seen.add(number);
    };
    this.#running.push(follow().catch((error) => stopping.aborted || this.#site.fail(error)));
    const what = `a client that begins with ${first.hostname}`;
    this.#repeat(() =>
      this.#attempt(undefined, CLIENT_MS_MAX, what, async (signal) => {
        const number = this.#next++;
        await stream.append({ number, padding: PADDING }, { signal });
        this.#acknowledged[index]?.push(number);
        const hasEnded = () => seen.has(number) || stopping.aborted || signal.aborted;
        await this.#site.until(hasEnded, CLIENT_MS_MAX, 200);
        if (signal.aborted) throw new Error("its live reader lacks a message");
      })
    );
  }

  async #attempt(
    via: SimNode | undefined,
    limitMs: number,
    what: string,
    work: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const beganMs = this.#site.nowMs;
    try {
      await work(AbortSignal.timeout(limitMs));
    } catch (reason) {
      this.failures.push({ via, beganMs, text: `${what}: ${reason}` });
    }
  }
}

const KINDS = ["a read of the tail", "a read", "a create", "an append", "an append"];

interface Message {
  readonly number: number;
  readonly padding: string;
}

function nameOf(stream: number): string {
  return `traffic/stream-${stream}`;
}
