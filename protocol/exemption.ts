/**
 * Exemptions from retention. A stream without a limit of its own has that of its bucket, so it is
 * exempted by giving it the largest limit that a server accepts.
 *
 * @module
 */

import { DURATION_SECONDS_MAX } from "./values.ts";

/** The limits that exempt a stream: seconds for `max_age`, bytes for `max_bytes`. */
export const EXEMPT: { readonly max_age: number; readonly max_bytes: number } = {
  max_age: DURATION_SECONDS_MAX,
  max_bytes: Number.MAX_SAFE_INTEGER,
};
