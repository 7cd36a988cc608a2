/**
 * Which requests use a proxy. The variables are the same as for `curl` and most clients:
 *
 * - `HTTP_PROXY` and `HTTPS_PROXY` contain the proxy for each scheme. Lower case has priority.
 * - `NO_PROXY` contains exceptions, separated by commas: domains, which include subdomains, IP
 *   addresses, networks such as `10.0.0.0/8`, or `*`. All but `*` can have a port.
 * - This machine is always an exception, because a proxy can't reach it. Go does the same.
 *
 * Source: https://pkg.go.dev/golang.org/x/net/http/httpproxy#Config
 *
 * Deno's `fetch` uses the same variables, but would use the proxy for this machine, too.
 *
 * @module
 */

import { BlockList, isIP } from "node:net";

/** Environment variables of a process. */
export type Environment = Readonly<Record<string, string | undefined>>;

const LOOPBACK = ["localhost", "127.0.0.0/8", "::1"];

/** The escapes of one character in UTF-8, or a single `%`. */
const ESCAPE = /%[c-f][\da-f](?:%[89ab][\da-f])+|%[\da-f]{2}|%/gi;

/**
 * The URL of the proxy for a request; undefined if there is none. `decodeURIComponent()` accepts its
 * user and password.
 */
export function proxyFor(url: string, env: Environment): string | undefined {
  const { protocol, hostname, port } = new URL(url);
  const isSecure = protocol === "https:";
  const proxy = variable(env, isSecure ? "HTTPS_PROXY" : "HTTP_PROXY");
  if (proxy === undefined) return undefined;
  const host = hostname.replace(/^\[|\]$/g, "");
  const hostPort = port === "" ? (isSecure ? "443" : "80") : port;
  const exceptions = [...LOOPBACK, ...(variable(env, "NO_PROXY") ?? "").split(/[\s,]+/)];
  if (exceptions.some((one) => covers(one.toLowerCase(), host, hostPort))) return undefined;
  const escaped = proxy.replace(/^.*@/, (credentials) => credentials.replace(ESCAPE, validEscape));
  return escaped.includes("://") ? escaped : `http://${escaped}`;
}

/** A `%` that stands for no character is meant literally. */
function validEscape(text: string): string {
  try {
    decodeURIComponent(text);
    return text;
  } catch {
    return text.replaceAll("%", "%25");
  }
}

/**
 * A value for `NO_PROXY`, so that `fetch` connects to this machine directly; undefined if there is
 * no proxy. Set it before the first request.
 */
export function noProxyOf(env: Environment): string | undefined {
  const proxies = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"];
  if (proxies.every((name) => variable(env, name) === undefined)) return undefined;
  const exceptions = variable(env, "NO_PROXY");
  return exceptions === "*" ? "*" : [exceptions, ...LOOPBACK].filter(Boolean).join(",");
}

function variable(env: Environment, name: string): string | undefined {
  return (env[name.toLowerCase()] || env[name] || "").trim() || undefined;
}

function covers(exception: string, host: string, port: string): boolean {
  if (exception === "*") return true;
  // An IPv6 address contains colons, so it is in brackets if there is a port.
  const parts = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(exception);
  if (parts !== null && parts[3] !== port) return false;
  const place = (parts?.[1] ?? parts?.[2] ?? exception).replace(/^\[|\]$/g, "");
  const [network = "", bits] = place.split("/");
  if (isIP(network) === 0) {
    const domain = place.replace(/^\*?\./, "");
    return domain !== "" && (host === domain || host.endsWith(`.${domain}`));
  }
  if (isIP(host) !== isIP(network)) return false;
  const family = isIP(network) === 4 ? "ipv4" : "ipv6";
  const list = new BlockList();
  try {
    list.addSubnet(network, Number(bits ?? (family === "ipv4" ? 32 : 128)), family);
  } catch {
    return false;
  }
  return list.check(host, family);
}
