import { joinSlices, type ReadRequest, type ReadResult } from "../../group/mod.ts";
import type { Feed, FeedReader, Seat } from "../../shard/mod.ts";
import { show } from "./check/path_model.ts";
import { takePlan } from "./requests.ts";
import type { SimNode } from "./sim_node.ts";
import { Violation } from "./violation.ts";
import { note, pause, type World } from "./world.ts";

/** How much a reader requests at once to catch up. */
const CATCH_UP_BYTES = 64 * 1024;
/** A tick every 50 ms records that watched streams are in use. The log has it a bit later. */
const TOUCHED_BEFORE_MS = 100;
/**
 * Events of a stream whose replicas are on other nodes arrive within this time. A replica without a
 * leader only notices that after a second.
 */
const EVENT_MS_MAX = 2_500;
/** Time until all readers of a feed have had their turn. */
const SWEEP_MS_MAX = 100;

/**
 * A live read, implemented like in the HTTP server: a normal read first, then the feed. If it
 * misses data, it reads again.
 */
export class LiveReader implements FeedReader {
  readonly node: SimNode;
  readonly #world: World;
  readonly #life: number;
  readonly #who: string;
  readonly #key: string;
  readonly #incarnation: string;
  #feed: Feed | undefined;
  #seat: Seat<FeedReader> | undefined;
  /** Position of the feed at the last turn, or when the reader joined. */
  #heard = 0;
  #offset: number;
  #over = false;
  readonly #beganMs: number;
  #catchingUp = false;

  private constructor(
    world: World,
    node: SimNode,
    who: string,
    key: string,
    incarnation: string,
    offset: number,
  ) {
    this.#world = world;
    this.node = node;
    this.#life = node.lives;
    this.#who = who;
    this.#key = key;
    this.#incarnation = incarnation;
    this.#offset = offset;
    this.#beganMs = world.clock.monotonicMs();
  }

  /**
   * Follows a stream for a while.
   *
   * @param start the position after a normal read
   */
  static async follow(
    world: World,
    node: SimNode,
    who: string,
    start: { key: string; incarnation: string; offset: number },
    durationMs: number,
  ): Promise<void> {
    const { key, incarnation, offset } = start;
    const feed = await node.call(async ({ streams }) => ({
      feed: await streams.watch(key, incarnation),
    }));
    if ("lost" in feed || feed.feed === undefined) return;
    const reader = new LiveReader(world, node, who, key, incarnation, offset);
    reader.#begin(feed.feed);
    await pause(world, durationMs);
    await reader.#end();
  }

  /** How long it has been reading, in ms. */
  get ageMs(): number {
    return this.#world.clock.monotonicMs() - this.#beganMs;
  }

  /** Whether it still waits for data from its process. */
  get waits(): boolean {
    return !this.#over && this.#isServed;
  }

  onTurn(): void {
    const feed = this.#feed;
    if (this.#over || feed === undefined) return;
    this.#guard(() => {
      const key = this.#key;
      this.#world.trace.line(
        `${this.#who} hears ${key} up to ${feed.position}${feed.closed ? " closed" : ""}`,
      );
      const hasEnd = feed.closed || feed.ended;
      if (feed.position < this.#heard || (feed.position === this.#heard && !hasEnd)) {
        throw new Violation("live", `${key}: a turn without news at ${this.#heard}`);
      }
      this.#heard = feed.position;
      while (this.#offset < feed.position) {
        const batch = feed.batchFrom(this.#offset, CATCH_UP_BYTES);
        if (batch === undefined) return this.#catchUp();
        if (batch.from !== this.#offset || batch.to <= batch.from || batch.to > feed.position) {
          throw new Violation("live", `${key}: ${batch.from}..${batch.to} after ${this.#offset}`);
        }
        this.#world.ledger.read(key, this.#incarnation, batch.from, batch.bytes, this.#who);
        this.#offset = batch.to;
      }
    });
  }

  onEnd(): void {
    if (this.#over || !this.#isServed) return;
    this.#guard(() => {
      this.#world.trace.line(`${this.#who} hears the end of ${this.#key}`);
      this.#leave();
      if (this.#world.mayBeDeaf(this.node)) return;
      const { namespace } = this.#world;
      const command = { type: "ended", incarnation: this.#incarnation } as const;
      namespace.end(namespace.begin(command, this.#key), { ended: true });
    });
  }

  /** Whether its process is running and isn't stopping. */
  get #isServed(): boolean {
    return this.node.lives === this.#life && !this.node.ending;
  }

  #begin(feed: Feed): void {
    this.#guard(() => {
      this.#feed = feed;
      this.#world.readers.add(this);
      this.#world.namespace.path(this.#key).hold(this.#incarnation);
      this.#seat = feed.add(this);
      this.#heard = feed.position;
      if (feed.ended) this.onEnd();
      else if (feed.position > this.#offset) this.#catchUp();
    });
  }

  /** Reads the data that it has missed. */
  #catchUp(): void {
    while (!this.#over && !this.#catchingUp && this.#offset < (this.#feed?.position ?? 0)) {
      const request: ReadRequest = {
        key: this.#key,
        from: this.#offset,
        maxBytes: CATCH_UP_BYTES,
        incarnation: this.#incarnation,
        touch: false,
      };
      const answer = this.node.runtime?.streams.read(request);
      if (answer === undefined) return;
      if (!(answer instanceof Promise)) {
        if (!this.#take(request, answer)) return;
        continue;
      }
      this.#catchingUp = true;
      answer.then((found) => {
        this.#catchingUp = false;
        if (this.#over || !this.#isServed) return;
        this.#guard(() => {
          if (this.#take(request, found)) this.#catchUp();
        });
      });
    }
  }

  /** Processes the result of a read. Returns false if there is no data. */
  #take(request: ReadRequest, answer: ReadResult): boolean {
    if (!("plan" in answer)) return false;
    takePlan(this.#world, this.#who, request, answer.plan);
    note(this.#world, this.#key, answer.plan.facts);
    this.#offset = answer.plan.next;
    return true;
  }

  /** Ends the read. By now, it must have received everything that is applied. */
  async #end(): Promise<void> {
    const feed = this.#feed;
    if (!this.waits || feed === undefined) return;
    const answer = await this.node.call(({ streams }) =>
      streams.read({
        key: this.#key,
        from: "now",
        maxBytes: 0,
        incarnation: this.#incarnation,
        touch: false,
      })
    );
    if (!this.waits || "lost" in answer) return;
    if (!("plan" in answer)) {
      // A read can overtake the sweep that tells the feed's readers about its end.
      if (feed.ended) await pause(this.#world, SWEEP_MS_MAX);
      if (!this.waits) return;
      // The leader of a fork's group may not be able to reach this node. Then the group doesn't
      // know here yet what the group of its path already knows.
      if (this.#world.mayBeDeaf(this.node)) return this.#leave();
      const said = JSON.stringify(answer);
      throw new Violation("live", `${this.#key} is over, and its readers do not know: ${said}`);
    }
    const { tail, closed } = answer.plan.facts;
    const isBehind = () => feed.position < tail || (closed && !feed.closed);
    // If another node has answered, because it has the only replica or this one had no leader, the
    // read may overtake the events.
    if (isBehind() && this.#world.plan.cluster !== undefined) {
      await pause(this.#world, EVENT_MS_MAX);
      if (!this.waits) return;
    }
    if (isBehind()) {
      throw new Violation("live", `${this.#key} is at ${tail}, its readers at ${feed.position}`);
    }
    // A single node responds immediately. In a cluster, there can be new data since the response.
    const isLone = this.#world.nodes.length === 1;
    if (isLone && (feed.position !== tail || feed.closed !== closed)) {
      throw new Violation("live", `${this.#key} is at ${tail}, its readers at ${feed.position}`);
    }
    const joined = joinSlices(answer.plan.slices);
    if (joined.length > 0) throw new Violation("live", `${show(answer)} brought bytes`);
    this.#leave();
  }

  #leave(): void {
    this.#over = true;
    this.#world.readers.delete(this);
    const untilMs = this.node.groupTimes().min - TOUCHED_BEFORE_MS;
    this.#world.namespace.path(this.#key).release(this.#incarnation, untilMs);
    if (this.#seat !== undefined) this.#feed?.remove(this.#seat);
  }

  /** Stores errors instead of throwing them, because the server would handle them. */
  #guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#over = true;
      this.#world.fail(error);
    }
  }
}
