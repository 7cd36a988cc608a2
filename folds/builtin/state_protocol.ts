import { FoldError } from "../reducer.ts";
import { compactedChanges } from "./compacted_changes.ts";
import { ObjectChanges } from "./json_changes.ts";
import { JsonReducer } from "./json_reducer.ts";
import { isObject } from "./json_text.ts";
import { readMessage } from "./state_messages.ts";

/**
 * `state-protocol`: the state is an object with the values of each type by their keys:
 * `{"user":{"1":{…}}}`. It can also begin with the state of `compacted_changes.ts`.
 *
 * Other messages are skipped, as in `latest-by-key`.
 */
export class StateProtocol extends JsonReducer {
  #types = new ObjectChanges(false);

  constructor(state: Uint8Array) {
    super(state);
    if (isObject(this.before, 0)) return;
    const compacted = compactedChanges(this.before);
    if (compacted === undefined) {
      throw new FoldError("invalid_state", "the state isn't a JSON object");
    }
    for (const change of compacted.changes) this.apply(change);
  }

  protected apply(text: string): boolean {
    const message = readMessage(text);
    if (message === "reset") this.#types = new ObjectChanges(true);
    if (typeof message !== "object") return message !== undefined;
    const { type, key, value } = message;
    if (value === undefined) this.#types.objectAt(type).delete(key);
    else this.#types.objectAt(type).set(key, value);
    return true;
  }

  protected write(): string {
    return this.#types.write(this.before, 0);
  }
}
