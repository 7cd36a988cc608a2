/** One node has the connection to the other server. All nodes read, stop and delete its answer. */

import assert from "node:assert/strict";
import { createDurableFetch } from "../../client/fetch.ts";
import { givenUpstream } from "../fixtures/upstream.ts";
import { assertStatus, eventually } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { sharedClusterTest } from "./cluster_case.ts";
import { send } from "./send.ts";

const OPTIONS = { groups: 4, args: ["--proxy-allow", "http://localhost:*/*"] };

/** Begins an answer with a first word on a node. Returns the path of its signed URL. */
async function begin(cluster: Cluster, node: number, upstream: { url: string } & Waiting) {
  const headers = { "upstream-url": `${upstream.url}/chat`, "upstream-method": "POST" };
  const posted = send(`${cluster.node(node).url}/v1/proxy`, "POST", { headers });
  const asked = await upstream.next();
  asked.response.writeHead(200, { "content-type": "text/event-stream" });
  asked.response.write("one");
  const answer = await posted;
  assertStatus(answer, 201);
  const { pathname, search } = new URL(answer.headers.get("location") ?? "");
  return { path: pathname + search, asked };
}

type Waiting = Pick<Awaited<ReturnType<typeof givenUpstream>>, "next">;

/** Follows an answer on a node to its end. */
async function follow(cluster: Cluster, node: number, path: string): Promise<string> {
  let text = "", end: string | null = null;
  await eventually(async () => {
    const url = `${cluster.node(node).url}${path}`;
    const offset = String(text.length).padStart(20, "0");
    const answer = await send(`${url}&offset=${offset}&live=long-poll`, "GET");
    // The group may have no leader yet.
    if (answer.status === 503) return false;
    assert.ok(answer.status === 200 || answer.status === 204, answer.text);
    text += answer.text;
    end = (await send(url, "GET")).headers.get("upstream-end");
    return end !== null;
  }, "the answer has ended");
  return `${end}: ${text}`;
}

sharedClusterTest("any node reads, stops and deletes an answer", OPTIONS, async (cluster) => {
  await using upstream = await givenUpstream();
  // Any node can lead the group of an answer.
  for (let count = 0; count < 8; count++) {
    const { path, asked } = await begin(cluster, 1, upstream);
    const followed = follow(cluster, 2, path);
    assertStatus(await send(`${cluster.node(3).url}${path}&action=abort`, "PATCH"), 204);
    assert.equal(await followed, "stopped: one");
    await asked.over;
  }
  const other = await begin(cluster, 1, upstream);
  const [plain] = other.path.split("?");
  assertStatus(await send(`${cluster.node(3).url}${plain}`, "DELETE"), 204);
  await other.asked.over;
});

sharedClusterTest(
  "readers learn that the node with the connection has failed",
  OPTIONS,
  async (cluster) => {
    await using upstream = await givenUpstream();
    const { path } = await begin(cluster, 1, upstream);
    const followed = follow(cluster, 2, path);
    await eventually(async () => {
      return (await send(`${cluster.node(3).url}${path}`, "GET")).text === "one";
    }, "the first word is stored");
    await cluster.node(1).kill();
    assert.equal(await followed, "interrupted: one");
  },
);

sharedClusterTest(
  "the client's fetch repeats a request on another node",
  OPTIONS,
  async (cluster) => {
    await using upstream = await givenUpstream();
    const fetch = createDurableFetch(cluster.nodes.map(({ url }) => url));
    const ask = () => fetch(`${upstream.url}/chat`, { method: "POST", body: "Hello" });
    const begun = ask();
    const asked = await upstream.next();
    asked.response.writeHead(200).write("Your ");
    const reader = (await begun).body?.getReader();
    assert.equal(new TextDecoder().decode((await reader?.read())?.value), "Your ");
    await cluster.node(1).kill();
    await asked.over;
    await assert.rejects(async () => await reader?.read(), /interrupted/);
    const repeated = ask();
    (await upstream.next()).response.end("Your tea");
    assert.equal(await (await repeated).text(), "Your tea");
  },
);

sharedClusterTest(
  "any node finds and stops an attempt before its headers",
  OPTIONS,
  async (cluster) => {
    await using upstream = await givenUpstream();
    const ask = (name: string, nodes: number[]) =>
      createDurableFetch(nodes.map((id) => cluster.node(id).url))(`${upstream.url}/chat`, {
        method: "POST",
        headers: { "stream-attempt": name },
      });
    const stopped = ask("stopped", [1]);
    const unanswered = await upstream.next();
    const headers = { "stream-attempt": "stopped" };
    assertStatus(
      await send(`${cluster.node(3).url}/v1/proxy?action=abort`, "PATCH", { headers }),
      204,
    );
    await unanswered.over;
    assert.match(await (await stopped).text(), /ATTEMPT_STOPPED/);

    // Its node fails, so one of those that wait has to ask again.
    const first = ask("tea", [1, 2]);
    await upstream.next();
    const second = ask("tea", [3]);
    await cluster.node(1).kill();
    (await upstream.next()).response.end("Your tea");
    for (const response of [first, second]) assert.equal(await (await response).text(), "Your tea");
    assert.equal(upstream.count, 3);
  },
);
