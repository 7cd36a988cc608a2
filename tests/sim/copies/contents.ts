/**
 * Reads what the streams of an app contain.
 *
 * @module
 */

import { allPartsOf, type Part } from "../../../client/encoding/multipart.ts";
import { eventId } from "../../../client/workers/event_id.ts";
import { Violation } from "../violation.ts";
import { type App, labelOf } from "./app.ts";
import { NAMES } from "./plan.ts";

const PAGE_MESSAGES = 1_000;

/** A message in a stream. */
export interface Message {
  readonly label: string;
  /** Its label and its time, which no copy may change. */
  readonly key: string;
}

/** A stream at one moment. */
export interface Content {
  readonly incarnation: string;
  readonly tail: string;
  readonly isClosed: boolean;
  readonly messages: readonly Message[];
  /** Scheduled messages. */
  readonly waiting: readonly { readonly label: string; readonly isHeld: boolean }[];
}

/** By name within the bucket: the streams that exist. */
export type Contents = ReadonlyMap<string, Content>;

/** Reads all streams. @throws Violation if one has a damaged message */
export async function readContents(app: App): Promise<Contents> {
  const contents = new Map<string, Content>();
  for (const name of NAMES) {
    const content = await readContent(app, name);
    if (content === undefined) continue;

    const text = `${app.pathOf(name)} of the ${app.cluster.name} has ${describe(content)}`;
    app.scene.site.trace.line(text);

    contents.set(name, content);
  }
  return contents;
}

/** The labels of all messages, including those for later. */
export function labelsOf(content: Content | undefined): string[] {
  return [...content?.messages ?? [], ...content?.waiting ?? []].map(({ label }) => label);
}

/** Whether `whole` begins with `part`, including the times. */
export function startsWith(whole: readonly Message[], part: readonly Message[]): boolean {
  return part.every(({ key }, at) => whole[at]?.key === key);
}

/** A stream in one line. */
export function describe(content: Content | undefined): string {
  if (content === undefined) return "no stream";
  const { incarnation, messages, waiting, isClosed } = content;
  const later = waiting.map(({ label, isHeld }) => isHeld ? `${label} (held)` : label);
  const keys = messages.map(({ key }) => key);
  return `${incarnation} [${keys}], for later [${later}]${isClosed ? ", closed" : ""}`;
}

async function readContent(app: App, name: string): Promise<Content | undefined> {
  const stream = app.stream(name);
  for (;;) {
    const info = await stream.info();
    if (info === undefined) return undefined;
    const { incarnation = "", offset: tail, closed: isClosed } = info;
    const messages = await readMessages(app, name, incarnation, tail);
    const waiting = (await Array.fromAsync(stream.waiting()))
      .map(({ messages, held }) => ({ label: labelOf(`${messages}`), isHeld: held }));
    // A scheduled message can have appeared meanwhile.
    if ((await stream.info())?.offset !== tail) continue;
    return { incarnation, tail, isClosed, messages, waiting };
  }
}

async function readMessages(app: App, name: string, incarnation: string, tail: string) {
  const { ids, requests } = app.scene;
  const messages: Message[] = [];

  const parts: Part[] = [], headers = { accept: "multipart/mixed" };
  for (let until = tail; Number(until) > 0; until = parts[0]?.offset ?? "0") {
    const query = { last: PAGE_MESSAGES, until };
    parts.unshift(...await allPartsOf(await app.send(name, { query, headers })));
  }
  for (const { body, time, offset = "" } of parts) {
    const text: string = JSON.parse(new TextDecoder().decode(body));
    const label = labelOf(text), key = `${label}@${time?.toISOString().slice(14, -1)}`;
    if (JSON.stringify(text) !== requests.get(label)?.body) {
      throw new Violation("messages", `${label} of ${app.pathOf(name)} isn't what was sent`);
    }
    if (!ids.has(key)) ids.set(key, eventId(incarnation, offset));
    messages.push({ label, key });
  }

  return messages;
}
