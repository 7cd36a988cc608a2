/**
 * Puts the configuration together. Later ones win: defaults, profile, config file, environment, flags.
 *
 * @module
 */

import { messageOf } from "../../io/mod.ts";
import { DuplicateKey, parseJsonc } from "../../protocol/mod.ts";
import { adminListenOf } from "./admin.ts";
import { clusterFileEntries, clusterOf } from "./cluster.ts";
import { coldOf } from "./cold.ts";
import { defaultCores } from "./cores.ts";
import { CLIENT_VARIABLES, idleOptionWarnings, refuseIdleBackups } from "./idle_options.ts";
import { refuseMistypedVariables } from "./mistyped_variables.ts";
import { narrowPatternWarnings } from "./narrow_patterns.ts";
import {
  envName,
  fallbackOf,
  fileKey,
  type Option,
  OPTION_KEYS,
  type OptionKey,
  OPTIONS,
  PROGRAM_FLAGS,
  PROGRAM_OPTIONS,
} from "./options.ts";
import { PROFILES } from "./profiles.ts";
import { checkSecurity } from "./security_options.ts";
import {
  type Config,
  ConfigError,
  type ConfigInput,
  type Machine,
  type OptionValues,
} from "./types.ts";
import { nearest, successorOf, wasDropped } from "./unknown_names.ts";

/** Input of {@linkcode resolveConfig}. */
export interface ConfigSources {
  /** Flags without their dashes, and their values. */
  readonly flags: ReadonlyMap<string, string>;
  /** Environment variables. Only non-empty ones whose names begin with `URSULA_` set options. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Reads a config file as text. */
  readonly readFile: (path: string) => Promise<string>;
  /** Properties of the machine, which some defaults depend on. */
  readonly machine: Machine;
}

/** A configuration, and where its values come from. */
export interface ResolvedConfig {
  /** The values. */
  readonly config: Config;
  /** The source of each value, such as `default`, `profile tiny`, `ursula.json`, `--listen`. */
  readonly origins: Readonly<Record<OptionKey, string>>;
  /** The data directory as the user wrote it, with quotes and `~`. */
  readonly writtenDataDir?: string | undefined;
  /** Lines for the log. */
  readonly warnings: readonly string[];
}

/** A value that is not parsed yet. `place` names it in error messages. */
interface Given {
  readonly key: OptionKey;
  readonly place: string;
  readonly origin: string;
  readonly raw: unknown;
}

type Values = { -readonly [K in OptionKey]?: OptionValues[K] };

const keyByFlag = new Map(
  OPTION_KEYS.filter((key) => !OPTIONS[key].secret).map((key) => [OPTIONS[key].flag, key]),
);
const keyByEnv = new Map(OPTION_KEYS.map((key) => [envName(OPTIONS[key].flag), key]));
const keyByFile = new Map(OPTION_KEYS.map((key) => [fileKey(OPTIONS[key].flag), key]));

/** Variable with the path of the config file. */
const CONFIG_FILE_ENV = envName("config");

/**
 * The configuration of a program.
 *
 * @throws {ConfigError} at the first invalid value, at unknown flags and keys, and at some variables
 */
export async function resolveConfig(sources: ConfigSources): Promise<ResolvedConfig> {
  const warnings: string[] = [];
  const { home } = sources.machine;
  const namedFile = sources.flags.get("config") ?? (sources.env[CONFIG_FILE_ENV] || undefined);
  const filePath = normalize(namedFile, OPTIONS.raftClusterConfig, home) as string | undefined;
  const fromFile = filePath === undefined ? [] : await givenByFile(filePath, sources.readFile);
  const explicit = [...givenByEnv(sources.env, warnings), ...givenByFlags(sources.flags)];
  const named = [...fromFile, ...explicit].findLast(({ key }) => key === "raftClusterConfig");
  // The cluster file overrides the config file. Variables and flags override the cluster file,
  // so that nodes that share one can each have their own id.
  const fromCluster = named === undefined
    ? []
    : await givenByCluster(named, sources.readFile, home);
  const given = [...fromFile, ...fromCluster, ...explicit];
  const givenFlags = given.map(({ key }) => OPTIONS[key].flag);
  refuseMistypedVariables(
    sources.env,
    filePath === undefined ? givenFlags : [...givenFlags, "config"],
  );
  for (const one of given) warnings.push(...unitWarnings(one, home));
  const resolved = layer(given, sources.machine);
  warnings.push(...narrowPatternWarnings(resolved.config));
  const isGiven = (option: OptionKey) => given.some(({ key }) => key === option);
  refuseIdleBackups(resolved.config, isGiven);
  warnings.push(...idleOptionWarnings(resolved.config, isGiven, sources.env));
  const dataDir = given.findLast(({ key }) => key === "dataDir")?.raw;
  return {
    ...resolved,
    writtenDataDir: typeof dataDir === "string" ? dataDir : undefined,
    warnings,
  };
}

/**
 * The configuration of a node inside another program.
 *
 * @throws {ConfigError} at the first invalid value, and at unknown keys
 */
export function configFromInput(input: ConfigInput, machine: Machine): Config {
  const given: Given[] = [];
  for (const [name, raw] of Object.entries(input)) {
    if (raw === undefined) continue;
    const key = OPTION_KEYS.find((known) => known === name && !PROGRAM_OPTIONS.includes(known));
    if (key === undefined) throw unknown(`option ${name}`, name, OPTION_KEYS, "");
    given.push({ key, place: `option ${name}`, origin: "program", raw });
  }
  return layer(given, machine).config;
}

function givenByFlags(flags: ReadonlyMap<string, string>): Given[] {
  const given: Given[] = [];
  const programFlags = PROGRAM_FLAGS.map(({ flag }) => flag);
  for (const [flag, raw] of flags) {
    const key = keyByFlag.get(flag);
    if (key !== undefined) given.push({ key, place: `--${flag}`, origin: `--${flag}`, raw });
    else if (!programFlags.includes(flag)) throw unknownFlag(flag);
  }
  return given;
}

/** The error for an unknown flag. @param flag without its dashes */
export function unknownFlag(flag: string): ConfigError {
  const secret = OPTION_KEYS.find((key) => OPTIONS[key].secret && OPTIONS[key].flag === flag);
  if (secret !== undefined) {
    const places = `${envName(flag)}, or ${fileKey(flag)} in the config file`;
    return new ConfigError(
      `there is no flag --${flag}, because all users of a machine can read flags; set ${places}`,
    );
  }
  const successor = successorOf(flag);
  if (successor !== undefined) {
    return new ConfigError(`unknown flag --${flag}; did you mean ${successor}?`);
  }
  if (wasDropped(flag)) {
    return new ConfigError(`unknown flag --${flag}; leave it out, nothing replaces it`);
  }
  const known = [...keyByFlag.keys(), ...PROGRAM_FLAGS.map(({ flag }) => flag)];
  return unknown(`flag --${flag}`, flag, known, "--");
}

/** A trailing comment. `docker run --env-file` and systemd's `EnvironmentFile=` don't strip it. */
const COMMENT = /(?:^|\s)#[^]*/;

function givenByEnv(env: ConfigSources["env"], warnings: string[]): Given[] {
  const given: Given[] = [];
  for (const [name, raw] of Object.entries(env)) {
    if (!name.startsWith("URSULA_") || name === CONFIG_FILE_ENV || !raw) continue;
    const key = keyByEnv.get(name);
    const successor = successorOf(flagOf(name));
    if (key !== undefined) {
      const comment = COMMENT.exec(raw)?.[0].trim();
      if (OPTIONS[key].secret) {
        if (isQuoted(raw)) {
          warnings.push(`the quotes around the value of ${name} count as a part of it`);
        }
        if (comment !== undefined) {
          warnings.push(`the # in the value of ${name}, and what follows, count as a part of it`);
        }
      } else if (comment !== undefined) {
        throw new ConfigError(
          `${name} ${show(raw)}: put the comment ${
            show(comment)
          } on a line of its own; if it is a ` +
            `part of the value, use --${OPTIONS[key].flag}`,
        );
      }
      given.push({ key, place: name, origin: name, raw });
    } else if (successor !== undefined) {
      warnings.push(`ignored unknown variable ${name}; it is now the flag ${successor}`);
    } else if (wasDropped(flagOf(name))) {
      warnings.push(`ignored unknown variable ${name}; nothing replaces it`);
    } else if (!CLIENT_VARIABLES.includes(name)) {
      const known = [...keyByEnv.keys(), CONFIG_FILE_ENV];
      warnings.push(`ignored ${unknown(`variable ${name}`, name, known, "").message}`);
    }
  }
  return given;
}

function flagOf(envName: string): string {
  return envName.slice("URSULA_".length).toLowerCase().replaceAll("_", "-");
}

async function givenByFile(
  path: string,
  readFile: (path: string) => Promise<string>,
): Promise<Given[]> {
  const content = await readJson("config file", path, '{"listen": …}', readFile);
  const given: Given[] = [];
  for (const [name, raw] of Object.entries(content)) {
    const key = keyByFile.get(name);
    if (key === undefined) throw unknown(`key ${name} in ${path}`, name, keyByFile.keys(), "");
    given.push({ key, place: `${path}: ${name}`, origin: path, raw });
  }
  return given;
}

async function givenByCluster(
  named: Given,
  readFile: (path: string) => Promise<string>,
  home: string | undefined,
): Promise<Given[]> {
  const option = OPTIONS.raftClusterConfig;
  const path = option.kind.read(normalize(named.raw, option, home));
  if (path === undefined) return []; // `layer` throws the error
  const content = await readJson("cluster file", path, '{"peers": […]}', readFile);
  return clusterFileEntries(path, content).map(({ key, name, raw }) => {
    return { key, place: `${path}: ${name}`, origin: path, raw };
  });
}

async function readJson(
  what: string,
  path: string,
  example: string,
  readFile: (path: string) => Promise<string>,
): Promise<object> {
  let text: string;
  try {
    text = await readFile(path);
  } catch (error) {
    throw new ConfigError(`cannot read the ${what} ${path}: ${messageOf(error)}`);
  }
  let content: unknown;
  try {
    content = parseJsonc(text);
  } catch (error) {
    if (error instanceof DuplicateKey) throw new ConfigError(`${what} ${path}: ${error.message}`);
    // Only report the line and column. The parser's message quotes the file, which may contain
    // secrets.
    const place = /line \d+ column \d+/.exec(messageOf(error))?.[0];
    throw new ConfigError(`${what} ${path} is not valid JSON${place ? `, at ${place}` : ""}`);
  }
  if (typeof content !== "object" || content === null || Array.isArray(content)) {
    throw new ConfigError(`${what} ${path}: expected a JSON object such as ${example}`);
  }
  return content;
}

/** Puts the given values over profile and defaults. Later values win. */
function layer(given: readonly Given[], machine: Machine): Omit<ResolvedConfig, "warnings"> {
  const explicit: Values = {};
  const origins: { [K in OptionKey]?: string } = {};
  for (const one of given) {
    parseInto(
      one.key,
      { ...one, raw: normalize(one.raw, OPTIONS[one.key], machine.home) },
      explicit,
    );
    origins[one.key] = one.origin;
  }
  const profile = explicit.profile ?? "none";
  const profileValues = profile === "none" ? {} : PROFILES[profile].values;
  const options = { ...defaults(machine), ...profileValues, ...explicit };
  for (const key of OPTION_KEYS) {
    origins[key] ??= key in profileValues ? `profile ${profile}` : "default";
  }
  for (const key of ["coldFlushMinHotBytes", "coldFlushMaxBytes"] as const) {
    if (options[key] === undefined) origins[key] = origins.coldFlushBytes;
  }
  checkRelations(options);
  checkSecurity(options);
  const cold = coldOf(options);
  const cluster = clusterOf(options, explicit.nodeId !== undefined);
  const clusterListen = cluster.listen ?? options.clusterListen;
  const adminListen = adminListenOf(options);
  const cores = origins.cores === "default" && defaultCores(machine, options.maxMemoryBytes);
  const groups = explicit.raftGroupCount === undefined && { hasUsualGroupCount: true } as const;
  const derived = { ...cores, ...groups, ...cold, adminListen, clusterListen, cluster };
  const config: Config = { ...options, ...derived };
  // The cast is safe: `defaults` and the loop above set every key.
  return { config, origins: origins as Record<OptionKey, string> };
}

function parseInto<K extends OptionKey>(key: K, given: Given, into: Values): void {
  const option: Option<OptionValues[K]> = OPTIONS[key];
  const value = option.kind.read(given.raw);
  if (value === undefined) {
    const shown = option.secret ? "" : ` ${show(given.raw)}`;
    const successor = successorOf(`${option.flag}=${given.raw}`);
    const hint = successor === undefined
      ? option.kind.hint?.(`${given.raw}`) ?? ""
      : `; did you mean ${successor}?`;
    throw new ConfigError(`${given.place}${shown}: expected ${option.kind.expected}${hint}`);
  }
  into[key] = value;
}

/** Warns about a duration without a unit: it means ms here, but seconds in `ursulactl`. */
function unitWarnings({ key, place, raw }: Given, home: string | undefined): string[] {
  const option = OPTIONS[key];
  const { flag, kind: { bareUnit } } = option;
  const number = `${normalize(raw, option, home)}`;
  const isClear = bareUnit === undefined || flag.endsWith(`-${bareUnit}`);
  if (isClear || !/^0*[1-9][0-9]*$/.test(number)) return [];
  return [`${place} ${number} means ${number}${bareUnit}; add the unit, such as ${number}s`];
}

function defaults(machine: Machine): OptionValues {
  const values: Values = {};
  const set = <K extends OptionKey>(key: K) => values[key] = fallbackOf(key, machine);
  OPTION_KEYS.forEach(set);
  // Every key was set just now.
  return values as OptionValues;
}

function checkRelations(config: OptionValues): void {
  const { maxBodyBytesInFlight: flight } = OPTIONS;
  for (const key of ["maxAppendBytes", "maxBatchBytes", "maxSnapshotBytes"] as const) {
    if (config.maxBodyBytesInFlight >= config[key]) continue;
    const { flag, kind } = OPTIONS[key];
    throw new ConfigError(
      `--${flight.flag} (${flight.kind.write(config.maxBodyBytesInFlight)}) must be at least ` +
        `--${flag} (${kind.write(config[key])})`,
    );
  }
}

function unknown(
  what: string,
  name: string,
  known: Iterable<string>,
  prefix: string,
): ConfigError {
  const near = nearest(name, known);
  const hint = near === undefined ? "see --help" : `did you mean ${prefix}${near}?`;
  return new ConfigError(`unknown ${what}; ${hint}`);
}

function show(raw: unknown): string {
  const text = typeof raw === "string" ? raw : JSON.stringify(raw) ?? String(raw);
  return text.length > 80 ? `${text.slice(0, 80)}…` : text === "" ? '""' : text;
}

/** A value in quotes. */
const QUOTED = /^(?:(["'])([^]*)\1|[“„”]([^]*)[“”]|[‘‚’]([^]*)[‘’])$/;
const HOME = /^~(?=$|[/\\])/;

/** Whether a value is in quotes that the shell has not removed. */
function isQuoted(raw: string): boolean {
  return raw.length > 1 && QUOTED.test(raw);
}

/**
 * Removes the quotes that `docker run --env-file` and YAML lists keep, and white space such as the CR of
 * a Windows line end. In paths, replaces `~` with the home directory, as shells do. Secrets stay as
 * they are.
 */
function normalize(
  raw: unknown,
  { kind, secret }: Pick<Option<unknown>, "kind" | "secret">,
  home: string | undefined,
): unknown {
  if (typeof raw !== "string" || secret) return raw;
  const text = raw.trim().replace(QUOTED, "$2$3$4").trim();
  return kind.isPath && home !== undefined ? text.replace(HOME, () => home) : text;
}
