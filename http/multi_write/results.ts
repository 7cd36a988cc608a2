import type { Timer } from "../../io/mod.ts";
import { CACHE_CONTROL, CONTENT_TYPE } from "../../protocol/mod.ts";
import type { SharedContext } from "../context.ts";
import type { Exchange } from "../exchange.ts";
import { type HeaderMap, NO_TRANSFORM, type Reply, respond } from "../reply.ts";
import type { Piece } from "../transport/outgoing.ts";

/**
 * How long a result is buffered while other items are pending. Usually all finish within this
 * time, and a response in one chunk is less work for both server and client.
 */
export const PATIENCE_MS = 20;
/** The approximate memory size of one item's result. */
const RESULT_BYTES = 256;
/** Results are free for the pacing of responses, so that they never queue behind downloads. */
const RESULTS_COST = 0;

const encoder = new TextEncoder();

/** The response to a multi-write: one line of JSON per item, in the order that the items finish. */
export class Results {
  readonly #context: Pick<SharedContext, "clock" | "outgoing">;
  readonly #exchange: Pick<Exchange, "reply">;
  readonly #count: number;
  #left: number;
  /** The result lines that haven't been sent yet. */
  #lines = "";
  /** Whether it is time to send the buffered lines. */
  #isDue = false;
  #timer: Timer | undefined;
  #hasBegun = false;
  /** Resolves the response stream's pending read, if there is one. */
  #give: ((piece: Piece) => void) | undefined;

  constructor(
    context: Pick<SharedContext, "clock" | "outgoing">,
    exchange: Pick<Exchange, "reply">,
    count: number,
  ) {
    this.#context = context;
    this.#exchange = exchange;
    this.#count = this.#left = count;
  }

  /** Whether all items have their result. */
  get isComplete(): boolean {
    return this.#left === 0;
  }

  /** Adds the result line for an item. `body` is only used for errors, where it is a string. */
  add(item: number, { status, headers, body }: Reply): void {
    const text = typeof body === "string" ? body : undefined;
    this.#lines += `${JSON.stringify({ item, status, headers, body: text })}\n`;
    if (--this.#left === 0) return this.#send();
    this.#timer ??= this.#context.clock.setTimer(PATIENCE_MS, () => this.#send());
  }

  #send(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#isDue = true;
    if (this.#hasBegun) return this.#offer();
    this.#hasBegun = true;
    const headers: HeaderMap = {
      [CONTENT_TYPE]: "application/x-ndjson",
      [CACHE_CONTROL]: `no-store, ${NO_TRANSFORM}`,
    };
    if (this.isComplete) return this.#exchange.reply(respond(200, headers, this.#take().piece));
    // Without this header, nginx would buffer the response until the last result.
    headers["x-accel-buffering"] = "no";
    const body = this.#context.outgoing.stream(
      this.#count * RESULT_BYTES,
      () =>
        new Promise((resolve) => {
          this.#give = resolve;
          this.#offer();
        }),
      RESULTS_COST,
    );
    this.#exchange.reply(respond(200, headers, body));
  }

  #offer(): void {
    const give = this.#give;
    if (give === undefined || !this.#isDue) return;
    this.#give = undefined;
    give(this.#take());
  }

  #take(): Piece {
    const piece = encoder.encode(this.#lines);
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#lines = "";
    this.#isDue = false;
    return { piece, isLast: this.isComplete };
  }
}
