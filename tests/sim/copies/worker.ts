import { GiveUp, type Subscription } from "../../../client/mod.ts";
import { unless } from "../features/caller.ts";
import { type App, isKind, labelOf } from "./app.ts";
import { BUCKET, NAMES } from "./plan.ts";

const LEASE_MS = 2_000;
const RESTART_MS = 500;

/** A call of a worker's function. */
export interface Run {
  readonly label: string;
  readonly id: string;
}

/** What is known of the jobs of a cluster, by their labels. */
export interface Jobs {
  /** The server has acknowledged their end. */
  readonly finished: ReadonlySet<string>;
  /** Those of the finished ones that have an open dead letter. */
  readonly failed: ReadonlySet<string>;
}

/** The working half of an app. */
export class Worker {
  readonly subscription: Subscription;
  readonly runs: Run[] = [];
  /** As of the last call of {@linkcode drain}. */
  jobs: Jobs = { finished: new Set(), failed: new Set() };
  /** Labels of bad jobs that it no longer gives up. */
  readonly mended = new Set<string>();
  readonly #app: App;
  #running: { readonly stop: AbortController; readonly ended: Promise<unknown> } | undefined;

  constructor(app: App) {
    this.#app = app;
    this.subscription = app.cluster.ursula.subscription("work");
  }

  /** Sets up the app, with finished, failed and usually open jobs. */
  async begin(): Promise<void> {
    const app = this.#app, { scene } = app;
    await Promise.all(NAMES.map((name) => app.stream(name).create()));
    await this.subscribe();
    await app.write(scene.some(NAMES, 0.9));
    await this.drain();
    if (scene.random.chance(0.7)) await this.stop();
    await app.writeLarge();
    await app.write(scene.some(NAMES, 0.7));
  }

  async subscribe(): Promise<void> {
    await this.subscription.create({
      pattern: `${BUCKET}/jobs/*`,
      wakeStream: this.#app.scene.plan.wakeStream,
      deadLetterStream: `${BUCKET}/dead`,
      leaseMs: LEASE_MS,
    });
  }

  start(): void {
    if (this.#running !== undefined) return;
    const stop = new AbortController();
    this.#running = { stop, ended: this.#app.scene.spawn(this.#work(stop.signal)) };
  }

  async stop(): Promise<void> {
    this.#running?.stop.abort();
    await this.#running?.ended;
    this.#running = undefined;
  }

  /** Starts the worker, and waits until it has nothing to do. */
  async drain(): Promise<void> {
    this.start();
    await this.#app.scene.untilNone("the worker doesn't finish", async () => {
      const labels = this.runs.map(({ label }) => label);
      const { messages } = await this.subscription.info() ?? {};
      if (messages?.waiting !== 0 || messages.running !== 0 || labels.length < this.runs.length) {
        return [JSON.stringify(messages ?? "no subscription")];
      }
      const finished = new Set([...this.jobs.finished, ...labels]);
      const failed = new Set([...finished].filter((label) => isKind(label, "bad")));
      this.jobs = { finished, failed: failed.difference(this.mended) };
      return [];
    });
  }

  /** A worker ends without its subscription or its wake stream. It is restarted, as by systemd. */
  async #work(signal: AbortSignal): Promise<void> {
    const { scene: { site }, cluster } = this.#app;
    while (!signal.aborted) {
      const working = this.subscription.consume<string>(({ message, id }) => {
        const label = labelOf(message);
        site.trace.line(`the ${cluster.name} runs ${label} as ${id}`);
        this.runs.push({ label, id });
        if (isKind(label, "bad") && !this.mended.has(label)) throw new GiveUp("it is bad");
      }, { signal, onError() {} });
      await unless(/_not_found/i, working);
      if (!signal.aborted) await site.pause(RESTART_MS);
    }
  }
}
