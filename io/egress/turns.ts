import type { Owner } from "../fair_queue.ts";
import { type Leave, Places } from "../places.ts";

/** What a bucket, and one of its folders, can have of all requests. */
const BUCKET_PART = 7 / 8, FOLDER_PART = 3 / 4;

/**
 * Limits the number of requests at the same time. The owners of the others take turns, and none can
 * fill all places with requests to receivers that don't respond.
 */
export class Turns {
  readonly #all: Places;
  readonly #mostPerHost: number;
  readonly #hosts = new Map<string, Places>();

  /**
   * @param most number of requests in total
   * @param mostPerHost number of requests to one host. Requests to other hosts overtake those that
   * wait for it. Otherwise, a receiver that no longer responds would delay all of them.
   */
  constructor(most: number, mostPerHost: number) {
    this.#all = new Places([1, BUCKET_PART, FOLDER_PART].map((part) => Math.ceil(most * part)));
    this.#mostPerHost = mostPerHost;
  }

  /** Waits for a turn, and returns the function that ends it; undefined if the signal aborts first. */
  async begin(host: string, owner: Owner, signal?: AbortSignal): Promise<Leave | undefined> {
    const places = this.#hosts.get(host) ?? new Places([this.#mostPerHost]);
    this.#hosts.set(host, places);
    const leaveHost = await places.enter(owner, signal);
    const leaveAll = leaveHost && await this.#all.enter(owner, signal);
    const end = (): void => {
      leaveAll?.();
      leaveHost?.();
      if (places.isIdle && this.#hosts.get(host) === places) this.#hosts.delete(host);
    };
    return leaveAll === undefined ? void end() : end;
  }
}
