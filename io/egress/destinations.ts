import { resolveName } from "../dns.ts";
import type { Clock } from "../mod.ts";
import { type IpAddress, isLoopback, parseAddress, specialAddress } from "./addresses.ts";
import { AllowedTargets, type WebhookAllowList } from "./allow_list.ts";
import type { WebhookFailure, WebhookFailureKind } from "./mod.ts";

const URL_LENGTH_MAX = 2048;
/**
 * Time for {@linkcode Destinations.check}, for which a client waits. A resolver asks the next name
 * server after 5 s.
 */
const CHECK_MS_MAX = 8_000;

/** Why a webhook can't be sent. The message becomes the detail of a {@linkcode WebhookFailure}. */
export class EgressError extends Error {
  readonly kind: WebhookFailureKind;
  override name = "EgressError";
  constructor(kind: WebhookFailureKind, message: string) {
    super(message);
    this.kind = kind;
  }
}

/** What webhooks can reach. */
export interface DestinationOptions {
  /** Opens addresses that aren't public. */
  readonly allow: WebhookAllowList;
  /**
   * Whether webhooks can reach this machine, also by `http://`. Only if no other machine can reach the
   * server: whoever can create subscriptions is on this machine then.
   */
  readonly isDevelopment: boolean;
  /** Whether the operator has named the URLs, so that they can also begin with `http://`. */
  readonly areNamed?: boolean;
  /** The addresses of a host, such as {@linkcode resolveHost}. Rejects if there is none. */
  readonly resolve: (hostname: string) => Promise<readonly string[]>;
  readonly clock: Pick<Clock, "setTimer">;
}

/** Asks the system, which also knows `/etc/hosts`. */
export async function resolveHost(hostname: string): Promise<readonly string[]> {
  return (await resolveName(hostname, "user")).addresses;
}

/** Decides which URLs and addresses webhooks can reach. */
export class Destinations {
  readonly #options: DestinationOptions;
  readonly #allowed: AllowedTargets;

  constructor(options: DestinationOptions) {
    this.#options = options;
    this.#allowed = new AllowedTargets(options.allow);
  }

  /**
   * Whether webhooks can reach a URL now. Returns the reason if they can't. A later connection decides
   * again, because addresses change.
   *
   * @param find throws if there is no address to connect to
   */
  async check(
    text: string,
    find: (url: URL) => Promise<unknown> = (url) => this.addressesOf(url),
  ): Promise<WebhookFailure | undefined> {
    const { promise: late, reject } = Promise.withResolvers<never>();
    const timer = this.#options.clock.setTimer(CHECK_MS_MAX, () => {
      reject(new EgressError("unresolved", "the name server doesn't respond"));
    });
    try {
      await Promise.race([late, find(this.parse(text))]);
      return undefined;
    } catch (reason) {
      if (!(reason instanceof EgressError)) throw reason;
      return { failure: reason.kind, detail: reason.message };
    } finally {
      timer.cancel();
    }
  }

  /** Checks everything but the addresses. @throws EgressError */
  parse(text: string): URL {
    if (text.length > URL_LENGTH_MAX) {
      throw refused(`the URL is longer than ${URL_LENGTH_MAX} characters`);
    }
    const url = URL.parse(text);
    if (url === null) throw refused("the URL is not valid");
    const isHttp = url.protocol === "http:" && this.#options.isDevelopment;
    if (url.protocol !== "https:" && !isHttp) throw refused("the URL must begin with https://");
    if (url.username + url.password !== "") {
      throw refused("the URL must not contain a user name or password");
    }
    // Lower ports belong to other services. Some, such as mail servers, could take a request for
    // commands. A URL has no port if it is the default of its scheme.
    if (url.port !== "" && Number(url.port) < 1024) {
      throw refused(`port ${url.port} is not allowed: use the default port, or one from 1024`);
    }
    return url;
  }

  /**
   * Resolves the host, once. Returns its addresses if webhooks can reach all of them: an attacker
   * could add a private address to a public one. @throws EgressError
   */
  async addressesOf(url: URL): Promise<readonly IpAddress[]> {
    const host = url.hostname.replace(/^\[|\]$/g, "");
    const literal = parseAddress(host);
    const addresses = literal === undefined ? await this.#resolve(url) : [literal];
    for (const address of addresses) {
      const isLocal = this.#options.isDevelopment && isLoopback(address);
      if (isLocal) continue;
      if (url.protocol === "http:" && !this.#options.areNamed) {
        throw refused("http:// only works for this machine: use https://");
      }
      const special = specialAddress(address);
      const isOpen = special === undefined || this.#allowed.hasHost(url.hostname) ||
        this.#allowed.hasAddress(address);
      if (isOpen) continue;
      throw refused(`${host} ${literal === undefined ? "resolves to" : "is"} ${special.what}`);
    }
    return addresses;
  }

  /** Whether the operator has opened the host of a URL, whatever it resolves to. */
  allowsAnyAddress({ hostname }: URL): boolean {
    return this.#allowed.hasHost(hostname);
  }

  async #resolve(url: URL): Promise<readonly IpAddress[]> {
    let found: readonly string[];
    try {
      found = await this.#options.resolve(url.hostname);
    } catch {
      throw unresolved(url);
    }
    if (found.length === 0) throw unresolved(url);
    return found.map((text) => {
      const address = parseAddress(text);
      // Such as a link-local address with its zone.
      if (address === undefined) throw refused(`${url.hostname} resolves to a special address`);
      return address;
    });
  }
}

function refused(detail: string): EgressError {
  return new EgressError("refused", detail);
}

function unresolved({ hostname }: URL): EgressError {
  return new EgressError("unresolved", `no address found for ${hostname}`);
}
