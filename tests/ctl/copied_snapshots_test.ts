/** A read model that is rebuilt from the beginning, also in a restored or copied cluster. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { follow, operating, startSmall, type WithUrl } from "./copies.ts";
import { ctlJson } from "./ctl.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const ARGS = ["--raft-group-count", "2"];
const BALANCES = { "bank/kim": 50, "bank/lee": 40 };

/** Creates two accounts with snapshots, and then a subscription. */
async function givenAccounts({ url }: WithUrl, since = "beginning"): Promise<void> {
  const ursula = new Ursula(url);
  for (const name of Object.keys(BALANCES)) {
    const account = ursula.stream(name);
    await account.create();
    const { offset } = await account.append(40);
    await account.publishSnapshot(40, offset);
  }
  await ursula.stream("bank/kim").append(10);
  const subscription = ursula.subscription("balances");
  await subscription.create({ pattern: "bank/*", since });
  const count = since === "beginning" ? 3 : 1;
  await eventually(
    async () => (await subscription.info())?.messages.waiting === count,
    `${count} wait`,
  );
}

/** Runs a worker until nothing waits. Returns its balances. */
async function balancesIn({ url }: WithUrl): Promise<Record<string, number>> {
  const subscription = new Ursula(url).subscription("balances"), stop = new AbortController();
  const balances: Record<string, number> = {}, errors: unknown[] = [];
  const working = subscription.consume<number, number>(({ stream, message }) => {
    balances[stream] = (balances[stream] ?? 0) + message;
  }, {
    signal: stop.signal,
    onSnapshot: (state, stream) => balances[stream] = state,
    onError: (error) => errors.push(error),
  });
  await eventually(async () => {
    const info = await subscription.info();
    return info?.waiting === 0 && info.running === 0;
  }, "all is processed").finally(() => stop.abort());
  await working;
  assert.deepEqual(errors, []);
  return balances;
}

async function resumed(server: Parameters<typeof operating>[0]): Promise<WithUrl> {
  await operating(server).json("subscriptions", "resume");
  return server;
}

Deno.test("an undelivered snapshot comes back in a restore and in a recovery", async () => {
  await using node = await NodeWithin.start({ args: ARGS });
  const { json } = operating(node), folder = `${node.dataDir}/../backups`;
  await givenAccounts(node);
  await json("backup", "--to", folder);
  assert.deepEqual(await balancesIn(node), BALANCES);
  for (const name of Object.keys(BALANCES)) await json("rm", `/${name}`, "--yes");
  await json("restore", "/bank", "--from", folder, "--yes");
  assert.deepEqual(await balancesIn(await resumed(node)), BALANCES);

  await using recovered = await NodeWithin.start({ args: [...ARGS, "--recover", folder] });
  await eventually(async () => (await fetch(`${recovered.url}/readyz`)).ok, "it is ready");
  assert.deepEqual(await balancesIn(await resumed(recovered)), BALANCES);
});

Deno.test("a copy and a standby deliver a snapshot if their source hasn't", async () => {
  for (const isDelivered of [false, true]) {
    await using from = await startSmall(2);
    await using copy = await startSmall(1);
    await using standby = await startSmall(1);
    await givenAccounts(from);
    if (isDelivered) await balancesIn(from);
    await ctlJson(["copy", from.url, copy.url]);
    const copying = follow(from.url, standby.url);
    await copying.caughtUp;
    await copying.stop();
    for (const target of [copy, standby]) {
      assert.deepEqual(await balancesIn(await resumed(target)), isDelivered ? {} : BALANCES);
    }
  }
});

Deno.test("a time in since delivers no snapshot, however early it is", async () => {
  for (const since of ["1970-01-01T00:00:00Z", "30000d"]) {
    await using server = await startSmall(1);
    await givenAccounts(server, since);
    assert.deepEqual(await balancesIn(server), { "bank/kim": 10 });
  }
});
