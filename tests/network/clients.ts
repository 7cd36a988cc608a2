/**
 * The kinds of clients in a workload. Each records what it sees, and throws an error for a response
 * that no network fault explains.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { pause } from "../http/expect.ts";
import { type RawAnswer, RawConnection, request } from "../http/raw.ts";
import { type Control, EventReader } from "../http/sse.ts";
import { broken, Requests } from "../writers/requests.ts";
import type { NetworkNode } from "./node.ts";
import type { AppendResult, Recorder } from "./recorder.ts";

/** What a client works with. */
export interface ClientContext {
  /** Its name in the history. */
  readonly name: string;
  readonly stream: Recorder;
  /** The node that it uses. */
  readonly node: NetworkNode;
  /** All nodes, beginning with that one. */
  readonly nodes: readonly NetworkNode[];
  /** Pauses between two operations. Returns false once no more may begin. */
  next(): Promise<boolean>;
}

/** A kind of client. */
export interface ClientKind {
  readonly name: string;
  /** Whether it runs until the stream is closed. */
  readonly isLive?: true;
  /** Whether it changes to another node if its own fails. */
  readonly failsOver?: true;
  run(context: ClientContext): Promise<void>;
}

/** A workload has one client of each kind for each stream and node. */
export const CLIENT_KINDS: readonly ClientKind[] = [
  { name: "producer", run: produce },
  { name: "plain writer", run: appendPlainly },
  { name: "conditional writer", run: appendConditionally },
  { name: "tail reader", run: readTails },
  { name: "SSE reader", run: readEvents, isLive: true },
  { name: "TypeScript writer", run: appendWithClient, failsOver: true },
  { name: "TypeScript reader", run: readWithClient, isLive: true, failsOver: true },
];

/** The headers of a write. */
export const JSON_TYPE = { "content-type": "application/json" } as const;

const ATTEMPT_MS_MAX = 8_000;
/** Longer than any series of faults that a node can spend without a quorum. */
const PATIENCE_MS = 300_000;
const RECONNECT_MS = 200;

/** Returns the tail from the response to a read, or undefined if the node couldn't serve it. */
export function tailOf(answer: RawAnswer | undefined): number | undefined {
  if (answer === undefined || answer.status === 503) return undefined;
  assert.equal(answer.status, 200, answer.text);
  return Number(answer.headers.get("stream-next-offset"));
}

async function produce({ name, stream, node, next }: ClientContext): Promise<void> {
  const options = { attemptMs: ATTEMPT_MS_MAX, patienceMs: PATIENCE_MS };
  const requests = new Requests({ nodes: [node] }, options);
  const producer = { ...JSON_TYPE, "producer-id": `node-${node.id}`, "producer-epoch": "0" };
  for (let seq = 0; await next(); seq++) {
    await stream.append(name, async (message) => {
      const { status, headers, text } = await requests.send({
        method: "POST",
        path: `/${stream.key}`,
        headers: { ...producer, "producer-seq": `${seq}` },
        body: JSON.stringify(message),
      });
      assert.ok(status === 200 || status === 204, `${name}: ${status} ${text}`);
      // The response to a duplicate doesn't say where the first attempt was stored.
      const tail = status === 200 ? Number(headers.get("stream-next-offset")) : undefined;
      return { outcome: "acknowledged", tail };
    });
  }
}

async function appendPlainly(context: ClientContext): Promise<void> {
  while (await context.next()) await appendOnce(context);
}

async function appendConditionally(context: ClientContext): Promise<void> {
  const { name, stream, node, next } = context;
  while (await next()) {
    let offset: string | undefined;
    // This read has another name, so that only the appends count as the client's progress.
    const tail = await stream.read(`${name}, reading`, async () => {
      const answer = await sendOnce(node, "HEAD", `/${stream.key}`);
      offset = answer?.headers.get("stream-next-offset");
      return tailOf(answer);
    });
    if (tail !== undefined) await appendOnce(context, offset);
  }
}

async function readTails({ name, stream, node, next }: ClientContext): Promise<void> {
  const path = `/${stream.key}?offset=now`;
  while (await next()) {
    await stream.read(name, async () => tailOf(await sendOnce(node, "GET", path)));
  }
}

async function readEvents({ name, stream, node }: ClientContext): Promise<void> {
  const received = stream.reader(name);
  for (let offset = "-1";; await pause(RECONNECT_MS)) {
    try {
      await using events = await EventReader.open(
        `${node.url}/${stream.key}?offset=${offset}&live=sse`,
      );
      if (events.response.status === 503) continue;
      assert.equal(events.response.status, 200, name);
      // A reader resumes at the last control event, so data only counts once one follows it.
      const unconfirmed: string[] = [];
      for (let event; (event = await events.next(PATIENCE_MS));) {
        if (event.event === "data") unconfirmed.push(...JSON.parse(event.data));
        if (event.event !== "control") continue;
        const control: Control = JSON.parse(event.data);
        received.push(...unconfirmed.splice(0));
        offset = control.streamNextOffset;
        if (control.streamClosed) return;
      }
    } catch (error) {
      if (!broken(error)) throw error;
    }
  }
}

async function appendWithClient({ name, stream, nodes, next }: ClientContext): Promise<void> {
  const writer = new Ursula(nodes.map(({ url }) => url)).stream<string>(stream.key);
  while (await next()) {
    await stream.append(name, async (message) => {
      await writer.append(message);
      return { outcome: "acknowledged" };
    });
  }
}

async function readWithClient({ name, stream, nodes }: ClientContext): Promise<void> {
  const received = stream.reader(name);
  const reader = new Ursula(nodes.map(({ url }) => url)).stream<string>(stream.key).open();
  for await (const message of reader) received.push(message);
}

async function appendOnce({ name, stream, node }: ClientContext, ifMatch?: string): Promise<void> {
  const headers = { ...JSON_TYPE, ...ifMatch !== undefined && { "if-match": `"${ifMatch}"` } };
  const send = async (message: string) =>
    resultOf(await sendOnce(node, "POST", `/${stream.key}`, headers, JSON.stringify(message)));
  await stream.append(name, send, ifMatch === undefined ? undefined : Number(ifMatch));
}

function resultOf(answer: RawAnswer | undefined): AppendResult {
  if (answer === undefined || answer.status === 424) return { outcome: "unknown" };
  if (answer.status === 412) return { outcome: "mismatch" };
  if (answer.status === 503) return { outcome: "rejected" };
  assert.equal(answer.status, 204, answer.text);
  return { outcome: "acknowledged", tail: Number(answer.headers.get("stream-next-offset")) };
}

/** Unlike `fetch()`, this never resends a request. Returns undefined without a response. */
async function sendOnce(
  node: NetworkNode,
  ...parts: Parameters<typeof request>
): Promise<RawAnswer | undefined> {
  try {
    using connection = await RawConnection.open(node.address);
    await connection.write(request(...parts));
    return await connection.answer(ATTEMPT_MS_MAX, { head: parts[0] === "HEAD" });
  } catch {
    return undefined;
  }
}
