import { isUnavailable, type Unavailable, UNKNOWN, unknownAsNoLeader } from "../../group/mod.ts";
import type { Clock, Random } from "../../io/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { submitUntilKnown } from "../routing/retry.ts";
import { createSigningKey, KeyRing, replaceSigningKey, type SigningKey } from "./keys.ts";

/** The group that stores the cluster's signing keys. */
const GROUP = 0;
/** How long keys are cached before they are read again, in case they were rotated. */
const FRESH_MS = 10_000;

/** The cluster's signing keys, which are created on first use. */
export class KeyStore {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #random: Random;
  #ring: KeyRing | undefined;
  #readMs = -Infinity;

  constructor(access: GroupAccess, clock: Clock, random: Random) {
    this.#access = access;
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * Returns the keys. The cached result can lack a key that another node created seconds ago.
   *
   * @param bypassesCache bypasses the cache
   */
  async get(bypassesCache = false): Promise<KeyRing | Unavailable> {
    const isFresh = this.#clock.monotonicMs() - this.#readMs < FRESH_MS;
    if (this.#ring !== undefined && isFresh && !bypassesCache) return this.#ring;
    const found = await this.#access.ask(GROUP, "keys", {});
    // Fall back to the cached keys, which stay valid for a day after a rotation.
    if (isUnavailable(found)) return this.#ring ?? found;
    if (found.keys !== "") return this.#use(JSON.parse(found.keys));
    return unknownAsNoLeader(await this.#replace(0, []));
  }

  /** Makes new keys. Old ones stay valid for a day. */
  async rotate(): Promise<KeyRing | Unavailable> {
    const found = await this.#access.ask(GROUP, "keys", {});
    if (isUnavailable(found)) return found;
    return await this.#replace(found.version, found.keys === "" ? [] : JSON.parse(found.keys));
  }

  async #replace(
    version: number,
    old: readonly SigningKey[],
  ): Promise<KeyRing | Unavailable> {
    const next = createSigningKey(this.#random);
    const keys = JSON.stringify(replaceSigningKey(old, next, this.#clock.wallMs()));
    const result = await submitUntilKnown(this.#access, this.#clock, GROUP, {
      type: "set_signing_keys",
      version,
      keys,
    });
    if (isUnavailable(result)) return result;
    // Read the keys back, because another node may have won the race to replace them.
    const found = await this.#access.ask(GROUP, "keys", {});
    if (isUnavailable(found) || found.keys === "") return UNKNOWN;
    return this.#use(JSON.parse(found.keys));
  }

  #use(keys: readonly SigningKey[]): KeyRing {
    this.#readMs = this.#clock.monotonicMs();
    return this.#ring = new KeyRing(keys);
  }
}
