/**
 * The id of an answer says who has asked for it: `OWNER-UUID`. So the answers of an owner are the streams
 * with one prefix, and nothing else has to be stored. Without an auth file, and in earlier releases, an
 * id is only a UUID, and the answer has no owner.
 *
 * @module
 */

import { hash, randomUUID } from "node:crypto";
import { type Credentials, OWNER_LENGTH, ownerOf } from "../auth/mod.ts";

const UUID_LENGTH = 36;

/** How the ids of a sender's answers begin. */
export function prefixFor(credentials: Credentials | undefined): string {
  return credentials === undefined ? "" : `${ownerOf(credentials)}-`;
}

/**
 * The id for an answer. That of a named attempt follows from its name, so the way it is made must never
 * change. It has the length of a UUID, but another form, so no name can give the id of another answer.
 */
export function idFor(credentials: Credentials | undefined, name?: string): string {
  const own = name === undefined ? randomUUID() : hash("sha256", name).slice(0, UUID_LENGTH);
  return prefixFor(credentials) + own;
}

/** Whether an answer is that of a named attempt. */
export function isNamed(id: string): boolean {
  return !id.slice(-UUID_LENGTH).includes("-");
}

/** The owner of an answer; undefined if it has none. */
export function ownerIn(id: string): string | undefined {
  return id.length === OWNER_LENGTH + 1 + UUID_LENGTH ? id.slice(0, OWNER_LENGTH) : undefined;
}
