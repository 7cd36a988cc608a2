/**
 * A request that its sender has named has a small stream of its own, beside that of its answer. It exists
 * before anything is sent, so all nodes can find the attempt and stop it:
 *
 * - Whoever creates it sends the request, and shows once a second that it is there.
 * - When the answer begins, it is closed, with the status and headers as its only message.
 * - To stop an attempt before that, anybody closes it with the mark `stopped`.
 * - After a refusal, it is deleted.
 *
 * @module
 */

import { joinSlices } from "../../group/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import type { Streams } from "../../node/streams/streams.ts";
import type { StreamKey } from "../../stream/mod.ts";
import { type Reply, respondFailure } from "../reply.ts";
import { RESPONSE_SECONDS } from "./access.ts";
import { BEAT_MS } from "./copy.ts";
import { keyOf } from "./fields.ts";
import { change, endOf, ResponseWriter, STORED_TYPE } from "./writer.ts";

/** How long a stop waits for a request that it has overtaken. */
const EARLY_STOP_SECONDS = 600;
const HEAD_BYTES_MAX = 4_096;

/** How far an attempt is. With `interrupted`, its node has failed before there was a response. */
export type Progress =
  | { readonly phase: "none" }
  | { readonly phase: "waiting" | "stopped" | "interrupted"; readonly incarnation: string }
  | { readonly phase: "begun"; readonly incarnation: string; readonly head: string };

/** The stream of an attempt. Its methods return a {@linkcode Reply} if they fail. */
export class Attempt {
  /** The id of its answer. */
  readonly id: string;
  readonly key: StreamKey;
  readonly #streams: Streams;

  constructor(streams: Streams, id: string) {
    this.#streams = streams;
    this.id = id;
    this.key = `${keyOf(id)}/attempt`;
  }

  async progress(): Promise<Progress | Reply> {
    const request = {
      key: this.key,
      from: "start",
      maxBytes: HEAD_BYTES_MAX,
      touch: true,
    } as const;
    const read = this.#streams.read(request);
    // The data of a local read must be taken at once.
    const found = read instanceof Promise ? await read : read;
    if ("unavailable" in found) return respondFailure(found);
    if (!("plan" in found)) return { phase: "none" };
    const { facts, slices } = found.plan, { incarnation } = facts;
    const end = endOf(facts) ?? "waiting";
    if (end !== "complete") return { phase: end, incarnation };
    return { phase: "begun", incarnation, head: new TextDecoder().decode(joinSlices(slices)) };
  }

  /** Returns the right to send the request; undefined if somebody else was faster. */
  async claim(clock: Clock): Promise<Claim | undefined | Reply> {
    const incarnation = await this.#create(RESPONSE_SECONDS);
    if (typeof incarnation !== "string") return incarnation;
    const writer = new ResponseWriter(this.#streams, clock, this.key, incarnation);
    return new Claim(writer, clock, () => this.forget(incarnation));
  }

  /** Stops it unless its answer has begun. Returns false if it has changed since `progress`. */
  async stop(progress: Progress): Promise<boolean | Reply> {
    const mark = { closed: true, streamSeq: "stopped" };
    if (progress.phase === "none") {
      const created = await this.#create(EARLY_STOP_SECONDS, mark);
      return typeof created === "object" ? created : created !== undefined;
    }
    const result = await this.#streams.append(change(this.key, progress.incarnation, mark));
    if ("unavailable" in result) return respondFailure(result);
    return "ok" in result && result.ok === "appended";
  }

  /** Frees the name. @param incarnation only if it still belongs to this attempt */
  async forget(incarnation?: string): Promise<undefined | Reply> {
    const result = await this.#streams.delete({ type: "delete", key: this.key, incarnation });
    return "unavailable" in result ? respondFailure(result) : undefined;
  }

  /** Returns the incarnation; undefined if the stream exists. */
  async #create(ttlSeconds: number, mark = {}): Promise<string | undefined | Reply> {
    const settings = { key: this.key, contentType: STORED_TYPE, ttlSeconds, closed: false };
    const result = await this.#streams.create({ type: "create", ...settings, ...mark }, "make");
    if ("ok" in result) return result.ok === "created" ? result.facts.incarnation : undefined;
    const exists = "refused" in result && result.refused === "stream_exists";
    return exists ? undefined : respondFailure(result);
  }
}

/** An attempt whose request this node sends. It must be ended with `begin()` or `release()`. */
export class Claim {
  readonly #writer: ResponseWriter;
  readonly #forget: () => Promise<unknown>;
  readonly #lost = new AbortController();
  readonly #over = new AbortController();
  readonly #beating: Promise<void>;

  constructor(writer: ResponseWriter, clock: Clock, forget: () => Promise<unknown>) {
    this.#writer = writer;
    this.#forget = forget;
    this.#beating = this.#beat(clock).catch((reason) => this.#lost.abort(reason));
  }

  /** Aborted when somebody has stopped or deleted the attempt, or it can't be stored. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Stores that the answer has begun. Returns false if it is too late. */
  async begin(head: string): Promise<boolean> {
    await this.#stopBeating();
    if (!await this.#writer.closeWith(new TextEncoder().encode(head))) this.#lost.abort();
    return !this.signal.aborted;
  }

  /** Frees the name, unless the attempt was stopped. */
  async release(): Promise<void> {
    await this.#stopBeating();
    if (await this.#writer.write() === "go on") await this.#forget();
    else this.#lost.abort();
  }

  #stopBeating(): Promise<void> {
    this.#over.abort();
    return this.#beating;
  }

  async #beat(clock: Clock): Promise<void> {
    for (const { signal } = this.#over;;) {
      await pause(clock, BEAT_MS, signal);
      if (signal.aborted) return;
      if (await this.#writer.write() !== "go on") return this.#lost.abort();
    }
  }
}
