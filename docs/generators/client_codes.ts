import { PROTOCOL_CODES } from "../../http/subscriptions/requests.ts";
import { ERROR_CODES } from "../../protocol/mod.ts";

/** `client/codes.ts`: the client is a package of its own, so it can't import the server's table. */
export function clientCodes(): string {
  const codes = [...ERROR_CODES, ...Object.values(PROTOCOL_CODES)].sort();
  return `/**
 * Error codes of the server. \`deno task docs\` generates this file.
 *
 * @module
 */

/** Codes that the server responds with. */
export type ServerErrorCode =
${codes.map((code) => `  | "${code}"`).join("\n")};
`;
}
