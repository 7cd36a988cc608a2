/**
 * Private certificate authorities. Both runtimes read `NODE_EXTRA_CA_CERTS`, but only Deno reads
 * `DENO_CERT`.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import process from "node:process";
import tls from "node:tls";
import { isDeno } from "./runtime.ts";

/** The message for errors that match {@linkcode isUnknownAuthority}. */
export const UNKNOWN_AUTHORITY: string = "its certificate is signed by an unknown authority; " +
  "set NODE_EXTRA_CA_CERTS to the file of the authority's certificate";

/** Whether a connection failed because no trusted authority signed the server's certificate. */
export function isUnknownAuthority({ code = "", message }: NodeJS.ErrnoException): boolean {
  // The error of Deno's `fetch` has no code.
  return /SELF_SIGNED|^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)/.test(code) ||
    message.includes("UnknownIssuer");
}

/**
 * On Node, makes the calling thread also trust the authorities in the file that `DENO_CERT` names.
 * Returns a warning if that isn't possible.
 */
export function trustAuthorities(): string | undefined {
  const path = isDeno ? undefined : process.env.DENO_CERT;
  if (!path) return undefined;
  try {
    // Deno's types don't have this function of Node.
    const { setDefaultCACertificates } = tls as unknown as {
      setDefaultCACertificates(certificates: string[]): void;
    };
    setDefaultCACertificates([...tls.getCACertificates(), readFileSync(path, "utf8")]);
  } catch (reason) {
    return `ignored DENO_CERT: ${(reason as Error).message}`;
  }
}
