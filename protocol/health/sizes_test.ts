import assert from "node:assert/strict";
import { QUIET_NODE } from "../../tests/fixtures/node_metrics.ts";
import type { GroupHealth } from "./groups.ts";
import type { ClusterState } from "./health.ts";
import { fragility, shortage } from "./sizes.ts";

/** @param learners whether each has a copy, by id */
function group(
  voters: readonly number[],
  learners: Readonly<Record<number, boolean>> = {},
  intended: readonly [voters: number, copies: number] = [voters.length, voters.length],
): GroupHealth {
  return {
    voters: voters.map((id) => ({ id, state: "up" })),
    learners: Object.entries(learners)
      .map(([id, hasCopy]) => ({ id: Number(id), state: "up", hasCopy })),
    intended: { voters: intended[0], copies: intended[1] },
    stalled: [],
    quorum: Math.floor(voters.length / 2) + 1,
    isLed: true,
  };
}

function cluster(kind: "list" | "table", length: number): ClusterState {
  const groups_elsewhere = kind === "table" ? 0 : null;
  return {
    nodes: Array.from({ length }, (_, at) => ({
      id: at + 1,
      host: undefined,
      metrics: { ...QUIET_NODE, node_id: at + 1, groups_elsewhere },
      absence: undefined,
    })),
  };
}

Deno.test("shortage() and fragility() have nothing to say about one server, or three voters", () => {
  for (const find of [shortage, fragility]) {
    assert.equal(find(cluster("list", 1), [group([1]), group([1], {}, [1, 1])]), undefined);
    assert.equal(find(cluster("table", 4), [group([1, 2, 3], { 4: false }, [3, 3])]), undefined);
  }
});

Deno.test("shortage() says how far a growing cluster is", () => {
  const groups = [group([1], { 2: true }, [1, 2]), group([1], { 2: false }, [1, 2])];
  const { code, sentence } = shortage(cluster("table", 2), groups) ?? {};
  assert.equal(code, "catching_up");
  assert.equal(
    sentence,
    "Writes continue, but 1 of 2 groups has too few voters or replicas, so the loss of node 1 " +
      "would stop writes. Wait until node 2 has replicated them (50 %).",
  );
  const third = [group([1, 2, 3]), group([1], { 2: true, 3: false }, [3, 3])];
  assert.match(
    shortage(cluster("table", 3), third)?.sentence ?? "",
    /node 3 has replicated them \(50/,
  );
});

Deno.test("shortage() doesn't advise waiting if there are too few nodes", () => {
  const { code, sentence } = shortage(cluster("table", 4), [group([1, 2, 3, 4], {}, [5, 5])]) ?? {};
  assert.equal(code, "too_few_copies");
  assert.match(sentence ?? "", /should be on 5 nodes: add a node/);
  const down = { id: 3, host: "third", metrics: undefined, absence: "down" } as const;
  const nodes = [...cluster("table", 2).nodes, down];
  const { commands } = shortage({ nodes }, [group([1], { 2: true }, [3, 3])]) ?? {};
  assert.deepEqual(commands, ["ssh third systemctl restart ursula"]);
});

Deno.test("shortage() names a node that is down, because the groups may wait for it", () => {
  const down = { id: 4, host: "fourth", metrics: undefined, absence: "down" } as const;
  const nodes = [...cluster("table", 3).nodes, down];
  const { sentence, commands } = shortage({ nodes }, [group([1, 2], {}, [3, 3])]) ?? {};
  assert.match(sentence ?? "", /Start node 4, and wait until other nodes have replicated them/);
  assert.deepEqual(commands, ["ssh fourth systemctl restart ursula"]);
});

Deno.test("shortage() names the command that finishes a replacement", () => {
  const { code, commands } = shortage(cluster("list", 3), [group([1, 2], { 3: true }, [3, 3])]) ??
    {};
  assert.equal(code, "too_few_copies");
  assert.deepEqual(commands, ["ursulactl replace-node --node 3 --config nodes.json"]);
});

Deno.test("fragility() says whose loss would stop writes, and there is nothing to wait for", () => {
  const pair = [group([1], { 2: true }, [1, 2])];
  assert.equal(shortage(cluster("table", 2), pair), undefined);
  assert.match(
    fragility(cluster("table", 2), pair)?.sentence ?? "",
    /^Everything works, but the loss of node 1 would stop writes. From a third node on/,
  );
  // `replace-node` gives no learner a vote that the group's size doesn't ask for.
  const learning = [2, 3].map((copies) => group([1, 2], { 3: true }, [2, copies]));
  for (const few of [group([1], {}, [1, 1]), group([1]), group([1, 2], {}, [2, 2]), ...learning]) {
    const groups = [group([1, 2, 3]), few];
    assert.equal(shortage(cluster("list", 3), groups), undefined);
    const { code, sentence, commands } = fragility(cluster("list", 3), groups) ?? {};
    assert.equal(code, "ok");
    assert.match(sentence ?? "", /would stop writes, because 1 of 2 groups was given fewer than/);
    assert.deepEqual(commands, ["ursulactl set-voters --voters 1,2,3 --config nodes.json"]);
  }
});
