import { PREFER } from "../protocol/mod.ts";
import type { HttpRequest } from "./request.ts";

const LENIENT = /\bhandling\s*=\s*"?lenient\b/i;

/**
 * Whether a request has `Prefer: handling=lenient` (RFC 7240 section 4.4), with which a client asks
 * not to get an error if a fold or a checkpoint is missing, or if a fold has failed.
 */
export function prefersLenient({ headers }: HttpRequest): boolean {
  return LENIENT.test(headers.get(PREFER) ?? "");
}
