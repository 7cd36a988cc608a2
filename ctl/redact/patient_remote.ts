import { type Call, isOutage, Remote, type Reply } from "../copy/remote.ts";
import { CallError } from "../http.ts";
import { retrying } from "../retry.ts";

/** How long a request is repeated. */
const RETRY_MS_MAX = 60_000;

/**
 * Repeats requests during a failover or an overload. That is safe for the writes of a copy, because
 * each names the state that it expects. A redaction can't resume from its draft as a copy does,
 * because a match can span the place where it has stopped.
 */
export class PatientRemote extends Remote {
  readonly #nodeCount: number;
  #hasSucceeded = false;

  constructor(urls: readonly string[], token: string | undefined) {
    super(urls, token);
    this.#nodeCount = urls.length;
  }

  override async open(path: string, call?: Call): Promise<Reply> {
    const shouldRetry = (error: unknown, failures: number, ms: number): boolean => {
      if (!(error instanceof CallError) || !isOutage(error) && !error.isTransient) return false;
      // Don't wait for addresses that may be wrong.
      const isUnknown = error.status === 0 && !this.#hasSucceeded;
      return isUnknown ? failures < this.#nodeCount : ms < RETRY_MS_MAX;
    };
    const reply = await retrying(() => super.open(path, call), shouldRetry, this.#nodeCount);
    this.#hasSucceeded = true;
    return reply;
  }
}
