/**
 * Clients with addresses of their own that append now and then, and read their streams live.
 *
 * @module
 */

import { pause } from "../../ctl/time.ts";
import { CONTENT_TYPE } from "./requests.ts";
import { Latencies, nowMicros, stamped, StampScanner } from "./stamp.ts";

const CLIENTS = 50;
const PAUSE_MS = 250;
const MESSAGE_BYTES = 64;
const SAMPLES_MAX = 1 << 16;
/** How long the last messages get to reach their readers. */
const DRAIN_MS = 200;
const HEADERS = { "content-type": CONTENT_TYPE };

/** What the clients have measured. */
export interface BystanderResult {
  readonly appends: Latencies;
  /** From the start of an append to its reader. */
  readonly deliveries: Latencies;
  readonly refused: number;
}

/** The clients of one server, with their open reads. */
export class Bystander implements AsyncDisposable {
  readonly #clients: { readonly url: string; readonly client: Deno.HttpClient }[];
  readonly #deliveries = new Latencies(SAMPLES_MAX);
  readonly #readers: ReadableStreamDefaultReader<Uint8Array>[] = [];

  /** @param base the URL to which the names of streams are appended */
  constructor(base: string) {
    this.#clients = Array.from({ length: CLIENTS }, (_, n) => ({
      url: `${base}bystander/${n}`,
      client: Deno.createHttpClient({ localAddress: `127.0.1.${n + 1}` }),
    }));
  }

  /** Creates the streams, and starts to read them. */
  async connect(): Promise<void> {
    for (const { url, client } of this.#clients) {
      await (await fetch(url, { method: "PUT", headers: HEADERS, client })).body?.cancel();
      const { body } = await fetch(`${url}?offset=now&live=sse`, { client });
      if (body === null) throw new Error("a live read has no body");
      void this.#read(body.getReader());
    }
  }

  /** Appends at a fixed rate until `work` has ended, whether or not the server keeps up. */
  async during(work: Promise<unknown>): Promise<BystanderResult> {
    const appends = new Latencies(SAMPLES_MAX), sent: Promise<void>[] = [];
    let refused = 0, isOver = false;
    const append = async (url: string, client: Deno.HttpClient): Promise<void> => {
      const sentMicros = nowMicros(), body = stamped(sentMicros, MESSAGE_BYTES);
      const response = await fetch(url, { method: "POST", headers: HEADERS, body, client });
      await response.body?.cancel();
      if (response.ok) appends.add(nowMicros() - sentMicros);
      else refused++;
    };
    this.#deliveries.clear();
    const loops = this.#clients.map(async ({ url, client }, n) => {
      for (await pause(PAUSE_MS * n / CLIENTS); !isOver; await pause(PAUSE_MS)) {
        sent.push(append(url, client));
      }
    });
    await Promise.all([work.finally(() => isOver = true), ...loops]);
    await Promise.all([...sent, pause(DRAIN_MS)]);
    return { appends, deliveries: this.#deliveries, refused };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#readers.map((reader) => reader.cancel()));
    for (const { client } of this.#clients) client.close();
  }

  async #read(reader: ReadableStreamDefaultReader<Uint8Array>): Promise<void> {
    const scanner = new StampScanner();
    this.#readers.push(reader);
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      // The scanner needs a spare byte.
      scanner.scan(Uint8Array.of(...next.value, 0), 0, next.value.length, this.#deliveries);
    }
  }
}
