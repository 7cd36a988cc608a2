/**
 * After each disaster, the message about the cluster's health must be right. Running only the
 * commands in it must result in a healthy cluster with all data. These tests use the real
 * commands of the manual, and only run in `deno task test:long`. The simulated operator follows the
 * same advice in every seed.
 */

import assert from "node:assert/strict";
import type { Health } from "../../protocol/mod.ts";
import { caughtUp } from "../cluster/replicas.ts";
import { startS3 } from "../cold/s3_servers.ts";
import { DEPLOY_PAGE, deployBlocks } from "../docs/deploy_page.ts";
import { Machines } from "../docs/machines.ts";
import { eventually } from "../eventually.ts";
import { type Disaster, DISASTERS } from "./disasters.ts";

const STATUS = "ursulactl status --json --config nodes.json";
const WRITE = "echo x | timeout 8 ursulactl append /demo/probe --create --config nodes.json";
const RUNS = "kill -0 $(cat $MACHINES/$MACHINE/pid) 2> /dev/null";
const START_MS_MAX = 120_000;
/** Nodes that listen need this time for electing leaders. `status` is ignored before that. */
const PATIENCE_MS = 6_000;
const REPAIR_MS_MAX = 280_000;

for (const disaster of DISASTERS) {
  Deno.test({
    name: `the advice repairs a cluster in which ${disaster.name}`,
    // Other systems have only one loopback address.
    ignore: Deno.build.os !== "linux",
    fn: () => survive(disaster),
  });
}

async function survive(disaster: Disaster): Promise<void> {
  const s3 = disaster.hasBucket ? await startS3() : undefined;
  await using machines = await Machines.open({
    URSULA_RAFT_GROUP_COUNT: "4",
    ...(s3 && {
      URSULA_COLD_BACKEND: "s3",
      URSULA_COLD_S3_BUCKET: s3.bucket,
      URSULA_COLD_S3_ENDPOINT: s3.endpoint,
      URSULA_COLD_S3_ACCESS_KEY_ID: s3.accessKeyId,
      URSULA_COLD_S3_SECRET_ACCESS_KEY: s3.secretAccessKey,
    }),
  });
  const said: string[] = [];
  try {
    for (const block of await deployBlocks("Three nodes")) {
      await machines.tryOut(DEPLOY_PAGE, { ...block, prints: undefined });
    }
    await heal(machines, said);
    for (let time = 0; time < (disaster.times ?? 1); time++) {
      if (disaster.before !== undefined) await machines.run(disaster.before, 1);
      for (const [machine, commands] of Object.entries(disaster.commands)) {
        await machines.run(commands, Number(machine));
      }
      const { code, sentence } = await settled(machines, ({ code }) => code !== "ok");
      assert.ok(disaster.codes.includes(code), `${code}: ${sentence}`);
      assert.match(sentence, disaster.says);
      const works = async () => (await machines.run(WRITE, 1)).code === 0;
      // On a busy machine, a write can take longer than one attempt.
      if (sentence.startsWith("Writes continue")) await eventually(works, sentence, 60_000);
      else assert.equal(await works(), false, sentence);
      await heal(machines, said);
      const { stdout } = await machines.run("ursulactl cat /demo/hello --config nodes.json", 1);
      assert.equal(stdout, "Hello, world\n");
      await caughtUp(machines.nodes);
    }
  } catch (reason) {
    console.log(said.join("\n"), await machines.logs());
    throw reason;
  } finally {
    await s3?.stop();
  }
}

/** Runs the commands of each message one at a time until everything works. */
async function heal(machines: Machines, said: string[]): Promise<void> {
  const deadline = performance.now() + REPAIR_MS_MAX;
  const tried = new Map<string, number>();
  for (;;) {
    const { code, sentence, commands } = await settled(machines);
    if (code === "ok") return;
    const count = tried.get(sentence) ?? 0;
    tried.set(sentence, count + 1);
    const command = commands[count];
    said.push(sentence, `  ${command}`);
    assert.ok(performance.now() < deadline, `it takes too long: ${sentence}`);
    // There are no commands if waiting is enough.
    if (command !== undefined) await machines.run(command, 1);
  }
}

/** Waits until each node listens, or doesn't run. A node that is starting seems to be down. */
async function started(machines: Machines): Promise<void> {
  for (const { id, adminUrl } of machines.nodes) {
    const { hostname, port } = new URL(adminUrl);
    const hasStarted = async () => {
      // This also works if the process is suspended.
      using connection = await Deno.connect({ hostname, port: Number(port) }).catch(() => null);
      return connection !== null || (await machines.run(RUNS, id)).code !== 0;
    };
    await eventually(hasStarted, `node ${id} listens`, START_MS_MAX);
  }
}

/** Returns the health of the cluster when it is final or doesn't change any more. */
async function settled(
  machines: Machines,
  isPossible: (health: Health) => boolean = () => true,
): Promise<Health> {
  await started(machines);
  let last: Health | undefined;
  let sinceMs = 0;
  const look = async () => {
    const { stdout } = await machines.run(STATUS, 1);
    const { health } = JSON.parse(stdout) as { readonly health: Health };
    if (health.sentence !== last?.sentence) sinceMs = performance.now();
    last = health;
    const isLasting = health.code === "ok" || performance.now() - sinceMs > PATIENCE_MS;
    return isPossible(health) && isLasting && health;
  };
  return await eventually(look, () => `the health settles: ${last?.sentence}`, REPAIR_MS_MAX, 500);
}
