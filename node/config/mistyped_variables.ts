/**
 * Refuses variables that are probably meant for an option that protects data. Other unknown
 * variables only cause a warning, because Kubernetes sets some for each service.
 *
 * @module
 */

import { envName, OPTION_KEYS, OPTIONS } from "./options.ts";
import { ConfigError } from "./types.ts";
import { editDistance } from "./unknown_names.ts";

/** The flags whose absence does harm, and how many edits away a variable counts as their typo. */
const GUARDED: readonly (readonly [flag: string, edits: number])[] = [
  [OPTIONS.authFile.flag, 2],
  [OPTIONS.dataDir.flag, 2],
  [OPTIONS.clusterSecret.flag, 2],
  [OPTIONS.tlsCert.flag, 2],
  [OPTIONS.tlsKey.flag, 2],
  ["config", 1],
];
const KNOWN = new Set(["config", ...OPTION_KEYS.map((key) => OPTIONS[key].flag)].map(envName));
/** The value of a variable such as `URSULA_TLS_PORT`, which Kubernetes makes from a service. */
const SERVICE_LINK = /^tcp:\/\//;

/**
 * @param given the flags of the options that are set, in whatever way
 * @throws {ConfigError} if a variable suggests that one of the others was meant to be set
 */
export function refuseMistypedVariables(
  env: Readonly<Record<string, string | undefined>>,
  given: readonly string[],
): void {
  const unset = GUARDED.filter(([flag]) => !given.includes(flag));
  const authFile = envName(OPTIONS.authFile.flag);
  for (const [name, value] of Object.entries(env)) {
    if (value === undefined) continue;
    const spelled = name.toUpperCase();
    if (value !== "" && !KNOWN.has(name) && !SERVICE_LINK.test(value)) {
      const [meant] =
        unset.find(([flag, edits]) => editDistance(spelled, envName(flag)) <= edits) ?? [];
      if (meant !== undefined) {
        throw new ConfigError(
          `unknown variable ${name}; rename it to ${envName(meant)}, or unset it`,
        );
      }
    }
    if (spelled.startsWith("URSULA_AUTH") && !given.includes(OPTIONS.authFile.flag)) {
      const state = name === authFile ? "empty" : "unknown";
      throw new ConfigError(
        `${name} is ${state}, so the server would need no tokens; ` +
          `set ${authFile} to the path of an auth file, or unset ${name}`,
      );
    }
  }
}
