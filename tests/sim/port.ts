import type { Handler } from "../../http/handler.ts";
import type { Listener, ListenOptions } from "../../http/transport/mod.ts";
import { type Clock, pause } from "../../io/mod.ts";
import type { SimServer } from "./host.ts";

/** How long a stop waits for requests, as on a real port. */
const GRACE_MS = 5_000;
const LOOK_MS = 5;

/** An HTTP port: a listener for the process, and a server for simulated clients. */
export class SimPort implements Listener, SimServer {
  readonly hostname: string;
  readonly port: number;
  readonly shared = false;
  readonly handle: Handler;
  readonly awake: () => Promise<void>;
  /** Whether it accepts connections. */
  isOpen = true;
  readonly #clock: Clock;
  readonly #closed = Promise.withResolvers<void>();
  readonly closed: Promise<void> = this.#closed.promise;
  /** Requests that have no reply yet. */
  #requests = 0;

  constructor(handle: Handler, options: ListenOptions, clock: Clock, awake: () => Promise<void>) {
    this.hostname = options.hostname;
    this.port = options.port;
    this.awake = awake;
    this.#clock = clock;
    this.handle = async (request, arrival) => {
      this.#requests++;
      try {
        return await handle(request, arrival);
      } finally {
        this.#requests--;
      }
    };
  }

  renew(): Promise<void> {
    return Promise.resolve();
  }

  async stop(): Promise<void> {
    this.isOpen = false;
    const untilMs = this.#clock.monotonicMs() + GRACE_MS;
    // Even without requests, the last replies need a moment to leave.
    do await pause(this.#clock, LOOK_MS); while (
      this.#requests > 0 && this.#clock.monotonicMs() < untilMs
    );
    this.close();
  }

  /** Breaks all connections. */
  close(): void {
    this.isOpen = false;
    this.#closed.resolve();
  }
}
