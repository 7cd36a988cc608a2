/**
 * The writing half of an app. Each message is a JSON string that begins with a unique label.
 *
 * @module
 */

import type { Stream } from "../../../client/mod.ts";
import type { Reply } from "../../../client/transport/reply.ts";
import type { ServerRequest } from "../../../client/transport/request.ts";
import { unless } from "../features/caller.ts";
import { oneOf } from "../plan.ts";
import type { Cluster } from "./cluster.ts";
import { BUCKET, NAMES } from "./plan.ts";
import type { Scene } from "./scene.ts";

/** Workers give up a `bad` job. `soon` and `never` are scheduled messages. */
export type Kind = "job" | "large" | "bad" | "soon" | "never";

const KINDS: readonly Kind[] = ["job", "job", "job", "job", "bad", "soon", "soon", "never"];
/** So many messages with this padding take more than one step of a copy, also of a published one. */
const LARGE_MESSAGES = 6;
const PADDING = " ".padEnd(750_000, "x");
const SOON_MS_MAX = 2_000;
const NEVER = "2200-01-01T00:00:00Z";

/** An append that was acknowledged. */
export interface Append {
  readonly name: string;
  readonly label: string;
}

/** A message without its padding. */
export function labelOf(message: string): string {
  return message.split(" ", 1).join();
}

/** Whether a label is that of a message of one of these kinds. */
export function isKind(label: string, ...kinds: Kind[]): boolean {
  return kinds.some((kind) => label.startsWith(kind));
}

/** Writes to the streams of one bucket in one cluster. */
export class App {
  readonly scene: Scene;
  readonly cluster: Cluster;
  readonly bucket: string;
  readonly appends: Append[] = [];

  constructor(scene: Scene, cluster: Cluster, bucket = BUCKET) {
    this.scene = scene;
    this.cluster = cluster;
    this.bucket = bucket;
  }

  /** The name of a stream for `ursulactl`. */
  pathOf(name: string): string {
    return `/${this.bucket}/${name}`;
  }

  stream(name: string): Stream<string> {
    const options = { contentType: "application/json" };
    return this.cluster.ursula.stream(`${this.bucket}/${name}`, options);
  }

  send(name: string, request: ServerRequest): Promise<Reply> {
    return this.cluster.connection.send(this.pathOf(encodeURIComponent(name)), request);
  }

  /** Returns a function that appends as a new producer, unless the stream is missing or closed. */
  producer(name: string): (kind?: Kind) => Promise<void> {
    const { scene } = this, id = scene.label("producer");
    let seq = 0;
    return async (kind = oneOf(scene.random, KINDS)) => {
      const label = scene.label(kind);
      const headers = {
        "content-type": "application/json",
        "producer-id": id,
        "producer-epoch": 0,
        "producer-seq": seq,
        ...kind === "soon" && { "stream-delay": scene.random.below(SOON_MS_MAX) / 1000 },
        ...kind === "never" && { "stream-deliver-at": NEVER },
      };
      const body = JSON.stringify(kind === "large" ? label + PADDING : label);
      const request = { method: "POST", headers, body };
      scene.requests.set(label, request);
      if (!await unless(/_not_found|stream_closed/, this.send(name, request))) return;
      seq++;
      this.appends.push({ name, label });
      scene.site.trace.line(`the ${this.cluster.name} has stored ${label} in ${name}`);
    };
  }

  /** Appends a few messages to each of these streams. @param kind random by default */
  async write(names: readonly string[], kind?: Kind): Promise<void> {
    await Promise.all(names.map(async (name) => {
      const append = this.producer(name);
      for (let left = 1 + this.scene.random.below(3); left > 0; left--) await append(kind);
    }));
  }

  /** Appends more than a copy sends in one request, if the plan has a large stream. */
  async writeLarge(): Promise<void> {
    if (this.scene.plan.strain !== "large") return;
    const append = this.producer(NAMES[0]);
    for (let left = LARGE_MESSAGES; left > 0; left--) await append("large");
  }

  /** Waits until no stream will change by itself. */
  awaitScheduled(): Promise<void> {
    return this.scene.untilNone("scheduled messages don't appear", async () => {
      const lists = await Promise.all(
        NAMES.map((name) => unless(/_not_found/, Array.fromAsync(this.stream(name).waiting()))),
      );
      return lists.flatMap((list) => list ?? []).filter(({ held }) => !held)
        .flatMap(({ messages }) => messages).filter((label) => isKind(label, "soon"));
    });
  }
}
