/**
 * Writes a lot of data to a few streams. The data depends on the stream and the position, so it can
 * be checked without storing it.
 *
 * @module
 */

import { binaryContent } from "./content.ts";
import { append, compare, create } from "./operations.ts";
import { contentOf } from "./read_back.ts";
import { Requests, type Server } from "./requests.ts";
import { StreamModel } from "./stream_model.ts";

/** Options of {@linkcode Bulk}. */
export interface BulkOptions {
  readonly bucket: string;
  readonly streams: number;
  /** Total size of all streams. */
  readonly bytes: number;
  readonly messageBytesMax: number;
}

/** Some streams of random bytes. */
export class Bulk {
  readonly #models: readonly StreamModel[];
  readonly #bytesEach: number;

  constructor({ bucket, streams, bytes, messageBytesMax }: BulkOptions) {
    this.#bytesEach = bytes / streams;
    this.#models = Array.from({ length: streams }, (_, at) => {
      const path = `/v1/stream/${bucket}/s${at}`;
      return new StreamModel(path, path, binaryContent(messageBytesMax));
    });
  }

  /** Appends `bytes` more. Each message goes to the next node. */
  async write(nodes: readonly Server[]): Promise<void> {
    await Promise.all(this.#models.map(async (model, firstNode) => {
      const requests = new Requests({ nodes }, { firstNode }), end = model.tail + this.#bytesEach;
      if (model.incarnation === "") await create(requests, model);
      while (model.tail < end) await append(requests, model);
    }));
  }

  /** Reads and checks all data through a node. @throws Error if data is wrong or missing */
  async check(node: Server): Promise<void> {
    await Promise.all(this.#models.map(async (model) => {
      // Offsets aren't compared, because a recovery changes them.
      compare(node.url + model.path, await contentOf(node, model.path), model.body(0, model.tail));
    }));
  }
}
