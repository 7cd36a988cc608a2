/**
 * An issuer's `streams`: patterns in which a claim fills a segment, such as `{sub}`.
 *
 * @module
 */

import { DEFAULT_BUCKET, isObject, PROXY_BUCKET } from "../../protocol/mod.ts";
import { isPattern, Pattern } from "../../stream/mod.ts";
import { claimIn } from "./claims.ts";
import { AuthFileError } from "./field_reader.ts";
import { canGive, type Lack, type Omission, whyUnusable } from "./omissions.ts";
import {
  isCovered,
  type Permission,
  PERMISSIONS,
  STREAM_PATTERNS_MAX,
  StreamPermissions,
} from "./stream_permissions.ts";

/** The most patterns that one template can give a token. Each request is matched against them. */
export const FILLED_PATTERNS_MAX = 1024;

/** The slashes between segments. A claim's name can be a URL, so those within braces don't count. */
const SEPARATOR = /\/(?![^{]*\})/;
/** A segment that names a claim. */
const PLACEHOLDER = /^\{([^{}\s]+)\}$/;
/** Claims that are the same for all users of an app. */
export const COMMON_CLAIMS: readonly string[] = ["iss", "aud", "azp", "client_id"];

/** These buckets contain many users' streams, so a claim must not give anybody one of them. */
const SHARED_BUCKETS: readonly string[] = [DEFAULT_BUCKET, PROXY_BUCKET];

/** A pattern's own text, or the name of the claim that fills the segment. */
export type Segment = string | { readonly claim: string };

interface Template {
  readonly text: string;
  readonly segments: readonly Segment[];
  /** The claims in the segments, each once. */
  readonly claims: readonly string[];
  readonly permissions: readonly Permission[];
  /** For each segment, the values that would open other users' folders there. */
  readonly reserved: readonly (readonly string[])[];
}

/** The permissions that the templates give one token. */
export interface Filled {
  readonly permissions: StreamPermissions;
  /** Why templates or values were left out. */
  readonly omissions: readonly Omission[];
}

/** Patterns with claims in them, and their permissions. */
export class StreamTemplates {
  readonly #templates: readonly Template[];

  private constructor(templates: readonly Template[]) {
    this.#templates = templates;
  }

  /**
   * Parses patterns with their permissions.
   *
   * @throws AuthFileError that says which pattern is wrong
   */
  static read(where: string, value: unknown): StreamTemplates {
    if (!isObject(value) || Object.keys(value).length > STREAM_PATTERNS_MAX) {
      const expected = `up to ${STREAM_PATTERNS_MAX} patterns with their permissions`;
      throw new AuthFileError(
        `${where}: expected ${expected}, such as {"users/{sub}/*/**": ["read"]}`,
      );
    }
    return new StreamTemplates(
      Object.entries(value).map(([text, permissions], at) =>
        readTemplate(`${where}, pattern ${at + 1}`, text, permissions)
      ),
    );
  }

  /**
   * Returns the same patterns, in which claims can't have certain values.
   *
   * @param namesIn returns them for a claim that follows the segments of `parent`
   */
  reserving(namesIn: (parent: readonly Segment[], claim: string) => string[]): StreamTemplates {
    return new StreamTemplates(this.#templates.map((template) => ({
      ...template,
      reserved: template.segments.map((one, at, segments) =>
        typeof one === "object" ? [...new Set(namesIn(segments.slice(0, at), one.claim))] : []
      ),
    })));
  }

  /** The values that claims can't have, for each segment of each pattern. */
  get reservedNames(): Template["reserved"][] {
    return this.#templates.map(({ reserved }) => reserved);
  }

  /** The segments of each pattern. */
  get patterns(): (readonly Segment[])[] {
    return this.#templates.map(({ segments }) => segments);
  }

  /** Returns the permissions of a token with these claims. */
  fill(payload: unknown): Filled {
    const omissions: Omission[] = [];
    const rows = this.#templates.flatMap((template) => {
      const reasons: string[] = [];
      const patterns = this.#patternsOf(template, payload, (why) => void reasons.push(why));
      for (const why of reasons) {
        const explains = (lack: Lack) => isLeftOut(template, patterns, lack);
        omissions.push({ why: `${template.text}: ${why}`, explains });
      }
      return patterns.map((text) => [text, template.permissions] as const);
    });
    return { permissions: StreamPermissions.of(rows), omissions };
  }

  /** Whether there are folders for users, and no pattern for everybody opens them. */
  get separatesUsers(): boolean {
    const personal = this.#personal;
    const common = this.#templates.filter((one) => !personal.includes(one))
      .map((one) => new Pattern(widest(one.segments)));
    if (personal.length === 0) return common.length === 0;
    return !personal.some(({ segments }) => isCovered(widest(segments), common));
  }

  /** The folders that users get: each template that differs between them, up to its last claim. */
  get folders(): (readonly Segment[])[] {
    return this.#personal.filter(({ permissions }) => permissions.length > 0).map(({ segments }) =>
      segments.slice(0, segments.findLastIndex((one) => typeof one === "object") + 1)
    );
  }

  /** The templates that differ between users. */
  get #personal(): Template[] {
    return this.#templates.filter(({ claims }) =>
      claims.some((name) => !COMMON_CLAIMS.includes(name))
    );
  }

  /** Returns a pattern for each combination of the claims' values. */
  #patternsOf(template: Template, payload: unknown, omit: (why: string) => void): string[] {
    let patterns = [template.segments];
    for (const name of template.claims) {
      const values = this.#valuesOf(template, name, claimIn(payload, name), omit);
      if (patterns.length * values.length > FILLED_PATTERNS_MAX) {
        omit(`the ${name} claim makes it more than ${FILLED_PATTERNS_MAX} patterns`);
        return [];
      }
      patterns = patterns.flatMap((segments) =>
        values.map((value) => segments.map((one) => isClaim(one, name) ? value : one))
      );
    }
    return patterns.map((segments) => segments.join("/"));
  }

  #valuesOf(
    { segments, reserved }: Template,
    name: string,
    claim: unknown,
    omit: (why: string) => void,
  ): string[] {
    const given = [claim ?? []].flat();
    if (given.length === 0) omit(whyUnusable(name, claim, "a path segment"));
    const valid = given.map(segmentOf).filter((value) => value !== undefined);
    if (valid.length < given.length) omit(`a value of the ${name} claim can't be a path segment`);
    const shared = reserved.filter((_, at) => isClaim(segments[at], name)).flat();
    if (isClaim(segments[0], name)) shared.push(...SHARED_BUCKETS);
    const own = valid.filter((value) => !shared.includes(value));
    if (own.length < valid.length) {
      omit(
        `a value of the ${name} claim names a shared bucket or folder; give this user or group ` +
          "another ID, or move the other users' folders to another prefix",
      );
    }
    return [...new Set(own)];
  }
}

/** Whether other values could make a template give what is lacking, unlike these `filled` ones. */
function isLeftOut(
  { segments, permissions }: Template,
  filled: readonly string[],
  lack: Lack,
): boolean {
  const gives = (text: string) => canGive(new Pattern(text), permissions, lack);
  if (!gives(widest(segments))) return false;
  const isOneStream = lack.type === "permission" && lack.target?.stream !== undefined;
  return !(isOneStream && filled.some(gives));
}

function readTemplate(where: string, text: string, permissions: unknown): Template {
  const wrong = (why: string) => new AuthFileError(`${where}: ${why}`);
  if (
    !Array.isArray(permissions) ||
    !permissions.every((permission) => PERMISSIONS.includes(permission))
  ) {
    throw wrong(`expected a list with any of ${PERMISSIONS.join(", ")}`);
  }
  const segments: Segment[] = [];
  const claims = new Set<string>();
  for (const part of text.split(SEPARATOR)) {
    const claim = PLACEHOLDER.exec(part)?.[1];
    if (part === "") {
      throw wrong("a segment is empty: leave out leading, trailing and double slashes");
    }
    if (claim === undefined && (/[{}]/.test(part) || !isPattern(part))) {
      throw wrong("a {claim}, * or ** must be a whole segment, as in users/{sub}/*/**");
    }
    if (claim !== undefined) claims.add(claim);
    segments.push(claim === undefined ? part : { claim });
  }
  return { text, segments, claims: [...claims], permissions, reserved: [] };
}

function isClaim(segment: Segment | undefined, name: string): boolean {
  return typeof segment === "object" && segment.claim === name;
}

/** Returns the pattern for all streams that these segments can give to anybody. */
function widest(segments: readonly Segment[]): string {
  return segments.map((segment) => typeof segment === "string" ? segment : "*").join("/");
}

/** Returns a claim's value as one literal segment; undefined if it can't be one. */
function segmentOf(value: unknown): string | undefined {
  // JSON.parse() rounds larger numbers, so that two users could get the same folder.
  if (Number.isSafeInteger(value)) return String(value);
  if (typeof value !== "string" || !value.isWellFormed()) return undefined;
  return ["", ".", ".."].includes(value) || /[/*\0]/.test(value) ? undefined : value;
}
