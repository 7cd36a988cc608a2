/** Tests that the checkers of the simulation find a bug in each of these clusters. */

import assert from "node:assert/strict";
import type { Group, ReadResult } from "../../group/mod.ts";
import type { ClusterFault, Plan } from "./plan.ts";
import { simulate, type SimulationOptions } from "./simulation.ts";
import { Violation } from "./violation.ts";

const SEEDS_MAX = 12;

/**
 * Runs seeds until one fails, and returns the name of the checker that has found the bug.
 *
 * @param first skips seeds that don't find it
 */
async function noticed(options: SimulationOptions, first = 1): Promise<string> {
  for (let seed = first; seed <= SEEDS_MAX; seed++) {
    const { failure } = await simulate(seed, { nodes: 3, ...options });
    if (failure === undefined) continue;
    assert.ok(failure instanceof Violation, String(failure.stack));
    return failure.checker;
  }
  return "nobody";
}

function onlyFaults(...faults: readonly ClusterFault[]): (plan: Plan) => Plan {
  return (plan) => {
    const { cluster } = plan;
    assert.ok(cluster !== undefined);
    const whole = { ...cluster, memory: false, skewMsMax: 0, latencyMsMax: 15, faults };
    return { ...plan, fsync: true, thinkMsMax: 10, cluster: whole, cold: undefined, publishers: 0 };
  };
}

Deno.test("the checkers find a cluster with followers that read without asking the leader", async () => {
  const onGroup = (group: Group) => {
    group.read = (request): ReadResult => {
      const { key, from, maxBytes, incarnation } = request;
      const found = group.state.read(key, from, maxBytes, incarnation);
      if ("refused" in found) return found;
      if ("moved" in found) {
        return { ok: "moved", target: found.moved, token: found.token, linked: found.linked };
      }
      return { plan: found };
    };
  };
  const found = await noticed({ plan: onlyFaults("cut", "isolate"), onGroup });
  assert.ok(["paths", "ledger", "reads", "buckets", "live"].includes(found), found);
});

Deno.test("the checkers find a cluster with a replica that skips an entry", async () => {
  const onGroup = (group: Group) => {
    const { state, member } = group;
    if (!member.startsWith("2.")) return;
    const apply = state.apply.bind(state);
    let count = 0;
    state.apply = (command, index, stampMs) => {
      // Clients would notice it in a leader, before the replicas are compared.
      const isSkipped = command.type === "append" && !group.leads && ++count % 10 === 0;
      return apply(isSkipped ? { type: "touch", keys: [] } : command, index, stampMs);
    };
  };
  assert.equal(await noticed({ plan: onlyFaults("cut"), onGroup }, 2), "replicas");
});

Deno.test("the checkers find a cluster that acknowledges before it syncs", async () => {
  const faults = onlyFaults("power_cut_all", "power_cut_all", "power_cut_all");
  const plan = (drawn: Plan) => ({ ...faults(drawn), fsync: false });
  assert.notEqual(await noticed({ plan }, 2), "nobody");
});

Deno.test("the checkers find a cluster that adds rejected commands to a log", async () => {
  const onGroup = (group: Group) => {
    const propose = group.propose.bind(group);
    let count = 0;
    group.propose = (command, done) => {
      const isHit = command.type === "append" && group.leads && ++count % 10 === 0;
      if (!isHit) return propose(command, done);
      // With this answer, the node that has forwarded the command tries again.
      propose(command, () => done({ unavailable: "not_leader" }));
    };
  };
  const found = await noticed({ plan: onlyFaults("cut"), onGroup }, 3);
  assert.ok(["paths", "ledger"].includes(found), found);
});

Deno.test("the checkers find a cluster with live readers that wait forever for a leader", async () => {
  const onGroup = (group: Group) => {
    const { read } = group;
    group.read = (request, complete, watcher) =>
      read.call(group, request, complete, watcher && ((event) => event.ended || watcher(event)));
  };
  const plan = onlyFaults("isolate", "isolate", "isolate", "isolate", "isolate", "isolate");
  const found = await noticed({ plan, onGroup }, 2);
  // A stream with a live reader doesn't expire, so a reader that waits forever keeps its stream.
  assert.ok(["live", "time"].includes(found), found);
});

Deno.test("the checkers find a cluster with groups that follow a wrong wall clock", async () => {
  const onGroup = (group: Group) => {
    const { time } = group;
    const follow = time.follow.bind(time);
    let count = 0;
    time.follow = (wallMs) => follow(wallMs + (++count > 100 ? 60_000 : 0));
  };
  assert.equal(await noticed({ plan: onlyFaults("cut"), onGroup }), "time");
});
