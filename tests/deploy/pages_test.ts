/** Which situations page somebody. Prometheus's own `promtool` evaluates `deploy/alerts.yaml`. */

import assert from "node:assert/strict";
import { HEALTH_CODES, type HealthCode } from "../../protocol/health/codes.ts";
import { missing } from "../docs/programs.ts";
import { deployFile } from "./files.ts";

/** The samples of one scrape of all targets, by series. */
type Scrape = Record<string, number>;

const NO_PROMTOOL = missing("promtool");
/** The job of the manual, and one that comes from scrape annotations. */
const JOBS = ["ursula", "kubernetes-pods"];

/** A cluster of `size` members, of which these nodes respond and report this code. */
function nodes(job: string, ids: number[], code: HealthCode, size = 3, namespace = "a"): Scrape {
  return Object.fromEntries(ids.flatMap((id) => {
    const target = targetOf(job, id, namespace);
    return [
      [`up{${target}}`, 1],
      [`ursula_node_info{${target},node_id="${id}",cluster_id="ursula"}`, 1],
      [`ursula_peers{${target}}`, size - 1],
      ...Object.keys(HEALTH_CODES).map((one) => [
        `ursula_health{${target},code="${one}"}`,
        Number(one === code),
      ]),
    ];
  }));
}

/** Targets that don't respond. */
function failing(job: string, ids: number[]): Scrape {
  return Object.fromEntries(ids.map((id) => [`up{${targetOf(job, id, "a")}}`, 0]));
}

function targetOf(job: string, id: number, namespace: string): string {
  return `job="${job}",namespace="${namespace}",instance="${namespace}-${id}"`;
}

/** Returns the pages that fire at any time while each scrape repeats for some minutes, in turn. */
async function pages(...phases: [minutes: number, scrape: Scrape][]): Promise<string[]> {
  const scrapes = phases.flatMap(([minutes, scrape]) => Array<Scrape>(minutes).fill(scrape));
  const input_series = [...new Set(scrapes.flatMap(Object.keys))].map((series) => ({
    series,
    values: scrapes.map((scrape) => scrape[series] ?? "stale").join(" "),
  }));
  const expr =
    'count by (alertname) (last_over_time(ALERTS{severity="page",alertstate="firing"}[1d]))';
  // The test expects no page, so that `promtool` prints those that there are.
  const promql_expr_test = [{ expr, eval_time: `${scrapes.length - 1}m`, exp_samples: [] }];
  const tests = [{ interval: "1m", input_series, promql_expr_test }];
  const cwd = await Deno.makeTempDir({ prefix: "ursula-alerts-" });
  try {
    await Deno.writeTextFile(`${cwd}/alerts.yaml`, await deployFile("alerts.yaml"));
    await Deno.writeTextFile(
      `${cwd}/test.json`,
      JSON.stringify({ rule_files: ["alerts.yaml"], tests }),
    );
    const args = ["test", "rules", "test.json"];
    const { success, stdout, stderr } = await new Deno.Command("promtool", { args, cwd }).output();
    const text = await new Blob([stdout, stderr]).text();
    const names = Array.from(text.matchAll(/alertname="(\w+)"/g), ([, name = ""]) => name);
    assert.equal(success, names.length === 0, text);
    return names.sort();
  } finally {
    await Deno.remove(cwd, { recursive: true });
  }
}

function pageTest(name: string, work: (job: string, healthy: Scrape) => Promise<void>): void {
  for (const job of JOBS) {
    Deno.test({
      name: `with the job ${job}, ${name}${NO_PROMTOOL}`,
      ignore: NO_PROMTOOL !== "",
      fn: () => work(job, nodes(job, [1, 2, 3], "ok")),
    });
  }
}

pageTest("a health code pages if that is its severity, and only then", async (job, healthy) => {
  for (const [code, { severity }] of Object.entries(HEALTH_CODES)) {
    const found = await pages([2, healthy], [10, nodes(job, [1, 2, 3], code as HealthCode)]);
    assert.equal(found.length, severity === "page" ? 1 : 0, `${code}: ${found}`);
  }
});

pageTest("a node that is down pages once, whether or not it is a target", async (job, healthy) => {
  const others = nodes(job, [1, 2], "node_down");
  assert.deepEqual(await pages([2, healthy], [10, others]), ["UrsulaNodeMissing"]);
  assert.deepEqual(await pages([2, healthy], [10, { ...others, ...failing(job, [3]) }]), [
    job === "ursula" ? "UrsulaNodeDown" : "UrsulaNodeMissing",
  ]);
});

pageTest("a cluster without any metrics pages", async (job, healthy) => {
  const single = nodes(job, [1], "ok", 1), other = nodes(job, [1, 2, 3], "ok", 3, "b");
  const situations: [Scrape, Scrape][] = [
    [healthy, {}],
    [healthy, failing(job, [1, 2, 3])],
    [single, {}],
    [{ ...healthy, ...other }, other],
    // Nodes that wait for their cluster have no metrics.
    [failing(job, [1, 2, 3]), failing(job, [1, 2, 3])],
  ];
  for (const [at, [before, after]] of situations.entries()) {
    assert.ok((await pages([2, before], [5, after])).includes("UrsulaClusterMissing"), `${at}`);
  }
});

pageTest("a single node, a removed node and other programs page nobody", async (job, healthy) => {
  const smaller = nodes(job, [1, 2], "ok", 2);
  assert.deepEqual(await pages([15, nodes(job, [1], "ok", 1)]), []);
  assert.deepEqual(await pages([2, healthy], [15, smaller]), []);
  assert.deepEqual(await pages([2, healthy], [15, { ...smaller, ...failing(job, [3]) }]), []);
  assert.deepEqual(await pages([15, { ...healthy, ...failing("kubernetes-pods", [9]) }]), []);
});

pageTest("a rolling restart pages nobody", async (job, healthy) => {
  const restarts = [[2, 3], [1, 3], [1, 2]].map((ids): [number, Scrape] => [
    1,
    nodes(job, ids, "node_down"),
  ]);
  assert.deepEqual(await pages([2, healthy], ...restarts, [10, healthy]), []);
});

Deno.test({
  name: `a member that can't be scraped pages, even if the others reach it${NO_PROMTOOL}`,
  ignore: NO_PROMTOOL !== "",
  async fn() {
    const scrape = { ...nodes("ursula", [1, 2], "ok"), ...failing("ursula", [3]) };
    assert.deepEqual(await pages([5, scrape]), ["UrsulaNodeDown"]);
  },
});
