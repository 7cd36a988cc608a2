/** Which requests `ursulactl` repeats, and where its token goes. */

import assert from "node:assert/strict";
import { NodeClient } from "../../ctl/client.ts";
import { Remote } from "../../ctl/copy/remote.ts";
import { askInTurn } from "../../ctl/round_robin.ts";
import { connect } from "../../ctl/streams.ts";

interface Stub extends AsyncDisposable {
  readonly url: string;
  readonly node: NodeClient;
  /** The header `Authorization` of each request, except those for metrics. */
  readonly seen: readonly (string | null)[];
}

function givenServer(respond: () => Response = () => Response.json({})): Stub {
  const seen: (string | null)[] = [];
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, (request) => {
    if (request.url.endsWith("/metrics")) return Response.json({ impairments: [] });
    seen.push(request.headers.get("authorization"));
    return respond();
  });
  const url = `http://127.0.0.1:${server.addr.port}`;
  const node = new NodeClient(1, { id: 1, httpUrl: url, adminUrl: url, host: "" }, "secret");
  return { url, node, seen, [Symbol.asyncDispose]: () => server.shutdown() };
}

function refusing(code: string): () => Response {
  return () => Response.json({ error: { code, message: code } }, { status: 503 });
}

const NOT_IDEMPOTENT: Record<string, (node: NodeClient) => Promise<unknown>> = {
  "retryEvents()": (node) => node.retryEvents(null, "bot", "-1", true),
  "retryEvent()": (node) => node.retryEvent(null, "bot", "-1", "a.0"),
  "rotateWebhookKey()": (node) => node.rotateWebhookKey(),
};

for (const [name, ask] of Object.entries(NOT_IDEMPOTENT)) {
  Deno.test(`${name} is only repeated while it has certainly had no effect`, async () => {
    await using busy = givenServer(refusing("overloaded"));
    await using unsure = givenServer(refusing("outcome_unknown"));
    await using healthy = givenServer();
    const servers = [busy, unsure, healthy];
    await assert.rejects(askInTurn(servers.map(({ node }) => node), ask), /may have been done/);
    assert.deepEqual(servers.map(({ seen }) => seen.length), [1, 1, 0]);
  });
}

Deno.test("Remote makes one attempt, and sends the next request to another node", async () => {
  await using busy = givenServer(refusing("overloaded"));
  await using healthy = givenServer();
  const remote = new Remote([busy.url, healthy.url], undefined);
  await assert.rejects(remote.send("/a"), { status: 503, message: `${busy.url}: overloaded` });
  assert.deepEqual([busy.seen.length, healthy.seen.length], [1, 0]);
  assert.deepEqual(await remote.json("/a"), {});
});

Deno.test("no token follows a redirect to another origin", async () => {
  await using other = givenServer();
  await using own = givenServer(() => Response.redirect(other.url, 307));
  await assert.rejects(own.node.nodes(), { status: 307 });
  await new Remote([own.url], "secret").send("/a");
  await connect([own.url], "secret", () => {}).bucket("demo").delete().catch(() => {});
  assert.deepEqual(own.seen, Array(3).fill("Bearer secret"));
  assert.deepEqual(other.seen, [null, null]);
});
