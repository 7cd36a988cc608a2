/**
 * A stream has more readers than one slice of a shard can serve. While messages are on their way to
 * them, the owner closes or deletes the stream, or revokes the token of some.
 *
 * @module
 */

import { AssertionError } from "node:assert";
import { pause } from "../../../io/mod.ts";
import { CountingReader, READER_KINDS } from "../../fixtures/audience.ts";
import { oneOf } from "../plan.ts";
import type { SimRandom } from "../random.ts";
import { Violation } from "../violation.ts";
import { Caller, unless } from "./caller.ts";
import type { FeatureUsers, FeatureWorld } from "./feature.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import { authFileFor, guestToken } from "./tokens.ts";

const BUCKET = "audience";
const SHOWS_MAX = 4;
const READERS = 40;
const APPENDS_MAX = 12;
/** About as long as a delivery to all readers takes. */
const GAP_MS_MAX = 6;
const RETRY_MS_MAX = 2_000;
/** A reader gives up on a response after this time, because its node may hang. */
const RESPONSE_MS_MAX = 30_000;
/** Without faults, an open response ends within this time after its stream. */
const END_MS_MAX = 5_000;
/** Nodes look for a changed auth file twice a second. */
const RELOAD_MS = 700;

/** A stream and its readers. */
interface Show {
  readonly name: string;
  readonly readers: CountingReader[];
  /** The readers with the token that the show may revoke. */
  readonly guests: Set<CountingReader>;
  /** For each node that has refused that token: how many messages had been sent by then. */
  readonly refusedAt: Map<string, number>;
  sent: number;
  /** When the close or delete was acknowledged. */
  endedMs?: number;
  end?: "closed" | "deleted";
  isRevoked?: boolean;
}

/** The audiences of one stream after the other. */
export class Audiences implements FeatureUsers {
  readonly #world: FeatureWorld;
  readonly #random: SimRandom;
  readonly #shows: Show[] = [];

  constructor(world: FeatureWorld, random: SimRandom) {
    this.#world = world;
    this.#random = random;
  }

  async run(): Promise<void> {
    await new Caller(this.#world, "owner").ursula.bucket(BUCKET).create();
    while (!this.#world.draining && this.#shows.length < SHOWS_MAX) {
      await this.#show(this.#shows.length);
      await this.#pause(RETRY_MS_MAX);
    }
  }

  async audit(): Promise<void> {
    const { clock } = this.#world;
    const untilMs = clock.monotonicMs() + ARRIVED_MS;
    for (const show of this.#shows) {
      for (const reader of show.readers) {
        while (reader.end === undefined && clock.monotonicMs() < untilMs) {
          await pause(clock, LOOK_MS);
        }
        const { kind, count, end } = reader;
        const isRight = end === "revoked"
          ? show.isRevoked && show.guests.has(reader)
          : end === show.end && (end === "deleted" || count === show.sent);
        if (isRight) continue;
        const state = `${count} of ${show.sent} messages, and is ${end ?? "open"}`;
        throw new Violation("features", `${show.name} is ${show.end}: a ${kind} has ${state}`);
      }
    }
  }

  async #show(number: number): Promise<void> {
    const random = this.#random, name = `${BUCKET}/${number}`;
    const owner = new Caller(this.#world, "owner"), stream = owner.ursula.stream<number>(name);
    await stream.create();
    const show: Show = { name, readers: [], guests: new Set(), refusedAt: new Map(), sent: 0 };
    this.#shows.push(show);
    const usual = oneOf(random, READER_KINDS), guest = guestToken(number);
    for (let n = 0; n < READERS; n++) {
      const kind = random.chance(0.5) ? usual : oneOf(random, READER_KINDS);
      const reader = new CountingReader(kind, name);
      show.readers.push(reader);
      if (random.chance(0.3)) show.guests.add(reader);
      this.#read(show, reader, show.guests.has(reader) ? guest : "owner")
        .catch((error) => this.#world.fail(error));
    }
    const appendSome = async (): Promise<void> => {
      for (let left = 1 + random.below(APPENDS_MAX); left > 0; left--) {
        await this.#pause(GAP_MS_MAX);
        await stream.append(show.sent++);
      }
    };
    // Sometimes the readers are still arriving.
    await this.#pause(random.chance(0.3) ? GAP_MS_MAX : RETRY_MS_MAX);
    await appendSome();
    if (random.chance(0.5) && this.#world.replaceFile?.("/auth.json", authFileFor(number + 1))) {
      show.isRevoked = true;
      const untilMs = this.#world.clock.monotonicMs() + RELOAD_MS;
      while (this.#world.clock.monotonicMs() < untilMs) {
        await Promise.all([appendSome(), this.#probe(show, guest), pause(this.#world.clock, 100)]);
      }
      await appendSome();
    }
    show.end = random.chance(0.5) ? "closed" : "deleted";
    if (show.end === "closed") await stream.close();
    else await unless(/stream_not_found/, stream.delete());
    show.endedMs = this.#world.clock.monotonicMs();
    // The next revocation would also affect this show's guests.
    show.isRevoked = true;
  }

  /** Records which nodes refuse a token by now. */
  async #probe(show: Show, token: string): Promise<void> {
    await Promise.all(this.#world.urls.map(async (url) => {
      const response = await this.#send(`${url}/${show.name}`, token, "HEAD").catch(() =>
        undefined
      );
      const isNew = response?.status === 401 && !show.refusedAt.has(url);
      if (isNew) show.refusedAt.set(url, show.sent);
    }));
  }

  async #read(show: Show, reader: CountingReader, token: string): Promise<void> {
    // Most readers share a node, so that its deliveries take several slices.
    let url = this.#world.urls[0] ?? "";
    const check = (): void => {
      const most = show.guests.has(reader) ? show.refusedAt.get(url) : undefined;
      assertAtMost(reader, most ?? show.sent);
    };
    const { clock } = this.#world;
    while (reader.end === undefined) {
      const sentMs = clock.monotonicMs();
      let isServed = false;
      try {
        isServed = await reader.take(await this.#send(url + reader.path, token, "GET"), check);
      } catch (error) {
        if (error instanceof AssertionError) {
          throw new Violation("features", `${show.name}: ${error.message}`);
        }
      }
      const lateMs = clock.monotonicMs() - Math.max(sentMs, show.endedMs ?? Infinity);
      if (this.#world.isCalm && lateMs > END_MS_MAX) {
        throw new Violation("features", `${show.name}: a ${reader.kind} doesn't learn of the end`);
      }
      if (isServed) continue;
      await this.#pause(RETRY_MS_MAX);
      url = oneOf(this.#random, this.#world.urls);
    }
  }

  #send(url: string, token: string, method: string): Promise<Response> {
    const timeout = new AbortController();
    this.#world.clock.setTimer(RESPONSE_MS_MAX, () => timeout.abort());
    const headers = { authorization: `Bearer ${token}` };
    return fetch(url, { method, headers, signal: timeout.signal });
  }

  #pause(msMax: number): Promise<void> {
    return pause(this.#world.clock, this.#random.next() * msMax);
  }
}

function assertAtMost({ kind, count }: CountingReader, most: number): void {
  if (count <= most) return;
  throw new AssertionError({
    message: `a ${kind} has ${count} messages, but may only get ${most}`,
  });
}
