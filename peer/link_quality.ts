import type { Clock, LogLine } from "../io/mod.ts";

/**
 * A link is unstable if this many connections in a row ended within {@linkcode STABLE_MS}, although the
 * next one could be made within {@linkcode AT_ONCE_MS}.
 */
const BREAKS_MIN = 3;
const STABLE_MS = 20_000;
const AT_ONCE_MS = 500;
/** A link loses large packets if this many connections in a row ended before their probe's echo. */
const LOST_PROBES_MIN = 2;
/** Time between the probes of a link that works, while another link of one of its nodes doesn't. */
const PROBE_EVERY_MS = 5_000;

/**
 * Judges a link by how its connections end.
 *
 * A network with a wrong MTU lets handshakes and pings pass, and a connection hangs at its first long
 * message. So after each break, the next connection has to pass a probe.
 */
export class LinkQuality {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #name: string;
  readonly #log: LogLine;
  /** The peer's process in the last connection. If it has restarted, the network isn't at fault. */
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

  /** Whether connections break again and again, although the peer runs and can be reached. */
  get isUnstable(): boolean {
    return this.losesLargePackets || (this.#breaks >= BREAKS_MIN && !this.#hasLasted);
  }

  /** Stays set until a probe passes, or the peer restarts or can't be reached at all. */
  get losesLargePackets(): boolean {
    return this.#lostProbes >= LOST_PROBES_MIN;
  }

  get #hasLasted(): boolean {
    return this.#clock.monotonicMs() - this.#startedMs >= STABLE_MS;
  }

  /** @param isSuspect whether there is another reason for a probe than a break of this link */
  isProbeDue(isSuspect: boolean): boolean {
    if (this.#probe !== "none") return this.#probe === "due";
    return isSuspect && this.#clock.monotonicMs() - this.#probedMs >= PROBE_EVERY_MS;
  }

  noteDial(): void {
    this.#dialledMs = this.#clock.monotonicMs();
  }

  /** A handshake has succeeded. */
  noteStart(processId: string | undefined): void {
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

  /** A connection has ended. */
  noteEnd(): void {
    if (this.#hasLasted) this.#breaks = 0;
    this.#hasBroken = true;
    if (this.#probe === "sent" && ++this.#lostProbes === LOST_PROBES_MIN) {
      // mark: a link is found to lose large packets
      this.#log(`the link to ${this.#name} loses large packets; check the MTU`, "warn");
    }
    this.#probe = "none";
  }

  /** The peer can't be reached at all, or has restarted. */
  noteOutage(): void {
    this.#hasBroken = false;
    this.#breaks = this.#lostProbes = 0;
  }
}
