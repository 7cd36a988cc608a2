import { ALLOWED_REQUEST_HEADERS, EXPOSED_HEADERS } from "../protocol/mod.ts";
import { type HeaderMap, varyBy } from "./reply.ts";
import type { HttpRequest } from "./request.ts";
import type { HttpSettings } from "./settings.ts";

const METHODS = "GET, HEAD, PUT, POST, PATCH, DELETE, OPTIONS";
/** Valid header names in a preflight request, in lower case (Fetch, 3.2.2). */
const HEADER_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]{1,64}$/;
/** How long browsers can cache a preflight response: a day. */
const PREFLIGHT_SECONDS = "86400";
const EXPOSED = EXPOSED_HEADERS.join(", ");

/** Lets web pages of other origins use the server, as `--cors-origin` allows it. */
export class Cors {
  readonly #origins: HttpSettings["corsOrigins"];

  constructor(origins: HttpSettings["corsOrigins"]) {
    this.#origins = origins;
  }

  /** Adds the headers that a page needs to read the response. */
  admit(request: HttpRequest, headers: HeaderMap): void {
    if (this.#origins === "off") return;
    const origin = this.#allowed(request);
    if (this.#origins !== "*") varyBy(headers, "origin");
    if (origin === undefined) return;
    headers["access-control-allow-origin"] = origin;
    // A proxy may need the cookies of a page. Not allowed for `*`, because that includes unknown
    // origins.
    if (origin !== "*") headers["access-control-allow-credentials"] = "true";
    headers["access-control-expose-headers"] = EXPOSED;
  }

  /**
   * Headers of a preflight response, besides those of {@linkcode Cors.admit}. Tools for tracing and
   * monitoring add headers to the requests of a page. The server ignores unknown headers, so pages
   * can send all of them.
   */
  preflight(asked: string | null): HeaderMap {
    if (this.#origins === "off") return {};
    return {
      "access-control-allow-methods": METHODS,
      "access-control-allow-headers": allowedHeaders(asked),
      "access-control-max-age": PREFLIGHT_SECONDS,
    };
  }

  #allowed(request: HttpRequest): string | undefined {
    if (this.#origins === "*") return "*";
    const origin = request.headers.get("origin");
    return origin !== null && this.#origins.includes(origin) ? origin : undefined;
  }
}

function allowedHeaders(asked: string | null): string {
  const names = (asked ?? "").toLowerCase().split(",").map((name) => name.trim());
  const others = names.filter((name) => HEADER_NAME.test(name));
  return [...new Set([...ALLOWED_REQUEST_HEADERS, ...others])].join(", ");
}
