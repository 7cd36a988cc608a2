/**
 * Reads the bodies of responses, and notices when they stall.
 *
 * @module
 */

import { onAbort, raceWithTimeout } from "../abort.ts";
import { joinBytes } from "../encoding/content.ts";
import { causeOf, readResponse, streamOf, throwIfAborted } from "../runtime.ts";
import { type Chunks, NO_BYTES, Reply } from "./reply.ts";

/** The time limit for a body whose progress isn't monitored. */
export const BODY_MS_MAX = 10_000;
/** Timers stop while a machine sleeps, so counting short ones measures how long it was awake. */
export const TICK_MS = 5_000;
/** The server or a slow connection can pause for 10 seconds during a response. */
const SILENT_TICKS_MAX = 2;

/** A body has stalled, or its connection broke. `fetch` reports that as a `TypeError`, too. */
export class BrokenBody extends TypeError {
  constructor(cause?: unknown) {
    super(cause === undefined ? "the response broke off" : causeOf(cause), { cause });
  }
}

/** Returns the chunks of a response. Without streams, there is only one. */
export function chunksOf(response: Response): Chunks {
  const reader = streamOf(response)?.getReader();
  if (reader) {
    return {
      read: async () => (await reader.read()).value,
      cancel: () => void reader.cancel().catch(() => {}),
    };
  }
  const rest = [response];
  return {
    async read() {
      const buffer = await rest.pop()?.arrayBuffer();
      return buffer && new Uint8Array(buffer);
    },
    cancel() {},
  };
}

/** A body that fails after an abort, or when no chunk was read for a while. */
export class MonitoredBody implements Chunks {
  readonly #chunks: Chunks;
  readonly #control: AbortController;
  readonly #timer: ReturnType<typeof setInterval>;
  readonly #forgetAbort: () => void;
  #silentTicks = 0;
  #state: "open" | "complete" | "cancelled" = "open";

  /** @param control aborts the request of the response */
  constructor(response: Response, control: AbortController, signal: AbortSignal | undefined) {
    this.#chunks = chunksOf(response);
    this.#control = control;
    // One timer for all chunks, since there can be thousands.
    this.#timer = setInterval(() => {
      this.#silentTicks++;
      if (this.#silentTicks > SILENT_TICKS_MAX) this.cancel();
    }, TICK_MS);
    this.#forgetAbort = onAbort(signal, () => this.cancel());
  }

  async read(): Promise<Uint8Array | undefined> {
    const chunk = await this.#chunks.read().catch((cause) => {
      const wasCancelled = this.#state === "cancelled";
      this.cancel();
      throw new BrokenBody(wasCancelled ? undefined : cause);
    });
    if (this.#state === "cancelled") throw new BrokenBody();
    this.#silentTicks = 0;
    if (!chunk) this.#end("complete");
    return chunk;
  }

  async readAll(): Promise<Uint8Array<ArrayBuffer>> {
    const chunks: Uint8Array[] = [];
    for (let chunk = await this.read(); chunk; chunk = await this.read()) chunks.push(chunk);
    return joinBytes(chunks);
  }

  cancel(): void {
    if (this.#state !== "open") return;
    this.#end("cancelled");
    this.#control.abort();
    this.#chunks.cancel();
  }

  #end(state: "complete" | "cancelled"): void {
    this.#state = state;
    clearInterval(this.#timer);
    this.#forgetAbort();
  }
}

/**
 * Reads a whole body within {@linkcode BODY_MS_MAX}, which is cheaper than monitoring it.
 *
 * @throws {BrokenBody} also after an abort
 */
export async function readBody(
  response: Response,
  signal: AbortSignal | undefined,
): Promise<Uint8Array<ArrayBuffer>> {
  if (response.body === null) return NO_BYTES;
  let bytes: Uint8Array<ArrayBuffer> | undefined;
  try {
    throwIfAborted(signal);
    bytes = await raceWithTimeout(BODY_MS_MAX, [readResponse(response)], signal);
  } catch (cause) {
    throw new BrokenBody(cause);
  }
  if (!bytes) throw new BrokenBody();
  return bytes;
}

/** Closes a response that nobody reads. */
export function discard(response: Response | Reply | undefined): void {
  if (response && !(response instanceof Reply)) streamOf(response)?.cancel().catch(() => {});
}
