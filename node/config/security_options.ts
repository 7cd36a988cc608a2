/**
 * Options for tokens and certificates: a part of the table of all options.
 *
 * @module
 */

import * as kinds from "./kinds.ts";
import type { Option } from "./options.ts";
import { ConfigError, type OptionValues } from "./types.ts";

/** Keys of the options for authentication and TLS. */
type SecurityKey =
  | "authFile"
  | "allowPublicCallers"
  | Extract<keyof OptionValues, `tls${string}` | `clusterTls${string}`>;

/** The options under "Security". */
export const SECURITY_OPTIONS: { readonly [K in SecurityKey]: Option<OptionValues[K]> } = {
  authFile: pathOption(
    "auth-file",
    "Enable authentication with these tokens",
    "Without it, anyone in a private network can do anything.",
  ),
  allowPublicCallers: {
    flag: "allow-public-callers",
    group: "Security",
    kind: kinds.onOff,
    fallback: false,
    help: "Serve any address without tokens",
    details: "See [Ports](security.md#ports).",
  },
  tlsCert: pathOption(
    "tls-cert",
    "TLS certificate for clients and operators",
    "Without it, the server speaks plain HTTP.",
  ),
  tlsKey: pathOption(
    "tls-key",
    "Private key of --tls-cert",
  ),
  clusterTlsCert: pathOption(
    "cluster-tls-cert",
    "mTLS certificate for other nodes",
    "Without it, nodes speak plain TCP.",
  ),
  clusterTlsKey: pathOption(
    "cluster-tls-key",
    "Private key of --cluster-tls-cert",
  ),
  clusterTlsCa: pathOption(
    "cluster-tls-ca",
    "CA of the nodes' certificates",
  ),
  clusterTlsMode: {
    flag: "cluster-tls-mode",
    group: "Security",
    kind: kinds.choice(["accept", "prefer", "require"]),
    fallback: "require",
    help: "How to use TLS with other nodes",
    placeholder: "MODE",
    details: "`accept` and `prefer` also accept plain TCP, and `accept` connects with it.",
  },
};

/** Keys of the secrets that nodes share. */
type SecretKey = Extract<keyof OptionValues, `clusterSecret${string}`>;

/** The options for the cluster's secrets, which `--help` lists under "Cluster". */
export const SECRET_OPTIONS: { readonly [K in SecretKey]: Option<OptionValues[K]> } = {
  clusterSecret: secretOption(
    "cluster-secret",
    "Secret that all nodes share",
    "It is required unless `--cluster-listen` is on loopback. A single server with an " +
      "`--auth-file` needs it in any case before others can join.",
  ),
  clusterSecretNext: secretOption("cluster-secret-next", "New secret during a rotation"),
  clusterSecretPrevious: secretOption("cluster-secret-previous", "Old secret during a rotation"),
};

function secretOption(flag: string, help: string, details?: string): Option<string | undefined> {
  const kind = kinds.text("SECRET", /^.{1,1024}$/, "1 to 1024 characters in one line");
  const common = { group: "Cluster", fallback: undefined, fallbackText: "none" } as const;
  return { ...common, flag, kind, help, details, secret: true };
}

function pathOption(flag: string, help: string, details?: string): Option<string | undefined> {
  return {
    flag,
    group: "Security",
    kind: kinds.path,
    fallback: undefined,
    fallbackText: "none",
    help,
    details,
  };
}

/** @throws {ConfigError} if an option lacks one that it needs, such as a certificate's key */
export function checkSecurity(options: OptionValues): void {
  if (options.clusterTlsMode !== "require" && options.clusterTlsCert === undefined) {
    const { clusterTlsMode: mode, clusterTlsCert: certificate } = SECURITY_OPTIONS;
    throw new ConfigError(`--${mode.flag} needs --${certificate.flag}`);
  }
  const sets: SecurityKey[][] = [
    ["tlsCert", "tlsKey"],
    ["clusterTlsCert", "clusterTlsKey", "clusterTlsCa"],
  ];
  for (const keys of sets) {
    const given = keys.filter((key) => options[key] !== undefined);
    const missing = keys.find((key) => options[key] === undefined);
    if (given.length === 0 || missing === undefined) continue;
    const [one = missing] = given;
    const [flag, wanted] = [SECURITY_OPTIONS[one].flag, SECURITY_OPTIONS[missing].flag];
    throw new ConfigError(`--${flag} needs --${wanted}`);
  }
}

/** Whether clients and operators need a token. */
export function asksForTokens({ authFile }: Pick<OptionValues, "authFile">): boolean {
  return authFile !== undefined;
}
