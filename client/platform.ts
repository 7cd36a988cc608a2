/**
 * What `@ursula/adapters` shares with the client, above all `runtime.ts`. That package can only
 * import the client's entry points.
 *
 * @module
 */

export { linkAbort, onAbort, onPageReturn } from "./abort.ts";
export { toLenientJson } from "./encoding/content.ts";
export { isTokenFailure } from "./error_kinds.ts";
export { isUrsulaError } from "./errors.ts";
export { digestOf } from "./fetch/hashes.ts";
export { isGatewayFailure } from "./gateways.ts";
export { Heartbeat } from "./heartbeat.ts";
export { MemoryStorage } from "./memory_storage.ts";
export {
  abort,
  captureContext,
  headerValueOf,
  type InContext,
  isApp,
  isCloudflare,
  isContentScript,
  isNetworkError,
  isPage,
  isPlatformLimit,
  newId,
  readResponse,
  reasonOf,
  throwIfAborted,
} from "./runtime.ts";
export { isOutage } from "./token_errors.ts";
export { withHttp1 } from "./transport/http1.ts";
export { Turns } from "./turns.ts";
export { holderOf, isOtherUser, latin1HolderOf, userOf } from "./users.ts";
