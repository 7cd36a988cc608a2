/**
 * Reads complete streams from one node.
 *
 * @module
 */

import { Requests, type Server } from "./requests.ts";

/** Returns all data of a stream. @param patienceMs how long the node may return temporary errors */
export async function contentOf(node: Server, path: string, patienceMs?: number): Promise<string> {
  const requests = new Requests({ nodes: [node] }, { patienceMs });
  for (let whole = "", from = "-1";;) {
    const { status, headers, text } = await requests.send({
      method: "GET",
      path: `${path}?offset=${from}`,
    });
    if (status !== 200) throw new Error(`${node.url}${path}: ${status} ${text}`);
    const isJson = headers.get("content-type")?.startsWith("application/json") === true;
    whole = isJson && whole !== "" ? `${whole.slice(0, -1)},${text.slice(1)}` : whole + text;
    if (headers.get("stream-up-to-date") === "true") return whole;
    if (text === "") throw new Error(`${node.url}${path} does not move on at ${from}`);
    from = headers.get("stream-next-offset") ?? "";
  }
}

/** Shows where two texts differ, for short error messages. */
export function difference(found: string, expected: string): string {
  let at = 0;
  while (at < found.length && found[at] === expected[at]) at++;
  const around = (text: string) => JSON.stringify(text.slice(Math.max(0, at - 60), at + 60));
  return `${found.length} characters, not ${expected.length}; they part at ${at}: ` +
    `${around(found)}, not ${around(expected)}`;
}
