/**
 * Stories about recoveries of one backup that know nothing of each other. _Twins_ have drawn the
 * same offsets.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Recoveries } from "../../../stream/export/recoveries.ts";
import { begin } from "./job_steps.ts";
import { INPUT, OUTPUT, withoutAcks, work } from "./repairs.ts";
import type { Recovered, Scene } from "./scene.ts";

const NO_CLUSTER = { urls: [] };

/** The input or the output comes from a twin, by every route. @throws Violation */
export async function twinsStory(scene: Scene): Promise<void> {
  const { input, add, backUp, recover, restore, moveToTail, ...checks } = await begin(scene);
  const { expectConflict, expectRefusal, expectResults } = checks;
  using _ = drawing(() => 0);
  await add("first");
  await backUp("early");
  const twin = await recover("early"), third = await scene.addCluster("standby");
  await add("them");
  await expectResults("first,them");
  await backUp("twin");
  await scene.succeed(NO_CLUSTER, `copy ${twin.urls[0]} ${third.urls[0]}`);
  await scene.succeed(third, "backup --to third");
  await input().close();
  await backUp("closed");
  await input().delete();
  await backUp("alone");
  await recover("twin");
  await backUp("later");
  const divergeWith = async (job: string) => {
    const server = await recover("early");
    await add(job);
    await expectResults(`first,${job}`);
    return server;
  };

  // The jobs end before, at and after the offset where the twin's job ends.
  const routes = [["later", "us"], ["later", "ours"], ["closed", "longer"]] as const;
  for (const [folder, job] of routes) {
    await divergeWith(job);
    await restore(INPUT, folder);
    await expectResults(`first,${job},them`);

    await divergeWith(job);
    await restore(OUTPUT, folder);
    await expectResults(`first,them,${job}`);
    await add("last");
    await expectResults(`first,them,${job},last`);
  }

  const refuseOutput = (server: Recovered, folder: string) =>
    expectRefusal(
      server,
      `restore /${OUTPUT} --from ${folder} --overwrite --yes`,
      /can have the same offsets/,
    );
  const server = await recover("early");
  await refuseOutput(server, "twin");
  await add("ours");
  await refuseOutput(server, "twin");
  await expectResults("first,ours");
  for (const name of [INPUT, OUTPUT]) await server.ursula.stream(name).delete();
  for (const name of [INPUT, OUTPUT]) await restore(name, "twin");
  await add("last");
  await expectResults("first,them,last");

  for (const folder of ["twin", "third"]) await refuseOutput(await divergeWith("ours"), folder);
  await restore(INPUT, "third");
  await expectResults("first,ours,them");

  await divergeWith("ours");
  for (const name of [INPUT, OUTPUT]) await restore(name, "twin");
  await add("last");
  await expectResults("first,them,last");

  // Without the other input, nothing says what the two have in common.
  await divergeWith("ours");
  await input().delete();
  await restore(INPUT, "twin");
  await expectConflict("first,ours");
  await divergeWith("us");
  await restore(OUTPUT, "alone");
  await expectConflict("first,them");
  await moveToTail();
  await add("last");
  await expectResults("first,them,last");
}

/** Older workers have stored the positions of twins, which share no job. @throws Violation */
export async function unnamedStory(scene: Scene): Promise<void> {
  const { add, backUp, recover, restore, moveToTail, expectConflict, expectResults } = await begin(
    scene,
  );
  using _ = drawing(() => 0);
  const divergeWith = async (job: string) => {
    const server = await recover("empty");
    await add(job);
    await work(scene, server, Infinity, (url, init) => {
      const headers = new Headers(init?.headers);
      headers.delete("stream-input-recovery");
      return withoutAcks(url, { ...init, headers });
    });
  };
  await backUp("empty");
  await divergeWith("them");
  await backUp("twin");
  await recover("twin");
  await backUp("later");
  for (const [name, result] of [[INPUT, "ours"], [OUTPUT, "them"]] as const) {
    await divergeWith("ours");
    await restore(name, "later");
    await expectConflict(result);
    await moveToTail();
    await add("last");
    await expectResults(`${result},last`);
  }
}

/** The standby of one recovery meets another, with lower, equal or higher offsets. @throws Violation */
export async function siblingsStory(scene: Scene): Promise<void> {
  const { input, add, backUp, recover, expectRefusal, expectResults } = await begin(scene);
  let chance = 0.5;
  using _ = drawing(() => chance);
  await add("first");
  await backUp("early");
  const sibling = await recover("early"), standby = await scene.addCluster("standby");
  const copied = standby.ursula.stream(INPUT), [there] = standby.urls;
  const jobsIn = async (stream: typeof copied) =>
    `${await Array.fromAsync(stream.open({ live: false }))}`;
  for (const job of ["them", "more"]) await add(job);
  await expectResults("first,them,more");
  await scene.succeed(NO_CLUSTER, `copy ${sibling.urls[0]} ${there}`);
  await scene.succeed(standby, "backup --to standby");

  for (chance of [0, 0.5, 0.9]) {
    const { urls: [repaired] } = await recover("early", standby);
    await scene.succeed(NO_CLUSTER, `copy ${there} ${repaired}`);
    await add("last");
    await expectResults("first,them,more,last");

    const server = await recover("early", standby), [here] = server.urls;
    await add("ours");
    await expectRefusal(NO_CLUSTER, `copy ${there}/jobs ${here}/jobs`, /both sides have got/);
    await expectRefusal(server, "restore /jobs --from standby --yes", /both sides have got/);
    assert.equal(await jobsIn(input()), "first,ours");
    for (const job of ["next", "last"]) await add(job);
    await expectRefusal(NO_CLUSTER, `copy ${here}/jobs ${there}/jobs`, /doesn't have|has lost/);
    assert.equal(await jobsIn(copied), "first,them,more");
  }
}

/** Hides recoveries from each other, and chooses their random step. */
function drawing(chance: () => number): Disposable {
  const { prototype } = Recoveries, { begin: draw } = prototype;
  prototype.begin = function (formation, index) {
    draw.call(this, formation, index, { numbers: new Map(), chance: chance() });
  };
  return { [Symbol.dispose]: () => void (prototype.begin = draw) };
}
