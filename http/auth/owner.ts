/**
 * Names for the owners of what is stored outside a user's own streams: answers of the proxy, and
 * subscriptions. They are stored, so the way they are made must never change.
 *
 * @module
 */

import { hash } from "node:crypto";
import type { Credentials, Source } from "./permissions.ts";

/** Characters for the issuer of a user, and for the user. The latter have 96 bits. */
const ISSUER_LENGTH = 6;
const USER_LENGTH = 16;

/** Length of the name of an owner. It consists of letters, digits, `-` and `_`. */
export const OWNER_LENGTH: number = ISSUER_LENGTH + USER_LENGTH;

/**
 * The same name for all tokens of a user, whatever their rights and limits are. A token of the auth file
 * is an owner of its own, and the tokens of an issuer that name no user are one together.
 *
 * @param address tells apart those who share a token, or have none
 */
export function ownerOf(credentials: Credentials | undefined, address: string = ""): string {
  const { source, subject } = credentials ?? {};
  const whole = digestOf([source?.type, source?.id, subject, address]);
  return source === undefined || subject === undefined
    ? whole.slice(0, OWNER_LENGTH)
    : issuerPartOf(source) + whole.slice(0, USER_LENGTH);
}

/** How the names of an issuer's users begin. */
export function issuerPartOf({ id }: Source): string {
  return digestOf([id]).slice(0, ISSUER_LENGTH);
}

function digestOf(parts: readonly (string | undefined)[]): string {
  return hash("sha256", JSON.stringify(parts), "base64url");
}
