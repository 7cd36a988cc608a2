/**
 * Wrong requests. They must be refused, and change nothing, even if a part of them is right.
 *
 * @module
 */

import type { ServerRequest } from "../../../client/transport/request.ts";
import { UrsulaError } from "../../../client/mod.ts";
import { oneOf } from "../plan.ts";
import { Caller } from "./caller.ts";
import type { History } from "./history.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";
import type { Token } from "./tokens.ts";

/** A method, a path, headers and a body. In paths and headers, `@` stands for the stream. */
type Mistake = readonly [string, string, Record<string, string>?, string?];

const FAR = "00000000000099999999";
const FOLD = '{"builtin":"latest-by-key"}';
/** No request may create this stream. */
const UNBORN = `${BUCKET}/unborn`;

const MISTAKES: readonly Mistake[] = [
  ["POST", "/@", { "stream-closed": "true" }, "[1,"],
  ["POST", "/@", { "stream-closed": "true", "content-type": "text/plain" }, "1"],
  ["POST", "/@", { "if-match": FAR, "stream-seq": "z" }, "1"],
  ["POST", "/@", { "producer-id": "new", "producer-epoch": "0", "producer-seq": "5" }, "1"],
  ["PUT", "/@", { "stream-ttl": "1", "stream-max-bytes": "7" }],
  ["PUT", "/@", { "stream-replace": "true" }],
  ["PATCH", "/@", { "stream-max-bytes": "7", "stream-max-age": "soon" }],
  ["PATCH", "/@", { "stream-max-bytes": "7", "stream-incarnation": "0" }],
  ["DELETE", "/@", { "stream-incarnation": "0" }],
  ["PUT", `/@/snapshot/${FAR}`, {}, "{}"],
  ["PUT", "/@/snapshot/00000000000000000001", {}, "{}"],
  ["PUT", "/@/snapshot/0", {}, "[1,"],
  ["PUT", "/@/snapshot/0", { "content-range": "bytes 1-2/3" }, "{}"],
  ["PUT", "/@/fold", {}, '{"builtin":"none"}'],
  ["PUT", "/@/fold", { "content-type": "application/wasm" }, "no module"],
  ["PUT", "/@/fold", { "stream-incarnation": "0" }, FOLD],
  ["DELETE", "/@/fold", { "stream-incarnation": "0" }],
  ["PUT", `/${BUCKET}`, { "stream-max-bytes": "7", "stream-max-age": "-1" }],
  ["DELETE", `/${BUCKET}`],
  ["PUT", `/${UNBORN}`, { "stream-forked-from": "/@", "stream-fork-offset": FAR }],
  ["PUT", `/${UNBORN}`, {}, "[1,"],
];

/** These would be right with another token. */
const FORBIDDEN: readonly Mistake[] = [
  ["POST", "/@", {}, "1"],
  ["PATCH", "/@", { "stream-max-bytes": "7" }],
  ["DELETE", "/@"],
  ["DELETE", "/@/fold"],
  ["PUT", `/${UNBORN}`, { "stream-forked-from": "/@" }],
];

const TOO_LARGE: readonly Mistake[] = [
  ["POST", "/@", { "stream-closed": "true" }, JSON.stringify("x".repeat(2_000))],
  ["PUT", `/${UNBORN}`, {}, JSON.stringify("x".repeat(2_000))],
];

/** The owner sends wrong requests. */
export function mistakes(scene: Scene): Trait {
  return { actions: { "make a mistake": refusal(scene, "owner", MISTAKES) } };
}

/** Others send what their tokens don't allow. */
export function trespasses(scene: Scene): Trait {
  return {
    actions: {
      "write with a token for reading": refusal(scene, "reader", FORBIDDEN),
      "write more than a token allows": refusal(scene, "pauper", TOO_LARGE),
      "use a quota beside a neighbor's": useQuota(scene),
    },
  };
}

function useQuota({ world }: Scene) {
  const create = (token: Token, name: string, length: number) => {
    const request = { method: "PUT", body: "x".repeat(length) };
    return new Caller(world, token).connect().send(`/v1/stream/homes/${name}`, request)
      .then(() => "created", (error) => error instanceof UrsulaError ? error.code : `${error}`);
  };
  return async (history: History): Promise<void> => {
    const results = [
      await create("owner", "neighbor/large", 2_000),
      await create("lodger", "lodger/small", 1),
      await create("lodger", "lodger/large", 2_000),
    ].join();
    if (results !== "created,created,bucket_full") throw history.violation(`quotas: ${results}`);
  };
}

function refusal(scene: Scene, token: Token, among: readonly Mistake[]) {
  const caller = new Caller(scene.world, token);
  return async (history: History): Promise<void> => {
    const mistake = oneOf(scene.random, among);
    const [method, path, given = {}, body] = mistake;
    const fill = (text: string) => text.replace("@", history.name);
    const headers = Object.fromEntries(Object.entries(given).map(([key, one]) => [key, fill(one)]));
    headers["content-type"] ??= "application/json";
    const request: ServerRequest = { method, headers, body };
    const before = await settingsOf(scene, history);
    const error = await caller.connect().send(fill(path), request).catch((error) => error);
    const what = JSON.stringify(mistake).slice(0, 200);
    if (!(error instanceof UrsulaError)) throw history.violation(`${what} isn't refused`);
    const after = await settingsOf(scene, history);
    if (after === before || !history.isSettled) return;
    throw history.violation(`${what} gets ${error.code}, but changes ${before} to ${after}`);
  };
}

/** Describes what only the owner changes. Readers would notice a message that is too many. */
async function settingsOf({ clerk }: Scene, { stream }: History): Promise<string> {
  const [info, fold, unborn] = await Promise.all(
    [stream.info(), stream.fold.info(), clerk.ursula.stream(UNBORN).info()],
  );
  const moving = { offset: undefined, snapshotOffset: undefined };
  return JSON.stringify({ ...info, ...moving, fold: fold?.fold, unborn });
}
