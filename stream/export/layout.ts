/**
 * How the fields of a record become items of an array, and back.
 *
 * @module
 */

/** An error about a stored state that can't be read. */
export function damaged(what: string): Error {
  return new Error(`cannot read the state of a group: ${what}`);
}

/** A type of value. */
export interface Type<T> {
  /** Turns a value into an item of an array. By default, it is one already. */
  write?(value: NonNullable<T>): unknown;
  /** Turns an item back, or undefined if the record is too short. @throws Error if it is damaged */
  read(item: unknown): T;
  /** Command version that has added the field; undefined if its record always had it. */
  readonly since?: number;
  /** A field with this value can be left out at the end of a record. */
  readonly absent?: T;
}

export type Types = Readonly<Record<string, Type<unknown>>>;
/** A type for each field of `O`, also for the optional ones. */
export type TypesOf<O> = { readonly [K in keyof Required<O>]: Type<O[K]> };
export type ValuesOf<F> = {
  readonly [K in keyof F]: F[K] extends Rows<infer T> ? readonly T[]
    : F[K] extends Type<infer T> ? T
    : never;
};

export const number: Type<number> = {
  read(item) {
    if (typeof item !== "number") throw damaged("a number is missing");
    return item;
  },
};

export const text: Type<string> = {
  read(item) {
    if (typeof item !== "string") throw damaged("a text is missing");
    return item;
  },
};

export const flag: Type<boolean> = { read: (item) => item === true };

export const bytes: Type<Uint8Array> = {
  read(item) {
    if (!(item instanceof Uint8Array)) throw damaged("bytes are missing");
    return item;
  },
};

/** One of these texts. Never remove one that a release has stored. */
export function oneOf<const T extends string>(...values: readonly T[]): Type<T> {
  return {
    read(item) {
      const value = values.find((one) => one === item);
      if (value === undefined) throw damaged(`a text is none of ${values.join(", ")}`);
      return value;
    },
  };
}

/** A value or undefined. */
export function optional<T>({ write, read }: Type<T>): Type<T | undefined> {
  return {
    write,
    read: (item) => item === null || item === undefined ? undefined : read(item),
  };
}

/** A value that is missing in older records, which mean this one. */
export function or<T>(type: Type<T>, absent: T): Type<T> {
  return { ...type, absent, read: (item) => item === undefined ? absent : type.read(item) };
}

/** A field that this command version has added. */
export function since<T>(version: number, type: Type<T>): Type<T> {
  return { ...type, since: version };
}

/** An array whose items the caller converts. */
export const array: Type<unknown[]> = { read: arrayOf };

function arrayOf(item: unknown): unknown[] {
  if (!Array.isArray(item)) throw damaged("a list is missing");
  return item;
}

/** Any number of values. */
export function list<T extends NonNullable<unknown>>({ write, read }: Type<T>): Type<readonly T[]> {
  return {
    ...write && { write: (values: readonly T[]) => values.map(write) },
    read: (item) => arrayOf(item).map(read),
  };
}

/** An object, as an array of its fields. */
export function group<F extends Types>(fields: F): Type<ValuesOf<F>> {
  const layout = new Layout(fields);
  return {
    write: (value) => layout.write(value as Values, []),
    read: (item) => layout.read(arrayOf(item), 0) as ValuesOf<F>,
  };
}

/** Values at the end of a record, and how many of them one record has at most. */
export interface Rows<T> {
  readonly max: number;
  /** Undefined if each row is a single value. */
  readonly layout: Layout | undefined;
  /** Turns the items from `at` on into rows. */
  read(items: unknown[], at: number): T[];
}

/** Rows with these fields. @param copy makes frequent rows faster */
export function rows<F extends Types>(max: number, fields: F, copy?: Copy<F>): Rows<ValuesOf<F>> {
  const layout = new Layout(fields, copy as Copy);
  const width = layout.names.length;
  const read = (items: unknown[], at: number) => {
    const values: ValuesOf<F>[] = [];
    for (; at < items.length; at += width) values.push(layout.read(items, at) as ValuesOf<F>);
    return values;
  };
  return { max, layout, read };
}

/** Rows of one value each. */
export function values<T>(max: number, type: Type<T>): Rows<T> {
  const read = (items: unknown[], at: number) => {
    const values: T[] = [];
    for (; at < items.length; at++) values.push(type.read(items[at]));
    return values;
  };
  return { max, layout: undefined, read };
}

export type Values = Readonly<Record<string, unknown>>;

/**
 * Sets all fields of an object to those of another. Objects that occur by the million have such a
 * function, because fields whose names are variables are ten times slower. They are read from the
 * array when they are needed, so `...` doesn't copy them.
 */
export type Copy<F = Types> = (
  to: { -readonly [K in keyof ValuesOf<F>]: ValuesOf<F>[K] },
  from: ValuesOf<F>,
) => void;

/** An object whose fields are in an array, from `at` on. */
class View {
  readonly #items: unknown[];
  readonly #at: number;

  constructor(items: unknown[], at: number) {
    this.#items = items;
    this.#at = at;
  }

  /** Returns a class with a getter and a setter for each field. */
  static of(fields: Types): typeof View {
    const Named = class extends View {};
    for (const [i, [name, { read, write }]] of Object.entries(fields).entries()) {
      Object.defineProperty(Named.prototype, name, {
        get(this: View) {
          return read(this.#items[this.#at + i]);
        },
        set(this: View, value: unknown) {
          this.#items[this.#at + i] = itemOf(value, write);
        },
      });
    }
    return Named;
  }
}

/** Turns a value into an item of an array. */
export function itemOf(value: unknown, write: Type<unknown>["write"]): unknown {
  return value === undefined ? null : write === undefined ? value : write(value as object);
}

/** The order of fields in an array. */
export class Layout {
  readonly names: readonly string[];
  readonly #types: readonly Type<unknown>[];
  readonly #copy: Copy | undefined;
  readonly #View: typeof View;

  constructor(fields: Types, copy?: Copy) {
    this.names = Object.keys(fields);
    this.#types = Object.values(fields);
    this.#copy = copy;
    this.#View = View.of(fields);
  }

  /** Adds fields to an array. @param isWhole adds all of them, because something follows */
  write(from: Values, to: unknown[], isWhole = false): unknown[] {
    const start = to.length;
    if (this.#copy !== undefined) {
      this.#copy(new this.#View(to, start) as unknown as Values, from);
    } else {
      for (let i = 0; i < this.names.length; i++) {
        const name = this.names[i] as string; // i < length
        to.push(itemOf(from[name], this.#types[i]?.write));
      }
    }
    if (!isWhole) shorten(this.#types, to, start);
    return to;
  }

  /** Reads the fields that begin at `at`. */
  read(from: unknown[], at: number): Values {
    if (this.#copy !== undefined) return new this.#View(from, at) as unknown as Values;
    const values: Record<string, unknown> = {};
    for (let i = 0; i < this.names.length; i++) {
      const name = this.names[i] as string; // i < length
      values[name] = this.#types[i]?.read(from[at + i]);
    }
    return values;
  }
}

/**
 * Leaves out newer fields at the end, but not one of several that the same version has added.
 *
 * @param start where the items with these types begin
 */
export function shorten(types: readonly Type<unknown>[], items: unknown[], start: number): void {
  let count = types.length;
  const isOmissible = (at: number): boolean =>
    types[at]?.since !== undefined && items[start + at] === (types[at].absent ?? null);
  while (count > 0 && isOmissible(count - 1)) count--;
  const since = types[count - 1]?.since;
  while (since !== undefined && types[count]?.since === since) count++;
  while (items.length > start + count) items.pop();
}
