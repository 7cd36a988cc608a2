/**
 * Authenticates and authorizes the requests of clients and operators. Begin with `gate.ts`.
 *
 * The {@linkcode Gate} identifies the caller. {@linkcode refusalOf} then checks the permissions
 * that the route table requires for the request:
 *
 * ```text
 * Authorization ─► gate.identify ─► visitor ─┐
 * route, method ─► needsFor ──────► needs ───┴─► refusalOf ─► 401, 403, or nothing: go on
 * ```
 *
 * At the admin address, all routes need {@linkcode ADMIN_NEED}, except for health checks and the
 * routes where workers use a subscription's own tokens. Without a gate, everything is allowed.
 *
 * @module
 */

export { parseAuthFile } from "./auth_file.ts";
export { AuthFileError } from "./field_reader.ts";
export { effectiveLimits, type Limits } from "./limits.ts";
export type { Lack, Target } from "./omissions.ts";
export { OWNER_LENGTH, ownerOf } from "./owner.ts";
export {
  ADMIN_NEED,
  BACKUP_NEED,
  coversBucket,
  type Credentials,
  missingPermission,
  missingWritePermission,
  type Need,
  type Scope,
} from "./permissions.ts";
export { TokenDays } from "./token_days.ts";
export type { Permission } from "./stream_permissions.ts";
export { type AuthResult, Gate } from "./gate.ts";
export { NO_TOKEN, refusalOf, respondForbidden } from "./refusals.ts";
export { withoutRemovedTokens } from "./removed_tokens.ts";
export { authFileWarnings } from "./warnings.ts";
export { authPaths, type AuthTexts, isSameAuth, readAuthTexts } from "./texts.ts";
