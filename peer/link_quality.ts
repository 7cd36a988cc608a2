import type { Clock, LogLine } from "../io/mod.ts";

/**
 * A link is unstable if this many connections in a row broke within {@linkcode STABLE_MS}, although
 * each reconnect succeeded within {@linkcode AT_ONCE_MS}.
 */
const BREAKS_MIN = 3;
const STABLE_MS = 20_000;
const AT_ONCE_MS = 500;
/** A link counts as losing large packets once this many probes in a row got no echo. */
const LOST_PROBES_MIN = 2;
/**
 * Interval at which a working link is tested for the loss of large packets. This is only done while
 * one of its two nodes reports that it has a bad link.
 */
const PROBE_EVERY_MS = 5_000;

/**
 * Assesses the quality of a link from how its connections end.
 *
 * A network with a wrong MTU lets handshakes and pings pass, and a connection hangs at its first long
 * message. So after each break, the next connection has to pass a probe.
 */
export class LinkQuality {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #name: string;
  readonly #log: LogLine;
  /** The peer's last process id. If it changes, the peer restarted and the network is fine. */
  #processId: string | undefined;
  #dialledMs = 0;
  #startedMs = 0;
  /** Whether the last connection has ended, and no attempt has failed since. */
  #hasBroken = false;
  #breaks = 0;
  #probe: "none" | "due" | "sent" = "none";
  #probedMs = -Infinity;
  #lostProbes = 0;

  /** @param name of the peer, for the log */
  constructor(clock: Pick<Clock, "monotonicMs">, name: string, log: LogLine) {
    this.#clock = clock;
    this.#name = name;
    this.#log = log;
  }

  /** Whether connections break repeatedly, although the peer is running and reachable. */
  get isUnstable(): boolean {
    return this.losesLargePackets || (this.#breaks >= BREAKS_MIN && !this.#hasLasted);
  }

  /**
   * Whether several large test packets (probes) in a row got no reply. Stays true until a
   * probe gets through, or the peer restarts or can't be reached at all.
   */
  get losesLargePackets(): boolean {
    return this.#lostProbes >= LOST_PROBES_MIN;
  }

  /** Whether the current connection has yet to pass a probe. */
  get isProbing(): boolean {
    return this.#probe !== "none";
  }

  get #hasLasted(): boolean {
    return this.#clock.monotonicMs() - this.#startedMs >= STABLE_MS;
  }

  /**
   * Whether it is time to send a probe, which tests whether large packets get through.
   * @param isSuspect whether to probe periodically, even though this link hasn't broken
   */
  isProbeDue(isSuspect: boolean): boolean {
    if (this.#probe !== "none") return this.#probe === "due";
    return isSuspect && this.#clock.monotonicMs() - this.#probedMs >= PROBE_EVERY_MS;
  }

  noteDial(): void {
    this.#dialledMs = this.#clock.monotonicMs();
  }

  /** Records a successful handshake. */
  noteStart(processId: string): void {
    const isSame = processId === this.#processId;
    this.#processId = processId;
    this.#startedMs = this.#clock.monotonicMs();
    const isAtOnce = this.#hasBroken && this.#startedMs - this.#dialledMs < AT_ONCE_MS;
    this.#breaks = isAtOnce && isSame ? this.#breaks + 1 : 0;
    this.#probe = isSame ? "due" : "none";
    if (!isSame) this.#lostProbes = 0;
  }

  noteProbe(): void {
    this.#probe = "sent";
    this.#probedMs = this.#clock.monotonicMs();
  }

  noteEcho(): void {
    if (this.losesLargePackets) this.#log(`large packets reach ${this.#name} again`);
    this.#probe = "none";
    this.#lostProbes = 0;
  }

  /** Records the end of a connection. */
  noteEnd(): void {
    if (this.#hasLasted) this.#breaks = 0;
    this.#hasBroken = true;
    if (this.#probe === "sent" && ++this.#lostProbes === LOST_PROBES_MIN) {
      // mark: a link is found to lose large packets
      this.#log(`the link to ${this.#name} loses large packets; check the MTU`, "warn");
    }
    this.#probe = "none";
  }

  /** Resets the counters, because the peer is completely unreachable or has restarted. */
  noteOutage(): void {
    this.#hasBroken = false;
    this.#breaks = this.#lostProbes = 0;
  }
}
