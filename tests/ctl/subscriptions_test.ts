/** `ursulactl subscriptions` with simulated nodes and a real cluster. */

import assert from "node:assert/strict";
import type { SubscriptionList, SubscriptionStatus, WebhooksResumed } from "../../protocol/mod.ts";
import { Ursula } from "../../client/mod.ts";
import { start } from "../http/client.ts";
import { SMALL } from "../server.ts";
import { eventually } from "../http/expect.ts";
import { GivenCluster } from "../fixtures/ctl_cluster.ts";
import { GivenPlanes } from "../fixtures/ctl_planes.ts";
import { ctl, ctlJson } from "./ctl.ts";
import { simCtlTest } from "./ctl_case.ts";

const FAILING: SubscriptionStatus = {
  bucket: null,
  id: "mail\x1b[2J",
  type: "webhook",
  state: "failing",
  streams_pending: 2,
  oldest_event_ms: 61_000,
  holder: null,
  lease_until: null,
  next_attempt_at: "2026-01-31T12:00:00.123Z",
  last_error: "cannot connect",
  failing_since: null,
  url: null,
  creator: null,
};

/** Nodes with these responses in their admin APIs. */
function given(answers: Readonly<Record<string, object>>): GivenPlanes {
  const planes = new GivenPlanes(new GivenCluster(1));
  planes.intercept = (order) => {
    const answer = answers[order.replace("1 ", "").replace("/__ursula/", "")];
    return answer && Response.json(answer);
  };
  return planes;
}

function run(planes: GivenPlanes, ...args: string[]) {
  return ctl([...args, "--config", "-"], { stdin: planes.manifest });
}

Deno.test("subscriptions lists all subscriptions, without control characters of clients", async () => {
  const failing = {
    messages_waiting: 5,
    messages_running: 2,
    failing_since: "2026-01-31T11:00:00.1Z",
  };
  const paused = { ...FAILING, ...failing, bucket: "demo", id: "b", state: "paused", given_up: 60 };
  await using planes = given({ "GET subscriptions": { subscriptions: [FAILING, paused] } });
  const { stdout } = await run(planes, "subscriptions");
  const [head, first, second] = stdout.split("\n");
  assert.match(
    head ?? "",
    /^SUBSCRIPTION +BUCKET +TYPE +STATE +PENDING +MESSAGES +WAITING +HOLDER +NEXT/,
  );
  assert.match(
    first ?? "",
    /^mail\\x1b\[2J +- +webhook +failing +2 +- +1 m 1 s +- +2026-.*:00Z +cannot/,
  );
  assert.match(
    second ?? "",
    /^b +demo +webhook +paused +2 +~7 .* cannot connect \(since 2026-.*:00Z\), 60 events dead-lettered$/,
  );
  const { subscriptions } = JSON.parse((await run(planes, "subscriptions", "--json")).stdout);
  assert.deepEqual(subscriptions[0], FAILING);
  const dry = await run(planes, "subscriptions", "resume", "--dry-run");
  assert.equal(dry.stdout, "1 subscription would send webhooks again\n");
  assert.equal((await run(planes, "subscriptions", "stop")).code, 1);
});

Deno.test("subscriptions names the subscriptions that hold up pending snapshots", async () => {
  await using server = await start({ env: SMALL, memory: true, args: ["--core-count", "1"] });
  const ursula = new Ursula(server.url);
  await ursula.subscription("stopped").create({ pattern: "boards/*" });
  let offset = "";
  for (const name of "abcdefghijkl") {
    const stream = ursula.stream(`boards/${name}`);
    await stream.create();
    ({ offset } = await stream.append(1));
    await stream.publishSnapshot([1], offset);
  }
  // It only needs the message after the snapshot.
  await ursula.subscription("late").create({ pattern: "boards/*" });
  await ursula.stream("boards/a").append(2);
  const stdin = JSON.stringify({
    nodes: [{ id: 1, http_url: server.url, admin_url: server.adminUrl }],
  });
  const { stdout } = await ctl(["subscriptions", "--config", "-"], { stdin });
  assert.deepEqual(stdout.split("\n").filter((line) => line.includes("holds up")), [
    ...[..."abcdefghij"].map((name) =>
      `stopped holds up the pending snapshot of /boards/${name} at offset ${offset}`
    ),
    "stopped holds up the pending snapshots of 2 more streams",
  ]);
});

Deno.test("subscriptions failed prints the events that were given up, and why", async () => {
  await using server = await start({ env: SMALL, memory: true, args: ["--core-count", "1"] });
  const ursula = new Ursula(server.url);
  const packer = ursula.subscription("packer");
  const streams = { wakeStream: "wakes/packer", deadLetterStream: "failures/packer" };
  await packer.create({ pattern: "parcels/*", ...streams, maxAttempts: 1 });
  const stream = ursula.stream("parcels/1");
  await stream.create();
  await stream.append({ item: "glass" });
  const stop = new AbortController();
  const fail = () => {
    throw new Error("it is broken");
  };
  const work = packer.work(fail, { signal: stop.signal, onError: () => {} });
  await eventually(async () => (await packer.info())?.givenUp === 1, "it was given up");
  stop.abort();
  await work;
  const args = ["subscriptions", "failed", "packer", "--url", server.url];
  const { stdout, stderr } = await ctl(args);
  const id = `${(await stream.info())?.incarnation}.0`;
  assert.equal(stdout, `${id} open parcels/1: Error: it is broken: {"item":"glass"}\n`, stderr);
  assert.deepEqual(JSON.parse((await ctl([...args, "--json"])).stdout).message, { item: "glass" });
  assert.equal((await ctl([...args, "--bucket", "demo"])).code, 1);

  const stdin = JSON.stringify({
    nodes: [{ id: 1, http_url: server.url, admin_url: server.adminUrl }],
  });
  const act = (...args: string[]) => ctl(["subscriptions", ...args, "--config", "-"], { stdin });
  const counted = async (...flags: string[]) =>
    JSON.parse((await act("retry", "packer", "--dry-run", "--json", ...flags)).stdout).given_up;
  const letters = ursula.stream(streams.deadLetterStream);
  const { offset } = await letters.append((await letters.last(1)).messages[0]);
  assert.match((await act("discard", "packer", id, "--dry-run")).stdout, /would be discarded/);
  assert.deepEqual([await counted(), await counted("--from", offset)], [1, 0]);
  assert.match((await act("retry", "packer", id, "--dry-run")).stdout, /would be retried/);
  assert.match((await act("retry", "packer", "")).stderr, /has no dead letter/);
  assert.match((await act("retry", "packer", id, "--replay")).stderr, /without the id/);
  assert.match((await act("retry", "packer", id)).stdout, /is retried/);
  assert.match((await act("retry", "packer", id)).stdout, /already waiting or running/);
  assert.match((await act("discard", "packer", id)).stdout, /is discarded/);
  assert.match((await act("retry", "packer", id)).stdout, /not retried.* already discarded/);
  assert.match((await ctl(args)).stdout, / discarded parcels\/1: /);
  assert.match((await act("discard", "packer", id)).stdout, /is already resolved/);
  assert.match((await act("discard", "packer", "typo")).stderr, /has no dead letter typo/);
  assert.deepEqual([await counted(), await counted("--replay")], [0, 1]);
  assert.match((await act("retry", "packer", "--replay")).stdout, /get 1 event again/);
  assert.equal(await counted("--replay"), 0);
});

Deno.test("subscriptions resume explains why webhooks were paused", async () => {
  const rows: [WebhooksResumed, RegExp][] = [
    [{ subscriptions: 0, recovered: false, beside: null }, /^no webhooks were held back\n$/],
    [
      { subscriptions: 2, recovered: true, beside: null },
      /^2 sub.* again\n.*recovered from a back/,
    ],
    [
      { subscriptions: 1, recovered: false, beside: "7f" },
      /^1 sub.* again\na clone .* \(life 7f\)/,
    ],
  ];
  for (const [answer, expected] of rows) {
    await using planes = given({ "POST subscriptions/resume": answer });
    assert.match((await run(planes, "subscriptions", "resume")).stdout, expected);
  }
});

Deno.test("rotate-webhook-key shows the new key", async () => {
  await using planes = given({ "POST webhook-key": { kid: "ds_new" } });
  assert.match((await run(planes, "rotate-webhook-key", "--dry-run")).stdout, /would be signed/);
  assert.deepEqual(planes.orders, []);
  assert.match((await run(planes, "rotate-webhook-key")).stdout, /key ds_new; the old one/);
});

simCtlTest(
  "subscriptions can be managed through any node, and workers aren't affected by a new key",
  { memory: true, groups: 4 },
  async ({ nodes }, _, config) => {
    const post = async (node: number, path: string, body: object, token = "", method = "POST") => {
      const url = `${nodes[node]?.url}/v1/stream/__ds/subscriptions/s${path}`;
      const headers = { authorization: `Bearer ${token}` };
      const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
      const said = await response.json();
      assert.ok(response.ok, JSON.stringify(said));
      return said;
    };
    const settings = { type: "pull-wake", pattern: "orders/*", wake_stream: "absent" };
    await post(0, "", settings, "", "PUT");
    const order = await fetch(`${nodes[1]?.url}/v1/stream/orders/1`, {
      method: "PUT",
      body: "tea",
    });
    assert.equal((await order.body?.cancel(), order.status), 201);
    const list = async () => {
      const args = ["subscriptions", "--config", config];
      return (await ctlJson<SubscriptionList>(args)).subscriptions[0];
    };
    // Each run starts with another node.
    for (let run = 0; run < 3; run++) {
      const found = await list();
      assert.deepEqual([found?.id, found?.streams_pending], ["s", 1]);
    }
    const fails = async () => /wake stream/.test((await list())?.last_error ?? "");
    await eventually(fails, "why the wake failed");
    for (let node = 0; node < 3; node++) {
      const { wake_id, generation, token } = await post(node, "/claim", { worker: `w${node}` });
      assert.equal((await list())?.holder, `w${node}`);
      await ctlJson(["rotate-webhook-key", "--config", config]);
      const wake = { wake_id, generation };
      for (let other = 0; other < 3; other++) await post(other, "/ack", wake, token);
      await post(node, "/ack", { ...wake, done: true }, token);
    }
  },
);
