import { crc32 } from "node:zlib";
import type { Owner } from "../fair_queue.ts";
import { FairSemaphore, type Release } from "../fair_semaphore.ts";
import { Allowance, type SharedLimit } from "../shared_limit.ts";

/** The largest fractions of all request slots that a single bucket or a single folder may use. */
const BUCKET_PART = 7 / 8, FOLDER_PART = 3 / 4;

/** Limits for the requests of all threads together: to all hosts, and to each. */
export interface SharedRequestLimits {
  readonly all?: SharedLimit | undefined;
  readonly hosts?: SharedLimit | undefined;
}

/**
 * Limits the number of concurrent requests. Waiting requests take turns by owner, and no owner can
 * fill all slots with requests to unresponsive receivers.
 */
export class RequestLimiter {
  readonly #all: FairSemaphore;
  readonly #mostPerHost: number;
  readonly #hostsLimit: SharedLimit | undefined;
  readonly #hosts = new Map<string, FairSemaphore>();

  /**
   * @param most the limit for all requests
   * @param mostPerHost the limit for one host. Requests to other hosts overtake those that wait for
   * a full host, so that an unresponsive receiver doesn't delay all requests.
   */
  constructor(most: number, mostPerHost: number, shared: SharedRequestLimits = {}) {
    this.#all = new FairSemaphore(
      [1, BUCKET_PART, FOLDER_PART].map((part) => Math.ceil(most * part)),
      undefined,
      new Allowance(most, shared.all),
    );
    this.#hostsLimit = shared.hosts;
    this.#mostPerHost = mostPerHost;
  }

  /** Waits for a slot, and returns its release function; undefined if the signal aborts first. */
  async begin(host: string, owner: Owner, signal?: AbortSignal): Promise<Release | undefined> {
    const places = this.#hosts.get(host) ?? this.#placesAt(host);
    this.#hosts.set(host, places);
    const leaveHost = await places.acquire(owner, signal);
    const leaveAll = leaveHost && await this.#all.acquire(owner, signal);
    const end = (): void => {
      leaveAll?.();
      leaveHost?.();
      if (places.isIdle && this.#hosts.get(host) === places) this.#hosts.delete(host);
    };
    return leaveAll === undefined ? void end() : end;
  }

  #placesAt(host: string): FairSemaphore {
    const most = this.#mostPerHost;
    return new FairSemaphore([most], undefined, new Allowance(most, this.#hostsLimit, crc32(host)));
  }
}
