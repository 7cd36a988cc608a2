/**
 * Where the node listens for clients. The options don't settle that: the port can be 0, and
 * `node.listen()` can choose another address after the shards have started. So their threads share
 * it in memory.
 *
 * @module
 */

import { isLoopback } from "../protocol/mod.ts";

/** Holds the port, and whether the host is on loopback. A structured clone shares it. */
export type SharedAddress = Int32Array;

interface Address {
  readonly hostname: string;
  readonly port: number;
}

const [PORT, ON_LOOPBACK] = [0, 1];

/** Creates a {@linkcode SharedAddress}. */
export function shareAddress(address: Address): SharedAddress {
  const shared = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
  setAddress(shared, address);
  return shared;
}

/** Changes the address for all threads. */
export function setAddress(shared: SharedAddress, { hostname, port }: Address): void {
  Atomics.store(shared, PORT, port);
  Atomics.store(shared, ON_LOOPBACK, Number(isLoopback(hostname)));
}

/** The port of an address. */
export function portOf(shared: SharedAddress): number {
  return Atomics.load(shared, PORT);
}

/** Whether only this machine can connect to an address. */
export function isOnLoopback(shared: SharedAddress): boolean {
  return Atomics.load(shared, ON_LOOPBACK) === 1;
}
