/**
 * Subscriptions that the owner creates, changes and deletes while unreliable workers use them. These
 * workers speak the protocol themselves, because the client would never do what they do. `model.ts`
 * has the rules.
 *
 * @module
 */

import { pause } from "../../../../io/mod.ts";
import { oneOf } from "../../plan.ts";
import { Caller } from "../caller.ts";
import { History } from "../history.ts";
import { ARRIVED_MS, LOOK_MS } from "../progress.ts";
import { BUCKET, type Scene, type Trait } from "../scene.ts";
import { type OfferedStream, SubscriptionModel } from "./model.ts";
import { request } from "./requests.ts";
import { Workers } from "./workers.ts";

type Pattern = readonly [pattern: string | undefined, matches: RegExp];

const PATTERNS: readonly Pattern[] = [
  ["scene/*", /^scene\/\d+$/],
  ["scene/1", /^scene\/1$/],
  ["brief/**", /^brief\//],
  ["*/*/deep/down", /^brief\/\d+\/deep\//],
  ["brief/**/down", /^brief\/\d+\/deep\//],
  ["*", /^_default\/\d+$/],
  // This matches a wake stream, whose own subscription must still come to rest.
  ["*/leased-1", /^$/],
  [undefined, /^$/],
];
const PATTERNS_IN_BUCKET: readonly Pattern[] = [
  ["*", /^scene\/\d+$/],
  ["**", /^scene\//],
  [undefined, /^$/],
];
const LEASE_MS = [1_000, 1_000, 2_000, 5_000];
/** Subscriptions without events must wake nobody for this time. */
const QUIET_MS = 2_000;

/** One subscription in the scene's bucket, and two for all buckets. */
export function leases(scene: Scene): Trait {
  const { random, world } = scene;
  const brief: History[] = [];
  const histories = (): History[] => [...scene.histories, ...brief];
  const keepers = [`${BUCKET}/`, "", ""].map((prefix, at) =>
    new Keeper(scene, histories, prefix, at)
  );

  /** Creates a stream with its messages, which is closed, or expires soon. Other traits don't see it. */
  async function createBrief(name: string, expires = false): Promise<void> {
    const history = new History(name, new Caller(world, "owner"), scene, scene.kind);
    brief.push(history);
    history.add([1, 2]);
    history.isEnded = expires;
    const end = history.isEnded ? { "stream-ttl": 1 + random.below(4) } : { "stream-closed": true };
    const { headers } = await history.owner.connect().send(`/v1/stream/${name}`, {
      method: "PUT",
      headers: { "content-type": "application/json", ...end },
      body: "[1,2]",
    });
    history.owner.incarnation = headers.get("stream-incarnation") ?? undefined;
    history.stored = history.messages.length;
  }

  return {
    async begin() {
      for (const keeper of keepers) await keeper.begin();
    },
    actions: {
      "change a subscription": () => oneOf(random, keepers).change(),
      "link or unlink it": (history) => oneOf(random, keepers).relink(history),
      async "create a short-lived stream"() {
        const at = brief.length;
        const name = oneOf(random, [`brief/${at}`, `brief/${at}/deep/down`, `_default/${at}`]);
        if (random.chance(0.3)) await createBrief(name, random.chance(0.5));
      },
    },
    async audit() {
      if (!scene.signal.aborted) {
        await Promise.all(keepers.map((keeper) => keeper.audit(createBrief)));
      }
    },
  };
}

/** Creates, changes and deletes the subscriptions with one id. */
class Keeper {
  readonly #scene: Scene;
  readonly #histories: () => readonly History[];
  readonly #prefix: string;
  readonly #url: string;
  readonly #wakeStream: string;
  readonly #workers: Workers;
  readonly #webhook: string | undefined;
  #current: { readonly model: SubscriptionModel; readonly body: object } | undefined;

  constructor(scene: Scene, histories: () => readonly History[], prefix: string, number: number) {
    this.#scene = scene;
    this.#histories = histories;
    this.#prefix = prefix;
    this.#url = `/${prefix || "v1/stream/"}__ds/subscriptions/leased-${number}`;
    this.#wakeStream = `wakes/leased-${number}`;
    this.#workers = new Workers(scene, this.#url);
    this.#webhook = scene.world.receive?.((webhook) => this.#workers.receive(webhook));
  }

  async begin(): Promise<void> {
    const scene = this.#scene;
    await scene.clerk.ursula.stream(this.#wakeStream).create();
    scene.spawn(this.#workers.followWakes(this.#wakeStream));
    scene.spawn(this.#workers.claimUnasked());
    await this.#create();
  }

  /** Creates or deletes the subscription, or checks that repeating its request changes nothing. */
  async change(): Promise<void> {
    if (this.#current === undefined) await this.#create();
    else if (this.#scene.random.chance(0.25)) await this.#delete();
    else await this.#send("PUT", "", [200], this.#current.body);
  }

  async relink(history: History): Promise<void> {
    const model = this.#current?.model ?? await this.#create(),
      path = history.name.slice(this.#prefix.length);
    model.noteDeleted(this.#scene.histories);
    if (this.#scene.random.chance(0.6)) {
      await model.link(
        [history.name],
        false,
        () => this.#send("POST", "/streams", [204], { streams: [path] }),
      );
    } else {
      model.unlink(history);
      await this.#send("DELETE", `/streams/${encodeURIComponent(path)}`, [204]);
    }
  }

  /** Without faults, old and new work must get done. Then nobody is woken, nor after the deletion. */
  async audit(write: (name: string) => Promise<void>): Promise<void> {
    const { clock } = this.#scene.world, model = this.#current?.model ?? await this.#create();
    // Other traits are auditing the streams of the scene, so those must not change.
    const before = `probes/${this.#wakeStream}/before`, after = `probes/${this.#wakeStream}/after`;
    const streams = [before, after];
    if (this.#prefix === "") {
      await model.link(streams, false, () => this.#send("POST", "/streams", [204], { streams }));
    }
    await write(before);
    for (const untilMs = performance.now() + ARRIVED_MS;; await pause(clock, LOOK_MS)) {
      const fromMs = performance.now(), text = await this.#send("GET", "", [200]);
      const { streams, workers }: { streams: OfferedStream[]; workers: number } = JSON.parse(text);
      if (workers === 0 && streams.every((one) => one.acked_offset === one.tail_offset)) {
        model.checkAtRest(streams, fromMs);
        break;
      }
      if (fromMs > untilMs) throw model.violation(`doesn't come to rest: ${text}`);
    }
    await pause(clock, QUIET_MS);
    const { newest } = model;
    await pause(clock, QUIET_MS);
    if (model.newest !== newest) throw model.violation("wakes workers without events");
    await this.#delete();
    await write(after);
    await pause(clock, QUIET_MS);
    if (model.newest !== newest) throw model.violation("wakes workers after it was deleted");
  }

  async #create(): Promise<SubscriptionModel> {
    const { random, living } = this.#scene, prefix = this.#prefix, { models } = this.#workers;
    const [pattern, matches] = oneOf(random, prefix === "" ? PATTERNS : PATTERNS_IN_BUCKET);
    const names = living.filter(() => random.chance(0.2)).map(({ name }) => name);
    if (pattern === undefined && names.length === 0) names.push(`${BUCKET}/0`);
    const isParallel = random.chance(0.3);
    // A wake stream in the scene's bucket would get its folds and limits.
    const delivery = prefix === "" && random.chance(0.8)
      ? { type: "pull-wake", wake_stream: this.#wakeStream }
      : { type: "webhook", webhook: { url: this.#webhook } };
    const body = {
      ...delivery,
      pattern,
      streams: names.map((name) => name.slice(prefix.length)),
      lease_ttl_ms: oneOf(random, LEASE_MS) + models.size,
      concurrency: isParallel ? 3 : undefined,
    };
    const model = new SubscriptionModel(
      { url: this.#url, prefix, pattern: matches, isParallel },
      this.#histories,
    );
    models.set(body.lease_ttl_ms, model);
    this.#current = { model, body };
    await model.link(names, true, () => this.#send("PUT", "", [200, 201], body));
    return model;
  }

  async #delete(): Promise<void> {
    await this.#send("DELETE", "", [204, 404]);
    if (this.#current !== undefined) this.#current.model.deletedMs = performance.now();
    await this.#send("GET", "", [404]);
    this.#current = undefined;
  }

  async #send(
    method: string,
    path: string,
    expected: readonly number[],
    body?: object,
  ): Promise<string> {
    const { status, text } = await request(this.#scene, method, this.#url + path, { body });
    if (body) this.#scene.world.trace.line(`${this.#url}${path} gets ${JSON.stringify(body)}`);
    if (expected.includes(status)) return text;
    throw this.#current?.model.violation(`responds to ${method} ${path} with ${status} ${text}`);
  }
}
