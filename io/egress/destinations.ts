import { resolveName } from "../dns.ts";
import type { Clock } from "../mod.ts";
import {
  type IpAddress,
  isLoopback,
  parseAddress,
  parseHost,
  specialAddress,
} from "./addresses.ts";
import { AllowedTargets, type WebhookAllowList } from "./allow_list.ts";
import type { WebhookFailure, WebhookFailureKind } from "./mod.ts";

const URL_LENGTH_MAX = 2048;
/**
 * The timeout of {@linkcode Destinations.check}, during which a client waits. It is longer than the
 * 5 s after which a resolver tries the next name server.
 */
const CHECK_MS_MAX = 8_000;

const NEEDS_HTTPS = "the URL must begin with https://";

/** Why a webhook can't be sent. The message becomes the detail of a {@linkcode WebhookFailure}. */
export class EgressError extends Error {
  readonly kind: WebhookFailureKind;
  override name = "EgressError";
  constructor(kind: WebhookFailureKind, message: string) {
    super(message);
    this.kind = kind;
  }
}

/** Options of {@linkcode Destinations}. */
export interface DestinationOptions {
  /** The non-public addresses and hosts that webhooks may reach. */
  readonly allow: WebhookAllowList;
  /** Whether webhooks may reach this machine, even if `allow` lacks it. Read for each request. */
  readonly isDevelopment: boolean;
  /** Whether the operator has configured the URLs, in which case `http://` is allowed, too. */
  readonly areNamed?: boolean;
  /** Resolves a host name, as {@linkcode resolveHost} does. Rejects if it has no address. */
  readonly resolve: (hostname: string) => Promise<readonly string[]>;
  readonly clock: Pick<Clock, "setTimer">;
}

/** Resolves a user-supplied host name with the system's resolver, including `/etc/hosts`. */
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
   * Checks whether webhooks can currently reach a URL, and returns the failure if not. Each later
   * connection is checked again, because addresses change.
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

  /** Parses a URL, and checks everything except its addresses. @throws EgressError */
  parse(text: string): URL {
    if (text.length > URL_LENGTH_MAX) {
      throw refused(`the URL is longer than ${URL_LENGTH_MAX} characters`);
    }
    const url = URL.parse(text);
    if (url === null) throw refused("the URL is not valid");
    if (url.protocol !== "https:" && url.protocol !== "http:") throw refused(NEEDS_HTTPS);
    if (url.username + url.password !== "") {
      throw refused("the URL must not contain a user name or password");
    }
    // Reject low ports, whose services (such as mail) could interpret a request as commands.
    // `url.port` is empty for the scheme's default port.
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
    const { isDevelopment, areNamed } = this.#options;
    const needsLoopback = url.protocol === "http:" && !areNamed;
    const literal = parseHost(url.hostname);
    const found = literal === undefined
      ? await this.#resolve(url).catch((reason) => {
        throw needsLoopback && !isDevelopment ? refused(NEEDS_HTTPS) : reason;
      })
      : [literal];
    if (needsLoopback && !found.every(isLoopback)) {
      throw refused(
        isDevelopment ? "http:// only works for this machine: use https://" : NEEDS_HTTPS,
      );
    }
    const isOpen = (address: IpAddress) =>
      specialAddress(address) === undefined || (isDevelopment && isLoopback(address)) ||
      this.#allowed.hasHost(url.hostname) || this.#allowed.hasAddress(address);
    const open = found.filter(isOpen);
    // `localhost` has an address in each family, and the operator may have listed only one.
    if (open.length > 0 && found.every(isLoopback)) return open;
    const closed = found.find((address) => !isOpen(address));
    if (closed === undefined) return found;
    const host = literal === undefined ? `${url.hostname} resolves to` : `${literal.text} is`;
    const advice = isLoopback(closed) ? ": add it to the server's --webhook-allow" : "";
    throw refused(`${host} ${specialAddress(closed)?.what}${advice}`);
  }

  /** Whether the operator has allowed the URL's host by name, whatever it resolves to. */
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
      // Reject what can't be parsed, such as a link-local address with a zone.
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
