import { nearest } from "../../node/config/unknown_names.ts";

/** The auth file is invalid. The message is one line that names the field. */
export class AuthFileError extends Error {
  /** @param message a single line that contains no values from the file */
  constructor(message: string) {
    super(message);
    this.name = "AuthFileError";
  }
}

/** Reads and checks the fields of one object of the auth file. */
export class FieldReader {
  readonly #where: string;
  readonly #values: Readonly<Record<string, unknown>>;

  /** @param where path of the object, such as `tokens[0]`; empty for the whole file */
  constructor(where: string, value: unknown, known: readonly string[]) {
    this.#where = where;
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      throw new AuthFileError(`${where === "" ? "" : `${where}: `}expected a JSON object`);
    }
    this.#values = value as Record<string, unknown>;
    for (const name of Object.keys(value)) {
      if (known.includes(name)) continue;
      const near = nearest(name, known);
      const hint = near === undefined
        ? `the known fields are ${known.join(", ")}`
        : `did you mean ${near}?`;
      throw new AuthFileError(`${this.#at(name)}: unknown field; ${hint}`);
    }
  }

  wrong(name: string, expected: string): AuthFileError {
    return new AuthFileError(`${this.#at(name)}: expected ${expected}`);
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }

  /** Reads a field; undefined if it is missing. */
  optional<T>(
    name: string,
    expected: string,
    read: (raw: unknown) => T | undefined,
  ): T | undefined {
    const raw = this.#values[name];
    if (raw === undefined) return undefined;
    const value = read(raw);
    if (value === undefined) throw this.wrong(name, expected);
    return value;
  }

  /** Reads a field that is required unless there is a fallback. */
  needed<T>(
    name: string,
    expected: string,
    read: (raw: unknown) => T | undefined,
    fallback?: T,
  ): T {
    const value = this.optional(name, expected, read) ?? fallback;
    if (value === undefined) throw this.wrong(name, expected);
    return value;
  }

  /** Reads a boolean field; undefined if it is missing. */
  flag(name: string): boolean | undefined {
    return this.optional(
      name,
      "true or false",
      (raw) => typeof raw === "boolean" ? raw : undefined,
    );
  }

  /** Reads an object; undefined if it is missing. */
  object<T>(name: string, read: (where: string, value: unknown) => T): T | undefined {
    const value = this.#values[name];
    return value === undefined ? undefined : read(this.#at(name), value);
  }

  /** Reads a list of objects; empty if it is missing. */
  objects<T>(name: string, read: (where: string, value: unknown) => T): T[] {
    const list = this.#values[name] ?? [];
    if (!Array.isArray(list)) throw this.wrong(name, "a list of objects");
    return list.map((value, at) => read(this.#at(`${name}[${at}]`), value));
  }

  #at(name: string): string {
    return this.#where === "" ? name : `${this.#where}.${name}`;
  }
}
