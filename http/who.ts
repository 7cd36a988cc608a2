import { formatHostPort } from "../io/mod.ts";
import type { LogFields } from "../node/log.ts";
import type { Credentials } from "./auth/mod.ts";
import type { Arrival } from "./transport/stalled_clients.ts";

/** Subjects are truncated in logs, because issuers choose them and they can have any length. */
const SUBJECT_LENGTH_MAX = 128;

/** Returns log fields for the caller. They include the id, as token names may not be unique. */
export function whoOf(credentials: Credentials | undefined): LogFields {
  if (credentials === undefined) return {};
  const { source: { type, name, id }, subject } = credentials;
  if (type === "token") return { token: name, token_id: id };
  return {
    issuer: id,
    ...(subject === undefined ? {} : { subject: subject.slice(0, SUBJECT_LENGTH_MAX) }),
  };
}

/** The address of a request, for logs. */
export function whereOf(arrival: Arrival | undefined): LogFields {
  const { hostname, port } = arrival?.remoteAddr ?? {};
  if (hostname === undefined) return {};
  return { remote: port === undefined ? hostname : formatHostPort(hostname, port) };
}
