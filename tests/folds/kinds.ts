/**
 * A second, simple implementation of each fold, with messages for it.
 *
 * @module
 */

import * as fc from "fast-check";
import * as Y from "yjs";
import { exampleModule } from "./modules.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** A fold for tests. */
export interface Kind {
  readonly name: string;
  /** Content type of its streams. */
  readonly contentType: "application/json" | "application/octet-stream";
  readonly stateType: string;
  /** Body of the request that creates the fold. */
  readonly binding: () => Promise<Uint8Array | string>;
  /** Messages that a client sends together. */
  readonly messages: fc.Arbitrary<readonly Uint8Array[]>;
  /** Returns the state of all messages in a format for comparisons. */
  readonly fold: (base: Uint8Array, messages: readonly Uint8Array[]) => unknown;
  /** Converts a state of the server to the same format. */
  readonly read: (state: Uint8Array) => unknown;
  /** Returns a snapshot of a client. Each number results in another one. */
  readonly snapshot: (number: number) => Uint8Array;
}

type Json = null | number | string | boolean | readonly Json[] | { readonly [key: string]: Json };

const KEY = fc.constantFrom("a", "b", "c", 'quote"', "ä");
const SCALAR = fc.oneof(fc.integer(), fc.boolean(), fc.string({ maxLength: 20 }));

const PATCH: fc.Arbitrary<Json> = fc.letrec<{ patch: Json; value: Json }>((tie) => ({
  patch: fc.dictionary(KEY, tie("value"), { maxKeys: 3, noNullPrototype: true }),
  value: fc.oneof({ maxDepth: 3 }, fc.constant(null), SCALAR, fc.array(SCALAR), tie("patch")),
})).patch;

function textOf(value: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(value));
}

function isObject(value: Json | undefined): value is { readonly [key: string]: Json } {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** The algorithm of RFC 7396. */
function merge(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch;
  const result = new Map(isObject(target) ? Object.entries(target) : []);
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) result.delete(key);
    else result.set(key, merge(result.get(key), value));
  }
  return Object.fromEntries(result);
}

/** Makes some messages so large that the server reads them in several parts. */
function withLarge(
  messages: fc.Arbitrary<Uint8Array>,
  large: fc.Arbitrary<Uint8Array>,
): fc.Arbitrary<readonly Uint8Array[]> {
  const many = fc.array(messages, { minLength: 1, maxLength: 6 });
  const one = large.map((message) => [message]);
  return fc.oneof({ weight: 9, arbitrary: many }, { weight: 1, arbitrary: one });
}

const LARGE = fc.integer({ min: 100, max: 700_000 }).map((length) => "x".repeat(length));

const mergePatch: Kind = {
  name: "json-merge-patch",
  contentType: "application/json",
  stateType: "application/json",
  binding: () => Promise.resolve('{"builtin":"json-merge-patch"}'),
  messages: withLarge(
    fc.oneof({ weight: 9, arbitrary: PATCH }, { weight: 1, arbitrary: SCALAR }).map(textOf),
    LARGE.map((text) => textOf({ large: { text } })),
  ),
  fold(base, messages) {
    const values = messages.map((message): Json => JSON.parse(decoder.decode(message)));
    return JSON.stringify(values.reduce(merge, JSON.parse(decoder.decode(base) || "{}")));
  },
  read: (state) => decoder.decode(state),
  snapshot: (number) => textOf({ snapshot: { number } }),
};

const latestByKey: Kind = {
  ...mergePatch,
  name: "latest-by-key",
  binding: () => Promise.resolve('{"builtin":"latest-by-key"}'),
  messages: withLarge(
    fc.oneof(
      { weight: 8, arbitrary: fc.record({ key: KEY, value: fc.option(PATCH) }) },
      { weight: 1, arbitrary: fc.record({ key: fc.integer(), value: SCALAR }) },
      { weight: 1, arbitrary: SCALAR },
    ).map(textOf),
    LARGE.map((value) => textOf({ key: "large", value })),
  ),
  fold(base, messages) {
    const values = new Map<string, Json>(Object.entries(JSON.parse(decoder.decode(base) || "{}")));
    for (const message of messages) {
      const { key, value } = JSON.parse(decoder.decode(message));
      if (key === undefined) continue;
      if (value === null) values.delete(`${key}`);
      else values.set(`${key}`, value);
    }
    // An object would put numeric keys first.
    const members = Array.from(
      values,
      (pair) => pair.map((part) => JSON.stringify(part)).join(":"),
    );
    return `{${members}}`;
  },
};

/** Returns the length of an update as a variable-length integer, followed by the update. */
function framed(update: Uint8Array): number[] {
  const bytes: number[] = [];
  let left = update.length;
  for (; left >= 0x80; left = Math.floor(left / 0x80)) bytes.push(left % 0x80 + 0x80);
  return [...bytes, left, ...update];
}

function documentOf(updates: readonly Uint8Array[]): Y.Doc {
  const document = new Y.Doc();
  for (const update of updates) Y.applyUpdate(document, update);
  return document;
}

function updatesIn(message: Uint8Array): Uint8Array[] {
  const updates: Uint8Array[] = [];
  for (let at = 0; at < message.length;) {
    let length = 0, scale = 1, byte = 0x80;
    for (; byte >= 0x80; scale *= 0x80) {
      byte = message[at++] ?? 0;
      length += byte % 0x80 * scale;
    }
    updates.push(message.subarray(at, at += length));
  }
  return updates;
}

/** Each message is from another client that doesn't know the others. */
const EDIT = fc.record({
  client: fc.noBias(fc.integer({ min: 1, max: 2 ** 31 })),
  texts: fc.array(fc.string({ minLength: 1, maxLength: 20 }), { minLength: 1, maxLength: 3 }),
}).map(({ client, texts }) => {
  const document = new Y.Doc();
  document.clientID = client;
  const message: number[] = [];
  document.on("update", (update: Uint8Array) => message.push(...framed(update)));
  for (const [at, text] of texts.entries()) {
    document.getText("text").insert(0, text);
    document.getMap<string>("map").set(`${at}`, text);
  }
  return Uint8Array.from(message);
});

function contentsOf(document: Y.Doc): unknown {
  return { text: document.getText("text").toString(), map: document.getMap("map").toJSON() };
}

const yjs: Kind = {
  name: "yjs",
  contentType: "application/octet-stream",
  stateType: "application/octet-stream",
  binding: () => Promise.resolve('{"builtin":"yjs"}'),
  messages: fc.array(EDIT, { minLength: 1, maxLength: 6 }),
  fold: (base, messages) =>
    contentsOf(documentOf([...base.length > 0 ? [base] : [], ...messages.flatMap(updatesIn)])),
  read: (state) => contentsOf(documentOf([state])),
  snapshot(number) {
    const document = new Y.Doc();
    document.clientID = 2 ** 31 + 1 + number;
    document.getText("text").insert(0, `snapshot ${number}`);
    return Y.encodeStateAsUpdate(document);
  },
};

const balance: Kind = {
  name: "balance",
  contentType: "application/json",
  stateType: "application/json",
  binding: () => exampleModule("balance"),
  messages: withLarge(fc.integer({ min: -1e6, max: 1e6 }).map(textOf), LARGE.map(textOf)),
  fold(base, messages) {
    const values = messages.map((message): unknown => JSON.parse(decoder.decode(message)));
    const sum = values.reduce<number>(
      (all, value) => typeof value === "number" ? all + value : all,
      Number(decoder.decode(base)),
    );
    return base.length === 0 && messages.length === 0 ? "" : String(sum);
  },
  read: (state) => decoder.decode(state),
  snapshot: (number) => textOf(number),
};

const lastMessages: Kind = {
  name: "last messages",
  contentType: "application/octet-stream",
  stateType: "application/x-ndjson",
  binding: () => exampleModule("last_messages"),
  messages: withLarge(
    fc.string({ minLength: 1, maxLength: 50 }).map((text) =>
      encoder.encode(text.replaceAll("\n", ""))
    ).filter(({ length }) => length > 0),
    LARGE.map((text) => encoder.encode(text)),
  ),
  fold(base, messages) {
    const lines = [...decoder.decode(base).split("\n").slice(0, -1), ...messages.map(decode)];
    return lines.slice(-100).map((line) => `${line}\n`).join("");
  },
  read: decode,
  snapshot: (number) => encoder.encode(`snapshot ${number}\n`),
};

function decode(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** All built-in folds, and the modules in the documentation. */
export const KINDS: readonly Kind[] = [mergePatch, latestByKey, yjs, balance, lastMessages];
