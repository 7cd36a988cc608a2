import type { Clock } from "../../io/mod.ts";
import { decodeValue, encodeValue } from "../../shard/rpc/sent_values.ts";
import {
  byteString,
  type Field,
  flag,
  key,
  list,
  record,
  text,
} from "../../stream/codec/fields.ts";
import type { StreamKey } from "../../stream/mod.ts";

/** A message that is never stored. */
export interface Signal {
  readonly key: StreamKey;
  /** Of the stream. A new one at the same path doesn't get it. */
  readonly incarnation: string;
  readonly channel: string;
  /** Whether the bytes are text in UTF-8. */
  readonly isText: boolean;
  readonly bytes: Uint8Array;
}

const signals: Field<readonly Signal[]> = list(
  record({ key, incarnation: text, channel: text, isText: flag, bytes: byteString }),
);

/** Most bytes on their way to a shard or node. If it is slower than that, it misses signals. */
const UNDER_WAY_BYTES_MAX = 1 << 20;
/** What a signal takes besides its bytes. */
const SIGNAL_BYTES = 256;

/** Decodes signals that an {@linkcode Outlet} has sent. @throws MalformedCall */
export function readSignals(batch: Uint8Array): readonly Signal[] {
  return decodeValue(signals, batch, "signals");
}

/** Sends signals to another shard or node, those of a turn together. */
export class Outlet {
  readonly #clock: Pick<Clock, "defer">;
  readonly #send: (batch: Uint8Array) => Promise<unknown>;
  #waiting: Signal[] = [];
  #bytes = 0;

  /**
   * @param send copies the signals before it returns. The promise resolves when they have arrived, or
   * are lost
   */
  constructor(clock: Pick<Clock, "defer">, send: (batch: Uint8Array) => Promise<unknown>) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Sends a signal at the end of the turn, unless too much is under way. */
  add(signal: Signal): void {
    if (this.#bytes > UNDER_WAY_BYTES_MAX) return;
    this.#bytes += signal.bytes.length + SIGNAL_BYTES;
    this.#waiting.push(signal);
    if (this.#waiting.length === 1) this.#clock.defer(() => this.#flush());
  }

  #flush(): void {
    const batch = this.#waiting;
    this.#waiting = [];
    const bytes = batch.reduce((sum, { bytes }) => sum + bytes.length + SIGNAL_BYTES, 0);
    const arrived = () => void (this.#bytes -= bytes);
    this.#send(encodeValue(batch)).then(arrived, arrived);
  }
}
