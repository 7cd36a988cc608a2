import { hash } from "node:crypto";
import { type Clock, LruCache } from "../../io/mod.ts";
import type { MaybePromise } from "../../shard/mod.ts";
import type { HttpHeaders } from "../request.ts";
import { type EntryPermissions, type IssuerEntry, parseAuthFile } from "./auth_file.ts";
import { type Check, firstProblem, type Inspection } from "./checks.ts";
import { FetchedKeys, type FetchedKeysOptions } from "./fetched_keys.ts";
import { type Issuer, Issuers, type Place } from "./issuers.ts";
import { parseKeySet } from "./key_sets.ts";
import type { Lack } from "./omissions.ts";
import type { AuthEntry, Credentials } from "./permissions.ts";
import { RefusalLog } from "./refusal_log.ts";
import { type AuthTexts, isSameAuth } from "./texts.ts";
import { StaticTokens } from "./tokens.ts";

/**
 * The caller's credentials, or why authentication failed: there is no token, the issuer's keys can't
 * tell yet, or a sentence for the caller that names the failed check.
 */
export type AuthResult = Credentials | "no token" | "no keys" | `the access token ${string}`;

/** The maximum length of a token, in characters. Entra's have 12,000 with 200 groups. */
export const TOKEN_LENGTH_MAX = 32 * 1024;
const TOO_LONG = `is too long: the limit is ${TOKEN_LENGTH_MAX} characters`;
const BAD_HASH = "is in the auth file, but the file has the hash of this token with a line end, " +
  "as echo makes it: use printf %s TOKEN | sha256sum, or ursulactl tokens new";
/** The syntax of a bearer token header (RFC 6750). */
const BEARER = /^[Bb][Ee][Aa][Rr][Ee][Rr] +([A-Za-z0-9\-._~+/]+=*) *$/;
/** The longest header, which leaves some room for the scheme. */
const HEADER_LENGTH_MAX = TOKEN_LENGTH_MAX + "Bearer ".length;
const SIGNED = /^[^.]+\.[^.]+\.[^.]+$/;
const ENCRYPTED = /^[^.]+\.[^.]*\.[^.]+\.[^.]+\.[^.]+$/;
/**
 * The capacity of the cache of verified JWTs. The cache matters for live readers, which
 * send the same token again every minute.
 */
const VERIFIED_MAX = 16_384;
/** In that cache, this many stream patterns count as another token. */
const PATTERNS_PER_TOKEN = 8;

/** Checks the tokens of requests. */
export class Gate {
  readonly #clock: Clock;
  readonly #log: (line: string) => void;
  readonly #refusals: RefusalLog;
  readonly #request: FetchedKeysOptions["request"];
  #tokens: StaticTokens = new StaticTokens([]);
  #issuers: Issuers;
  #texts: AuthTexts;
  #sources: readonly AuthEntry[] = [];
  /** The keys at each `jwks_url`. They outlast reloads. */
  readonly #fetched = new Map<string, FetchedKeys>();
  /** Issuers for which the warning about tokens without `sub` has already been logged. */
  readonly #withoutSubject = new WeakSet<AuthEntry>();
  #isClosed = false;
  /** Called when entries may have been removed: after a reload, or if an issuer removes a key. */
  onRenew: () => void = () => {};
  /**
   * Whether the server's options set per-caller limits. JWTs should then have a `sub` claim,
   * which tells their users apart.
   */
  hasDefaultLimits = false;
  /** The cache of verified JWTs, by token hash. Tokens from URLs use separate cache keys. */
  readonly #verified = new LruCache<Credentials>(VERIFIED_MAX);

  /**
   * Begins to fetch the issuers' keys, until {@linkcode Gate.close}.
   *
   * @param request replaces the HTTP request for keys
   * @throws AuthFileError if the auth file or one of its key files is invalid
   */
  constructor(
    texts: AuthTexts,
    clock: Clock,
    log: (line: string) => void,
    request?: FetchedKeysOptions["request"],
  ) {
    this.#clock = clock;
    this.#log = log;
    this.#refusals = new RefusalLog(clock, log);
    this.#request = request;
    this.#issuers = new Issuers([], clock, log);
    this.#texts = texts;
    this.#apply(texts);
  }

  /** Why the keys of an issuer can't be fetched at the moment. */
  get problem(): string | undefined {
    return this.#fetched.values().find(({ problem }) => problem !== undefined)?.problem;
  }

  /** All entries of the auth file. */
  get sources(): readonly AuthEntry[] {
    return this.#sources;
  }

  /** Returns the id and last use of each auth file entry that was used at or after `wallMs`. */
  usedSince(wallMs: number): [id: string, wallMs: number][] {
    return this.#sources.filter(({ usedMs }) => usedMs >= wallMs)
      .map(({ id, usedMs }) => [id, usedMs]);
  }

  /** Reloads the auth files. @throws AuthFileError, in which case the old version stays in use */
  reload(texts: AuthTexts): void {
    if (!this.#isClosed && !isSameAuth(texts, this.#texts)) this.#apply(texts);
  }

  /** Stops fetching keys. */
  close(): void {
    this.#isClosed = true;
    for (const keys of this.#fetched.values()) keys.close();
  }

  /**
   * Authenticates a request, and logs why its token is invalid. Never rejects.
   *
   * @param inUrl the token in the URL, which is only used if the headers have no bearer token
   */
  identify(headers: HttpHeaders, inUrl?: string): MaybePromise<AuthResult> {
    const header = headers.get("authorization");
    if (header !== null && header.length > HEADER_LENGTH_MAX) return this.#refuse(TOO_LONG);
    const token = header === null ? undefined : BEARER.exec(header)?.[1];
    if (token !== undefined) {
      const sha256 = hashOf(token), known = this.#known(sha256);
      return known === undefined ? this.#verify(token, sha256, "header") : this.#admit(known);
    }
    if (inUrl !== undefined) {
      const id = `url ${hashOf(inUrl)}`;
      const known = this.#verified.get(id);
      return known === undefined ? this.#verify(inUrl, id, "url") : this.#admit(known);
    }
    if (header === null) return "no token";
    return this.#refuse("is malformed: send Authorization: Bearer TOKEN, without quotes");
  }

  /**
   * Returns the credentials of a request's bearer token if it is valid and needs no verification:
   * a static token, or a JWT that was verified before. Logs nothing.
   */
  recognize(headers: HttpHeaders): Credentials | undefined {
    const header = headers.get("authorization") ?? "";
    const token = header.length > HEADER_LENGTH_MAX ? undefined : BEARER.exec(header)?.[1];
    const known = token === undefined ? undefined : this.#known(hashOf(token));
    if (known === undefined || this.#expiryProblem(known) !== undefined) return undefined;
    known.source.usedMs = this.#clock.wallMs();
    return known;
  }

  /** Runs all checks of a token for an operator, even after one has failed. */
  async inspect(token: string): Promise<Inspection> {
    const sha256 = hashOf(token);
    const credentials = this.#tokens.find(sha256);
    if (credentials === undefined) {
      const problem = this.#formatProblem(token, "operator");
      if (problem !== undefined) return { checks: [{ name: "format", problem }] };
      return await this.#issuers.inspect(token, sha256, "operator");
    }
    const { source, expiresAtMs } = credentials;
    const problem = this.#expiryProblem(credentials);
    const checks: Check[] = [
      { name: "sha256", problem: undefined, found: source.id },
      { name: "expires_at", problem, found: expiresAtMs && expiresAtMs / 1000 },
    ];
    return { checks, source, credentials: problem === undefined ? credentials : undefined };
  }

  /**
   * Logs that a request lacked a token or a permission.
   *
   * @param denial the message of the response
   * @param lack adds the token's unusable claims that explain it
   */
  logDenial(denial: string, credentials: Credentials | undefined, lack?: Lack): void {
    const causes = credentials?.omissions?.filter((one) => lack && one.explains(lack)) ?? [];
    this.#refusals.write([denial, ...causes.map(({ why }) => why)].join("; "), credentials?.source);
  }

  /**
   * Returns credentials to charge for tokenless requests to a resource that a user owns. They have
   * the limits of the user's issuer, and no permissions. Undefined if `owner` is not a user.
   */
  limitsOnlyCredentialsFor(owner: string): Credentials | undefined {
    return this.#issuers.standInFor(owner);
  }

  /** Uses these files from now on. Entries count as removed if they or their keys have changed. */
  #apply(texts: AuthTexts): void {
    const file = parseAuthFile(texts.text);
    const before = new Map(this.#sources.map((source) => [source.text, source]));
    const keep = <T extends EntryPermissions>(entry: T, keysVersion: string | number = ""): T => {
      const source = { ...entry.source, text: entry.source.text + keysVersion };
      return { ...entry, source: before.get(source.text) ?? source };
    };
    const issuerOf = (entry: IssuerEntry): Issuer => {
      if ("file" in entry.keys) {
        const text = texts.keyFiles.get(entry.keys.file) ?? "";
        return { ...keep(entry, text), publicKeys: parseKeySet(text) };
      }
      const publicKeys = this.#keysAt(entry.keys.url);
      return { ...keep(entry, publicKeys.removals), publicKeys };
    };
    const tokens = file.tokens.map((entry) => keep(entry));
    const issuers = file.issuers.map(issuerOf);
    for (const [url, keys] of this.#fetched) {
      if (issuers.some(({ publicKeys }) => publicKeys === keys)) continue;
      keys.close();
      this.#fetched.delete(url);
    }
    this.#tokens = new StaticTokens(tokens);
    this.#issuers = new Issuers(issuers, this.#clock, this.#log);
    this.#verified.clear();
    this.#texts = texts;
    this.#sources = [...tokens, ...issuers].map(({ source }) => source);
    for (const source of this.#sources) before.delete(source.text);
    for (const source of before.values()) source.isRemoved = true;
    this.onRenew();
  }

  #keysAt(url: string): FetchedKeys {
    const keys = this.#fetched.get(url) ?? new FetchedKeys(url, {
      clock: this.#clock,
      log: this.#log,
      request: this.#request,
      onRemoval: () => this.#apply(this.#texts),
    });
    this.#fetched.set(url, keys);
    return keys;
  }

  /** Returns why a token that isn't a static one can't be a JWT of an issuer either. */
  #formatProblem(token: string, place: Place): string | undefined {
    if (token.length > TOKEN_LENGTH_MAX) return TOO_LONG;
    const isSigned = SIGNED.test(token);
    if (isSigned && this.#issuers.count > 0) return undefined;
    if (place === "url" && !isSigned) return "is in the URL, which only accepts signed JWTs";
    // A common mistake: `echo TOKEN | sha256sum` includes the line break.
    const isHashedWith = (end: string) => this.#tokens.find(hashOf(token + end));
    if (["\n", "\r\n"].some(isHashedWith)) return BAD_HASH;
    if (isSigned) return "is not a known static token, and this server has no issuer of JWTs";
    if (ENCRYPTED.test(token)) return "is an encrypted JWT (JWE), but only signed ones work";
    return "is neither a known static token nor a signed JWT";
  }

  #known(sha256: string): Credentials | undefined {
    return this.#tokens.find(sha256) ?? this.#verified.get(sha256);
  }

  #verify(token: string, id: string, place: Place): MaybePromise<AuthResult> {
    const problem = this.#formatProblem(token, place);
    if (problem !== undefined) return this.#refuse(problem);
    const issuers = this.#issuers;
    return issuers.inspect(token, id, place).then((inspection) => {
      const { checks, source, credentials, keysProblem } = inspection;
      // The auth file or an issuer's keys have changed meanwhile.
      if (issuers !== this.#issuers) return this.#verify(token, id, place);
      if (credentials !== undefined) return this.#remember(id, credentials);
      const problem = firstProblem(checks);
      if (problem !== undefined) return this.#refuse(problem, source);
      this.#refusals.write(`cannot check the access token yet: ${keysProblem}`, source);
      return "no keys";
    });
  }

  #remember(id: string, credentials: Credentials): AuthResult {
    const { source, subject, limits, streams } = credentials;
    this.#verified.set(id, credentials, 1 + Math.floor((streams?.size ?? 0) / PATTERNS_PER_TOKEN));
    const isShared = (this.hasDefaultLimits || limits !== undefined) &&
      limits?.isPerAddress === undefined;
    if (isShared && subject === undefined && !this.#withoutSubject.has(source)) {
      this.#withoutSubject.add(source);
      this.#log(
        `a token of issuer ${source.name} has no sub claim, so all its users at one address ` +
          "share their rate limits; put the user's ID in sub",
      );
    }
    return this.#admit(credentials);
  }

  #admit(credentials: Credentials): AuthResult {
    const nowMs = this.#clock.wallMs();
    const problem = this.#expiryProblem(credentials, nowMs);
    if (problem !== undefined) return this.#refuse(problem, credentials.source);
    credentials.source.usedMs = nowMs;
    return credentials;
  }

  #expiryProblem(
    { source, expiresAtMs = Infinity }: Credentials,
    nowMs: number = this.#clock.wallMs(),
  ): string | undefined {
    if (nowMs < expiresAtMs) return undefined;
    return `has expired (${source.type === "token" ? "expires_at" : "exp"})`;
  }

  #refuse(problem: string, source?: AuthEntry): AuthResult {
    const message = `the access token ${problem}` as const;
    this.#refusals.write(message, source);
    return message;
  }
}

/** Returns the hash as a string, because hashing into a Buffer takes twice as long. */
function hashOf(token: string): string {
  return hash("sha256", token, "binary");
}
