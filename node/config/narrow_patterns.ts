/**
 * Finds patterns that are valid, but match less than their author probably wants. They only get a
 * warning: if they matched more, an upgrade would allow what nobody has checked.
 *
 * @module
 */

import { parseRange, urlPatternWarning } from "../../io/egress/mod.ts";
import type { OptionValues } from "./types.ts";

type Patterns = Pick<OptionValues, "corsOrigin" | "proxyAllow" | "trustedProxies" | "webhookAllow">;

/** An IPv4-mapped IPv6 address, as dual-stack sockets report it and many logs show it. */
const MAPPED = /^::ffff:(\d+\.\d+\.\d+\.\d+)(?:\/(\d+))?$/i;
const MAPPED_BITS = 96;

/**
 * Returns a warning for each origin, URL pattern or network in the options that matches less
 * than its author probably wants. The warning shows the spelling that works.
 */
export function narrowPatternWarnings(options: Patterns): string[] {
  const { corsOrigin, proxyAllow, trustedProxies, webhookAllow } = options;
  return [
    ...warnings("--cors-origin", typeof corsOrigin === "object" ? corsOrigin : [], doubtOrigin),
    ...warnings("--proxy-allow", proxyAllow, urlPatternWarning),
    ...warnings("--trusted-proxy", trustedProxies, doubtNetwork),
    ...warnings("--webhook-allow", webhookAllow, doubtNetwork),
  ];
}

function warnings(
  flag: string,
  patterns: readonly string[],
  doubt: (pattern: string) => string | undefined,
): string[] {
  return patterns.flatMap((pattern) => {
    const why = doubt(pattern);
    return why === undefined ? [] : `${flag} ${pattern} ${why}`;
  });
}

function doubtOrigin(origin: string): string | undefined {
  if (origin.includes("*")) return "matches no page: name each origin, or use * alone";
}

function doubtNetwork(network: string): string | undefined {
  if (network === "0.0.0.0" || network === "::") {
    return "is a single address that no machine has: name a network, such as 10.0.0.0/8";
  }
  const [, address, bits] = MAPPED.exec(network) ?? [];
  if (address === undefined) return undefined;
  const meant = bits === undefined ? address : `${address}/${Number(bits) - MAPPED_BITS}`;
  return `matches no IPv4 address: write ${parseRange(meant) ? meant : address}`;
}
