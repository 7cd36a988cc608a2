/** Readers of many streams on each node get what clients write through the others. */

import assert from "node:assert/strict";
import { assertStatus, eventually, pause } from "../http/expect.ts";
import { append, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { sharedClusterTest } from "./cluster_case.ts";

const TEXT = { "content-type": "text/plain" };
const STREAMS = 20;
const ROUNDS = 10;

sharedClusterTest(
  "one response on each node has the messages of all streams, wherever they were written",
  { cores: 2, memory: true },
  async (cluster) => {
    const urls = cluster.nodes.map(({ url }) => url);
    const names = Array.from({ length: STREAMS }, (_, at) => `live/s${at}`);
    const write = async (method: string, at: number, round: number) => {
      const url = `${urls[(at + round) % urls.length]}/v1/stream/${names[at]}`;
      const parts = { headers: TEXT, body: `${round};` };
      if (method === "PUT") assertStatus(await send(url, method, parts), 201);
      else await append(url, parts);
    };
    for (const at of names.keys()) await write("PUT", at, 0);
    const readers = urls.map((url) => collect(`${url}/__ursula/live?`, names));
    for (let round = 1; round < ROUNDS; round++) {
      await Promise.all(names.map((_, at) => write("POST", at, round)));
    }
    const expected = Array.from({ length: ROUNDS }, (_, round) => `${round};`).join("");
    for (const found of await Promise.all(readers)) {
      for (const name of names) assert.equal(found.get(name), expected);
    }
  },
);

simClusterTest(
  "a pattern brings all new streams, although two nodes hang for a moment",
  { memory: true, groups: 8 },
  async (cluster) => {
    const [first, ...others] = cluster.nodes;
    const url = first?.url ?? assert.fail();
    assertStatus(await send(`${url}/chats`, "PUT"), 201);
    const found: string[] = [];
    let id = "";
    const poll = async () => {
      const fields = new URLSearchParams({ pattern: "chats/*", live: "long-poll", id });
      const answer = await send(`${url}/__ursula/live?${fields}&timeout_ms=200`, "GET");
      if (answer.status === 503) return;
      assertStatus(answer, 200);
      const polled = JSON.parse(answer.text);
      id = polled.id;
      for (const { data } of polled.events) if (data !== undefined) found.push(data);
    };
    await eventually(() => poll().then(() => id !== ""), "an id");
    for (let round = 0; round < 3; round++) {
      for (const node of others) node.pause();
      const polling = poll().then(poll);
      await pause(2_500);
      for (const node of others) node.continue();
      await polling;
      const path = `/v1/stream/chats/${round}`;
      await eventually(async () => {
        return (await send(url + path, "PUT", { headers: TEXT, body: `${round}` })).status < 300;
      }, "a new stream");
    }
    await eventually(() => poll().then(() => found.length >= 3), "all messages");
    assert.deepEqual(found, ["0", "1", "2"]);
  },
);

/** Reads until each stream has all messages. A node that misses its leader ends responses. */
async function collect(url: string, names: readonly string[]): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  let id = "";
  const isDone = () => names.every((name) => found.get(name)?.endsWith(`${ROUNDS - 1};`));
  while (!isDone()) {
    const fields = [...names.map((name) => ["stream", name]), ["live", "long-poll"], ["id", id]];
    const answer = await send(`${url}${new URLSearchParams(fields)}`, "GET");
    if (answer.status === 503) continue;
    assertStatus(answer, 200);
    const polled = JSON.parse(answer.text);
    id = polled.id;
    for (const { stream, data } of polled.events) {
      if (data !== undefined) found.set(stream, (found.get(stream) ?? "") + data);
    }
  }
  return found;
}
