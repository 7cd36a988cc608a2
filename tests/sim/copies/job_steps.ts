/**
 * The steps of stories about one input and its output.
 *
 * @module
 */

import assert from "node:assert/strict";
import { hasCode } from "../../../client/errors.ts";
import { Violation } from "../violation.ts";
import { INPUT, OUTPUT, SUBSCRIPTION, work } from "./repairs.ts";
import type { Recovered, Scene } from "./scene.ts";

/** Creates a cluster with both streams, and returns the steps of a story. */
export async function begin(scene: Scene) {
  let server: Recovered = await scene.addCluster("primary");
  await server.ursula.subscription(SUBSCRIPTION).create({ pattern: "jobs/*" });
  for (const name of [INPUT, OUTPUT]) await server.ursula.stream(name).create();
  const input = () => server.ursula.stream(INPUT);

  async function expect(expected: string, hasConflict: boolean): Promise<void> {
    const errors = await work(scene, server, Infinity);
    const results = await Array.fromAsync(server.ursula.stream(OUTPUT).open({ live: false }));
    if (`${results}` !== expected) throw new Violation("jobs", `${results} isn't ${expected}`);
    if (errors.some((error) => hasCode(error, "output_in_use")) !== hasConflict) {
      throw new Violation("jobs", `after ${results}, the worker reports [${errors}]`);
    }
  }

  /** Sets the output's position by hand, as `docs/reference/jobs.md#output-positions` says. */
  async function moveToTail(): Promise<void> {
    const url = `${server.urls[0]}/v1/stream/${OUTPUT}`, info = await input().info();
    const stored = await fetch(`${url}?input=${INPUT}`, { method: "HEAD" });
    const step = `${stored.headers.get("stream-input")} ${info?.offset}~${info?.incarnation}`;
    const state = await fetch(`${server.urls[0]}/${INPUT}/copy-state`);
    const { recovery = "-" } = (await state.json()).stream.offsets.at(-1);
    const headers = {
      "stream-input": `${INPUT} ${step}`,
      "stream-input-recovery": `${stored.headers.get("stream-input-recovery")} ${recovery}`,
    };
    assert.equal((await fetch(url, { method: "POST", headers })).status, 204);
  }

  async function expectRefusal(
    cluster: Pick<Recovered, "urls">,
    line: string,
    reason: RegExp,
  ): Promise<void> {
    const { code, stdout, stderr } = await scene.start(cluster, line).result;
    assert.match(stdout + stderr, reason);
    assert.notEqual(code, 0);
  }

  return {
    primary: server,
    expectRefusal,
    input,
    add: (job: string) => input().append(job),
    acknowledge: () => work(scene, server, Infinity, fetch),
    moveToTail,
    tail: async () => Number((await input().info())?.offset),
    backUp: (folder: string) => scene.succeed(server, `backup --to ${folder}`),
    recover: async (...how: Parameters<Scene["recover"]>) => server = await scene.recover(...how),
    restore: (name: string, folder: string) =>
      scene.succeed(server, `restore /${name} --from ${folder} --overwrite --yes`),
    expectResults: (results: string) => expect(results, false),
    expectConflict: (results: string) => expect(results, true),
  };
}
