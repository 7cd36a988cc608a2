/**
 * Protects a server without an auth file. A browser can reach it where the author of a website
 * can't, so requests that such a site has caused are refused.
 *
 * @module
 */

import { hostname } from "node:os";
import {
  isLoopback,
  isLoopbackHost,
  isNearby,
  ownAddresses,
  parseHost,
  parsePeer,
  withoutDot,
} from "../io/egress/mod.ts";
import { isOnLoopback, portOf } from "./listen_address.ts";
import { type Reply, respondError } from "./reply.ts";
import { authorityOf, type HttpRequest } from "./request.ts";
import type { HttpSettings } from "./settings.ts";

type Request = Pick<HttpRequest, "headers" | "url">;
type Settings = Pick<HttpSettings, "corsOrigins" | "publicUrl" | "nodeUrls" | "address">;

const FOREIGN_ORIGIN = "without --auth-file, this server refuses pages of other sites: " +
  "add the page's origin to --cors-origin, or set --public-url if the page shares it with this server";
const FOREIGN_TO_APP = "without authFile, this node refuses pages of other sites: " +
  "add the page's origin to the option corsOrigin (--cors-origin), or set publicUrl if the page " +
  "shares it with this node";
/** `--cors-origin` can't list the origin `null`, because any site can have it in a frame. */
const NO_ORIGIN = "a local file or a sandboxed frame has no origin, and can't do this here: " +
  "serve the page from http://localhost";
const UNKNOWN_PAGE = "without --auth-file, this server must know which page embeds a stream: " +
  "give the element the attribute crossorigin";
const FOREIGN_HOST = "without --auth-file, this server refuses a Host that a website could own: " +
  "use localhost or an IP address, or put this name in --public-url";
const FOREIGN_HOST_OF_APP =
  "without authFile, this node refuses a Host that a website could own: " +
  "use localhost or an IP address, or add this origin to the option corsOrigin (--cors-origin)";

/** The domains that nobody can register. */
const LOCAL_DOMAIN = /\.(?:localhost|localdomain|local|internal|test|home\.arpa)$/;
/** A name such as that of a service in Compose. An IPv6 address has no dot either. */
const SINGLE_LABEL = /^[\w-]+$/;
const HOST_AND_PORT = /^(.*?)(?::(\d*))?$/s;

/** Tells which requests come from websites. */
export class ForeignPages {
  readonly #settings: Settings;
  /** The origins that the options name. */
  readonly #origins: readonly string[];
  /** The hosts that the options name. */
  readonly #hosts: readonly string[];
  /** The port of `publicUrl` if that is on loopback, as during the development of an app. */
  readonly #appPort: number | undefined;
  /** The last `Host` that can't be rebound. The next request mostly has it, too. */
  #harmless = "";
  /** Likewise, the last local origin. */
  #local: string | undefined;

  constructor(settings: Settings) {
    const { corsOrigins, publicUrl, nodeUrls = [] } = settings;
    const listed = typeof corsOrigins === "string" ? [] : corsOrigins;
    const own = publicUrl === undefined ? undefined : new URL(publicUrl);
    this.#settings = settings;
    this.#origins = own ? [...listed, own.origin] : listed;
    this.#appPort = own && isLoopbackHost(own.hostname) ? portIn(own.href, own.port) : undefined;
    this.#hosts = [...this.#origins, ...nodeUrls].map((url) => withoutDot(hostOf(url)));
  }

  /** Returns the response for a request that a website may have caused, and nothing for others. */
  refusalOf(request: Request, method: string): Reply | undefined {
    const { address } = this.#settings;
    if (isOnLoopback(address) && this.#hasForeignHost(request, portOf(address))) {
      return respondError("host_forbidden", {}, { message: FOREIGN_HOST });
    }
    const message = this.#problemOf(request, method);
    return message === undefined ? undefined : respondError("origin_forbidden", {}, { message });
  }

  /**
   * The same for a request to `node.fetch`. Only the app knows where it listens, so `Host` is only
   * checked if both `publicUrl` and the caller are on loopback.
   *
   * @param caller its IP address; undefined if it is unknown, or if the app itself calls
   */
  refusalInApp(request: Request, caller: string | undefined): Reply | undefined {
    const port = this.#appPort;
    if (port !== undefined && this.#hasForeignHost(request, port) && isOnThisMachine(caller)) {
      return respondError("host_forbidden", {}, { message: FOREIGN_HOST_OF_APP });
    }
    const origin = request.headers.get("origin");
    if (origin === null || this.#isWelcome(origin) || isPageOfApp(request, origin)) {
      return undefined;
    }
    const message = isOpaque(origin) ? NO_ORIGIN : FOREIGN_TO_APP;
    return respondError("origin_forbidden", {}, { message });
  }

  /**
   * A site can have its name resolve to this machine (DNS rebinding). Its pages then count as the
   * server's own, and only `Host` shows that. With another port, the name is that of a proxy.
   */
  #hasForeignHost(request: Request, ownPort: number): boolean {
    const authority = authorityOf(request);
    if (authority === this.#harmless) return false;
    const [, host = "", port] = HOST_AND_PORT.exec(authority) ?? [];
    if (portIn(request.url, port) !== ownPort) return false;
    if (this.#canBeRebound(host)) return true;
    this.#harmless = authority;
    return false;
  }

  /** Whether a stranger could decide what a host resolves to. */
  #canBeRebound(host: string): boolean {
    const name = withoutDot(host);
    return name.includes(".") && parseHost(name) === undefined &&
      !LOCAL_DOMAIN.test(name) && !this.#hosts.includes(name) && !isOwnName(name);
  }

  /** Why the page that has sent a request is refused; undefined if it isn't, or if there is none. */
  #problemOf(request: Request, method: string): string | undefined {
    const { headers } = request;
    let origin = headers.get("origin");
    if (origin === null) {
      // Elements such as `<script>` and `<img>` read without an `Origin`.
      const isEmbedded = (method === "GET" || method === "HEAD") &&
        headers.get("sec-fetch-site") === "cross-site" &&
        headers.get("sec-fetch-mode") === "no-cors";
      if (!isEmbedded) return undefined;
      origin = URL.parse(headers.get("referer") ?? "")?.origin ?? null;
      if (origin === null) return UNKNOWN_PAGE;
    }
    if (this.#isWelcome(origin) || this.#isOwnPage(request, origin)) return undefined;
    return isOpaque(origin) ? NO_ORIGIN : FOREIGN_ORIGIN;
  }

  /** Whether an origin is local, or the options name it. */
  #isWelcome(origin: string): boolean {
    if (origin === this.#local || this.#origins.includes(origin)) return true;
    if (!isLocalOrigin(origin)) return false;
    this.#local = origin;
    return true;
  }

  /**
   * Whether a page is the console, or belongs to an app that shares a proxy with this server.
   * Browsers say so in `Sec-Fetch-Site`, but not over plain HTTP to another machine, and old ones
   * never do. Then the page's host must be the requested one.
   */
  #isOwnPage(request: Request, origin: string): boolean {
    const site = request.headers.get("sec-fetch-site");
    if (site !== null && site !== "cross-site") return true;
    const page = URL.parse(origin), asked = URL.parse(request.url);
    if (page === null || asked === null) return false;
    if (!isOnHost(page, asked)) return false;
    if (!isOnLoopback(this.#settings.address) || !this.#canBeRebound(asked.hostname)) return true;
    // Another name could be rebound, unless a proxy has it. A URL without a port shows that there is
    // one.
    return site === null && asked.port === "";
  }
}

/** Whether a server on any address would take a page for its own. */
function isPageOfApp(request: Request, origin: string): boolean {
  const site = request.headers.get("sec-fetch-site");
  if (site !== null && site !== "cross-site") return true;
  const page = URL.parse(origin), asked = URL.parse(`http://${authorityOf(request)}`);
  if (page === null || asked === null) return false;
  // An app can give a request another URL, so the browser's host may be in either place.
  return isOnHost(page, asked) || isOnHost(page, new URL(request.url));
}

/** Whether a page is on the requested host. A proxy may leave the port out. */
function isOnHost(page: URL, asked: URL): boolean {
  return asked.port === "" ? page.hostname === asked.hostname : page.host === asked.host;
}

/** Returns the written port, or else the default one for the scheme of `url`. */
function portIn(url: string, written: string | undefined): number {
  return Number(written || (url.startsWith("https:") ? 443 : 80));
}

function isOnThisMachine(caller: string | undefined): boolean {
  const address = parsePeer(caller ?? "");
  return address !== undefined && isLoopback(address);
}

/** Whether an origin is that of a local file or a sandboxed frame. */
function isOpaque(origin: string): boolean {
  return origin === "null" || origin.startsWith("file:");
}

function isLocalOrigin(origin: string): boolean {
  return isLocal(hostOf(origin)) || hasLocalName(origin);
}

/** Whether a host is this machine, or an address in a private network. @param host as in a URL */
function isLocal(host: string): boolean {
  if (isLoopbackHost(host)) return true;
  const address = parseHost(host);
  if (address === undefined) return isOwnName(host);
  return isNearby(address) || ownAddresses().includes(address.text);
}

/** Whether a web page has a name that only its own network resolves. */
function hasLocalName(origin: string): boolean {
  const host = hostOf(origin);
  // The origin of a browser extension has a single label, too.
  return /^https?:/.test(origin) &&
    (SINGLE_LABEL.test(host) || LOCAL_DOMAIN.test(withoutDot(host)));
}

function isOwnName(host: string): boolean {
  return host !== "" && host === hostname().toLowerCase();
}

function hostOf(url: string): string {
  return URL.parse(url)?.hostname ?? "";
}
