import { FoldError } from "../reducer.ts";
import { ObjectChanges } from "./json_changes.ts";
import { JsonReducer } from "./json_reducer.ts";
import { isNull, isObject } from "./json_text.ts";
import { keyedMessageOf, type KeyOptions } from "./keyed_messages.ts";

/**
 * `latest-by-key`: messages are like `{"key":"anna","value":{"x":1}}`, and the state is an object with
 * the latest value of each key: `{"anna":{"x":1}}`. The value `null` deletes the key. A message can
 * have other members, which have no effect.
 *
 * Messages without a `value`, or without a usable `key`, are skipped. Otherwise, one bad
 * message would stop the fold permanently, because it can't be removed from the stream.
 */
export class LatestByKey extends JsonReducer {
  readonly #values = new ObjectChanges(false);
  readonly #options: KeyOptions;

  constructor(state: Uint8Array, options: KeyOptions = {}) {
    super(state);
    this.#options = options;
    if (isObject(this.before, 0)) return;
    throw new FoldError("invalid_state", "the state isn't a JSON object");
  }

  protected apply(text: string): boolean {
    const message = keyedMessageOf(text, this.#options);
    if (message === undefined) return false;
    const { key, value } = message;
    if (isNull(value, 0)) this.#values.delete(key);
    else this.#values.set(key, value);
    return true;
  }

  protected write(): string {
    return this.#values.write(this.before, 0);
  }
}
