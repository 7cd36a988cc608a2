/**
 * Makes Yjs updates smaller, without changing the document that they lead to.
 *
 * An update can't be dropped, because all later edits of its client depend on it. But its deleted
 * content can be _erased_: replaced with the tombstones that garbage collection would leave. The local
 * document keeps that content, and an undo inserts a copy of it, so undo still works.
 *
 * @module
 */

import * as Y from "yjs";

type Decoded = ReturnType<typeof Y.decodeUpdate>;
type Struct = Decoded["structs"][number];

/** Consecutive structs that are all deleted, or all not. */
interface Run {
  readonly isDeleted: boolean;
  readonly structs: Struct[];
}

/** An update of a document, divided into what has been deleted since and what hasn't. */
export class ErasableUpdate {
  readonly #doc: Y.Doc;
  readonly #update: Uint8Array;
  readonly #deletions: Decoded["ds"];
  readonly #runs: (Run & { readonly bytes: number })[];

  constructor(doc: Y.Doc, update: Uint8Array) {
    const { structs, ds } = Y.decodeUpdate(update);
    this.#doc = doc;
    this.#update = update;
    this.#deletions = ds;
    this.#runs = runsOf(doc, structs).map((run) => ({ ...run, bytes: encode(run.structs).length }));
  }

  /** The size of what can't be erased. */
  get liveBytes(): number {
    return this.#runs.reduce((sum, { isDeleted, bytes }) => isDeleted ? sum : sum + bytes, 0);
  }

  /** Returns the update without the deleted runs that have at least this size. */
  erased(bytesMin: number): Uint8Array {
    const chosen = new Set(this.#runs.filter((run) => run.isDeleted && run.bytes >= bytesMin));
    if (chosen.size === 0) return this.#update;
    const structs = this.#runs.flatMap((run) =>
      chosen.has(run) ? tombstonesOf(this.#doc, run.structs) : run.structs
    );
    return encode(structs, this.#deletions);
  }
}

/**
 * Splits an update in two, if possible. The later half comes first: Yjs holds it back until the other
 * one arrives, so no editor sees half an edit, which it might remove as invalid.
 */
export function halvesOf(update: Uint8Array): [Uint8Array, Uint8Array] | undefined {
  const { structs, ds } = Y.decodeUpdate(update), earlier: Struct[] = [], later: Struct[] = [];
  for (const own of byClient(structs).values()) {
    let left = Math.ceil(own.reduce((sum, { length }) => sum + length, 0) / 2);
    for (const struct of own) {
      const cut = left + (isInsideCharacter(struct, left) ? 1 : 0);
      if (cut <= 0) later.push(struct);
      else if (cut >= struct.length || !(struct instanceof Y.Item)) earlier.push(struct);
      else {
        earlier.push(slice(struct, 0, cut));
        later.push(slice(struct, cut, struct.length));
      }
      left -= struct.length;
    }
  }
  return later.length > 0 ? [encode(later), encode(earlier, ds)] : undefined;
}

function isInsideCharacter(struct: Struct, at: number): boolean {
  return struct instanceof Y.Item && struct.content instanceof Y.ContentString &&
    (struct.content.str.codePointAt(at - 1) ?? 0) > 0xffff;
}

function runsOf(doc: Y.Doc, structs: readonly Struct[]): Run[] {
  const runs: Run[] = [];
  for (const struct of structs) {
    for (const [piece, isDeleted] of piecesOf(doc, struct)) {
      const last = runs.at(-1);
      if (last?.isDeleted === isDeleted && !isElsewhere(doc, last, piece)) last.structs.push(piece);
      else runs.push({ isDeleted, structs: [piece] });
    }
  }
  return runs;
}

/** Whether a struct is plain text that doesn't continue the text of a run, and so is another edit. */
function isElsewhere(doc: Y.Doc, run: Run, struct: Struct): boolean {
  const last = run.structs.at(-1);
  if (last?.id.client !== struct.id.client) return true;
  return last instanceof Y.Item && last.content instanceof Y.ContentString &&
    struct instanceof Y.Item && struct.content instanceof Y.ContentString &&
    !Y.compareIDs(struct.origin, last.lastId) && !hasDeletedParent(doc, struct);
}

/** Cuts a struct where the document has cut it since, and says which pieces are deleted. */
function* piecesOf(doc: Y.Doc, struct: Struct): Generator<[Struct, boolean], void, void> {
  if (!(struct instanceof Y.Item)) return yield [struct, struct instanceof Y.GC];
  const { client, clock } = struct.id;
  for (let start = 0; start < struct.length;) {
    const current = find(doc, Y.createID(client, clock + start));
    const currentEnd = current ? current.id.clock + current.length - clock : Infinity;
    const end = Math.min(currentEnd, struct.length);
    yield [slice(struct, start, end), current?.deleted ?? false];
    start = end;
  }
}

function tombstonesOf(doc: Y.Doc, structs: readonly Struct[]): Struct[] {
  const tombstones: Struct[] = [];
  for (const struct of structs) {
    const last = tombstones.at(-1), { id, length } = struct;
    if (!(struct instanceof Y.Item) || hasDeletedParent(doc, struct)) {
      if (last instanceof Y.GC) last.length += length;
      else tombstones.push(new Y.GC(id, length));
    } else if (
      last instanceof Y.Item && Y.compareIDs(struct.origin, last.lastId) &&
      Y.compareIDs(struct.rightOrigin, last.rightOrigin)
    ) {
      last.length += length;
      last.content = new Y.ContentDeleted(last.length);
    } else tombstones.push(itemAt(struct, 0, new Y.ContentDeleted(length)));
  }
  return tombstones;
}

function hasDeletedParent(doc: Y.Doc, { id }: Struct): boolean {
  const current = find(doc, id);
  if (!(current instanceof Y.Item)) return current !== undefined;
  return current.parent instanceof Y.AbstractType && current.parent._item?.deleted === true;
}

/** Returns undefined for a struct that the document holds back, because an earlier one is missing. */
function find({ store }: Y.Doc, id: Y.ID): Y.Item | Y.GC | undefined {
  return id.clock < Y.getState(store, id.client) ? Y.getItem(store, id) : undefined;
}

function slice(item: Y.Item, start: number, end: number): Y.Item {
  if (end - start === item.length) return item;
  const content = start > 0 ? item.content.copy().splice(start) : item.content.copy();
  if (end < item.length) content.splice(end - start);
  return itemAt(item, start, content);
}

/** Returns an item that takes the place of another one, from an offset in it. */
function itemAt(item: Y.Item, offset: number, content: Y.Item["content"]): Y.Item {
  const id = Y.createID(item.id.client, item.id.clock + offset);
  const origin = offset > 0 ? Y.createID(id.client, id.clock - 1) : item.origin;
  return new Y.Item(id, null, origin, null, item.rightOrigin, item.parent, item.parentSub, content);
}

function byClient(structs: readonly Struct[]): Map<number, [Struct, ...Struct[]]> {
  const clients = new Map<number, [Struct, ...Struct[]]>();
  for (const struct of structs) {
    const own = clients.get(struct.id.client);
    if (own) own.push(struct);
    else clients.set(struct.id.client, [struct]);
  }
  return clients;
}

/** The inverse of `Y.decodeUpdate()`, which Yjs lacks. Its format writes all numbers like lengths. */
function encode(structs: readonly Struct[], deletions?: Decoded["ds"]): Uint8Array {
  const encoder = new Y.UpdateEncoderV1(), clients = byClient(structs);
  const write = (...numbers: number[]): void => numbers.forEach((one) => encoder.writeLen(one));
  write(clients.size);
  for (const [client, own] of clients) {
    write(own.length, client, own[0].id.clock);
    for (const struct of own) struct.write(encoder, 0);
  }
  write(deletions?.clients.size ?? 0);
  for (const [client, ranges] of deletions?.clients ?? []) {
    write(client, ranges.length);
    for (const { clock, len } of ranges) write(clock, len);
  }
  return encoder.toUint8Array();
}
