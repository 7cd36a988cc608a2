/**
 * Protects a server without an auth file that only this machine can reach. Any web page in a
 * browser on this machine could change data, so requests from pages of other machines are refused.
 *
 * @module
 */

import { hostname, networkInterfaces } from "node:os";
import { isLoopback } from "../protocol/mod.ts";
import type { HttpRequest } from "./request.ts";
import type { HttpSettings } from "./settings.ts";

/**
 * Whether a request comes from a page of another machine that `--cors-origin` doesn't contain.
 *
 * An app behind a proxy on this machine has pages of another origin, too. For these, browsers send
 * in `Sec-Fetch-Site` that page and server belong together. Old browsers never send this header,
 * and others don't if the page was loaded over plain HTTP from another machine. In this case, a URL
 * without a port shows that there is a proxy, because this server has a port, even if a page
 * reaches it by another name (DNS rebinding). nginx can send this server's own address as the host,
 * but then adds `Connection: close`, which pages can't do.
 */
export function isForeignPage(
  { headers, url }: Pick<HttpRequest, "headers" | "url">,
  origin: string,
  corsOrigins: HttpSettings["corsOrigins"],
): boolean {
  if (Array.isArray(corsOrigins) && corsOrigins.includes(origin)) return false;
  if (isThisMachine(URL.parse(origin)?.hostname ?? "")) return false;
  const site = headers.get("sec-fetch-site");
  if (site !== null) return site === "cross-site";
  if (headers.get("connection")?.toLowerCase() === "close") return false;
  const host = URL.parse(url);
  return host === null || host.port !== "" || isThisMachine(host.hostname);
}

/**
 * Returns the message for a refused origin that `--cors-origin` can't list. Any site can have the
 * origin `null`, with a sandboxed frame.
 */
export function adviceFor(origin: string): string | undefined {
  if (origin !== "null" && !origin.startsWith("file:")) return undefined;
  return "a local file or a sandboxed frame has no origin, and can't do this here: " +
    "serve the page from http://localhost";
}

/** Whether a host is this machine. @param host as in a URL, in lower case */
function isThisMachine(host: string): boolean {
  if (host === "") return false;
  const address = host.replace(/^\[|\]$/g, "");
  if (isLoopback(address) || host.endsWith(".localhost") || host === hostname().toLowerCase()) {
    return true;
  }
  try {
    return Object.values(networkInterfaces()).flat().some((own) => own?.address === address);
  } catch {
    // A sandbox can forbid listing the network interfaces, as `deploy/ursula.service` does.
    return false;
  }
}
