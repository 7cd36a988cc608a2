/**
 * What a node tells a client about its address, so that operators can check their proxies.
 *
 * @module
 */

/** Path of {@linkcode ClientAddress}. */
export const CLIENT_ADDRESS_PATH = "/__ursula/address";

/** Whom the server takes for the sender of a request. */
export interface ClientAddress {
  /** The address for which limits count. Empty if the request didn't arrive over a connection. */
  readonly address: string;
  /** Whether a trusted proxy has named it. Otherwise, the connection comes from it. */
  readonly is_forwarded: boolean;
  /** Whether it is in `--trusted-proxy`. */
  readonly is_trusted_proxy: boolean;
  /** The addresses in `X-Forwarded-For` and `Forwarded` that the server has not believed. */
  readonly ignored: readonly string[];
}
