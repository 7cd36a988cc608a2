/**
 * The id of an answer says who has asked for it: `OWNER-UUID`. So the answers of an owner are the streams
 * with one prefix, and nothing else has to be stored. Without an auth file, and in earlier releases, an
 * id is only a UUID, and the answer has no owner.
 *
 * @module
 */

import { type Credentials, OWNER_LENGTH, ownerOf } from "../auth/mod.ts";

const UUID_LENGTH = 36;

/** How the ids of a sender's answers begin. */
export function prefixFor(credentials: Credentials | undefined): string {
  return credentials === undefined ? "" : `${ownerOf(credentials)}-`;
}

/** The owner of an answer; undefined if it has none. */
export function ownerIn(id: string): string | undefined {
  return id.length === OWNER_LENGTH + 1 + UUID_LENGTH ? id.slice(0, OWNER_LENGTH) : undefined;
}
