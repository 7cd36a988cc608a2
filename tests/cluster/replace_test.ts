/** Streams that begin again because their writer has died, on several nodes. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";
import { isLong } from "../long.ts";

const STREAMS = isLong ? 10 : 4;
const WRITERS = 5;

simClusterTest("readers of all nodes learn that a stream begins again", {}, async ({ nodes }) => {
  const urls = nodes.map(({ url }) => url);
  const clients = urls.map((url) => new Ursula(url));

  async function begin(name: string, epoch: number): Promise<string> {
    const response = await send(`${urls[epoch % urls.length]}/v1/stream/${name}`, "PUT", {
      headers: {
        "content-type": "application/json",
        "stream-replace": "true",
        "producer-id": "writer",
        "producer-epoch": `${epoch}`,
        "producer-seq": "0",
      },
    });
    assert.equal(response.status, 201, response.text);
    return response.headers.get("stream-incarnation") ?? "";
  }

  async function writeAll(name: string): Promise<void> {
    await begin(name, 0);
    for (let epoch = 1; epoch <= WRITERS; epoch++) {
      const readers = clients.map((client) =>
        client.stream<number>(name).open({ from: "now" }).batches()
      );
      for (const reader of readers) await reader.next();
      const ends = readers.map((reader) =>
        assert.rejects(async () => {
          while (!(await reader.next()).done);
        }, { code: "incarnation_mismatch" })
      );
      await clients[epoch % clients.length]?.stream(name).append(epoch);
      await begin(name, epoch);
      await Promise.all(ends);
    }
    await clients[0]?.stream(name).append("last");
    for (const client of clients) {
      const messages = await Array.fromAsync(client.stream(name).open({ live: false }));
      assert.deepEqual(messages, ["last"]);
    }
  }
  await Promise.all(Array.from({ length: STREAMS }, (_, at) => writeAll(`again/${at}`)));
});
