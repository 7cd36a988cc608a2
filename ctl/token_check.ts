/**
 * `tokens check`: runs the server's own checks of a token, without a server.
 *
 * It imports the server's code, which takes long to load, so it is only loaded for this command.
 *
 * @module
 */

import { type Check, firstProblem, isForUrl } from "../http/auth/checks.ts";
import {
  authFileWarnings,
  type Credentials,
  Gate,
  parseAuthFile,
  readAuthTexts,
} from "../http/auth/mod.ts";
import { SystemClock } from "../io/clock.ts";
import type { Context } from "./context.ts";
import { CliError } from "./errors.ts";
import { printable, type Screen, table } from "./output.ts";

/** Checks whose value is a time, in seconds since 1970. */
const TIMES = ["exp", "nbf", "expires_at"];

/** A pattern of streams, and the token's permissions for them. */
interface PatternRow {
  readonly pattern: string;
  /** The permissions. Scripts read this name in the output of `--json`. */
  readonly rights: readonly string[];
}

/** What a valid token allows. Where there are several lists, a request needs all of them. */
interface TokenPermissions {
  readonly entry: string;
  readonly subject: string | null;
  readonly scopes: readonly string[];
  readonly buckets: readonly (readonly string[])[];
  /** Null if the token has every permission for the streams of its buckets. */
  readonly streams: readonly (readonly PatternRow[])[] | null;
  readonly upstreams: readonly (readonly string[])[];
  readonly omissions: readonly string[];
}

/** Prints each check of a token, and its permissions. @throws CliError if it isn't valid */
export async function checkToken(
  { machine, screen }: Context,
  path: string,
  token: string,
): Promise<void> {
  const encoder = new TextEncoder();
  const read = async (file: string) => encoder.encode(await machine.readTextFile(file));
  const texts = await readAuthTexts(path, read);
  const warnings = authFileWarnings(parseAuthFile(texts.text));
  const clock = new SystemClock();
  const gate = new Gate(texts, clock, () => {});
  const { checks, credentials, keysProblem } = await gate.inspect(token).finally(() => {
    gate.close();
    clock.close();
  });
  const permissions = credentials && permissionsOf(credentials);
  await screen.result({
    valid: permissions !== undefined,
    checks: checks.map(({ problem = null, ...check }) => ({ ...check, problem })),
    permissions: permissions ?? null,
    warnings,
  });
  await printChecks(screen, checks);
  if (permissions !== undefined) await printPermissions(screen, permissions, checks);
  for (const warning of warnings) await screen.note(`auth file: ${warning}`);
  if (permissions !== undefined) return;
  const problem = firstProblem(checks);
  throw new CliError(
    problem ? `the token ${problem}` : `cannot check the signature: ${keysProblem}`,
  );
}

function permissionsOf(credentials: Credentials): TokenPermissions {
  const { source, subject, scopes, buckets, streams, upstreams = [], omissions = [] } = credentials;
  return {
    entry: `${source.type} ${source.name}`,
    subject: subject ?? null,
    scopes: [...scopes],
    buckets: buckets.map(({ texts }) => texts),
    streams:
      streams?.lists.map((list) =>
        list.map(({ pattern, permissions }) => ({ pattern, rights: permissions }))
      ) ?? null,
    upstreams: upstreams.map(({ texts }) => texts),
    omissions: omissions.map(({ why }) => why),
  };
}

async function printChecks(screen: Screen, checks: readonly Check[]): Promise<void> {
  const rows = checks.map((
    check,
  ) => [check.name, check.problem ? "FAILED" : "ok", detailOf(check)]);
  for (const line of table(["CHECK", "RESULT", "DETAILS"], rows)) await screen.line(line);
}

function detailOf({ name, problem, found, accepted }: Check): string {
  const time = TIMES.includes(name) && typeof found === "number" && new Date(found * 1000).toJSON();
  const value = time || JSON.stringify(found);
  if (problem === undefined) return value ?? "";
  const expected = accepted?.map((one) => JSON.stringify(one)).join(", ");
  return [`the token ${problem}`, value && `found ${value}`, expected && `accepted: ${expected}`]
    .filter(Boolean).join("; ");
}

async function printPermissions(
  screen: Screen,
  { entry, subject, scopes, buckets, streams, upstreams, omissions }: TokenPermissions,
  checks: readonly Check[],
): Promise<void> {
  const listed = (items: readonly string[]) => items.join(", ") || "none";
  const all = (lists: readonly (readonly string[])[]) => lists.map(listed).join("; and also in ");
  const typ = checks.find(({ name }) => name === "typ")?.found;
  const lines = [
    "",
    `The token is valid${isForUrl({ typ }) ? " in a URL" : ""}: ${entry}` +
    (subject === null ? "" : `, user ${subject}`),
    `Scopes: ${listed(scopes)}`,
    `Buckets: ${all(buckets)}`,
    ...upstreams.length === 0 ? [] : [`Proxy URLs: ${all(upstreams)}`],
    ...streams === null ? ["Streams: all in these buckets"] : streams.flatMap((list, at) => [
      `${at === 0 ? "Streams" : "Of those, only"}:${list.length === 0 ? " none" : ""}`,
      ...list.map(({ pattern, rights }) => `  ${pattern}  ${listed(rights)}`),
    ]),
    ...omissions.map((why) => `Left out: ${why}`),
  ];
  for (const line of lines) await screen.line(printable(line));
}
