/** Pages in a real browser, with proxies and networks that fail in all ways that are allowed. */

import { withCluster } from "../cluster/cluster_case.ts";
import { browserOptions } from "../http/browser.ts";
import { isLong } from "../long.ts";
import { runFaults } from "./run.ts";

const FIRST = Number(Deno.env.get("URSULA_FAULTS_SEED") ?? Date.now() % 2 ** 31);
const SEEDS = isLong ? 10 : 1;
const SECONDS = isLong ? 60 : 10;

Deno.test(
  "pages get each message once, and only messages of the current stream",
  browserOptions,
  async () => {
    await withCluster({ memory: true }, async (cluster) => {
      for (let seed = FIRST; seed < FIRST + SEEDS; seed++) await runFaults(cluster, seed, SECONDS);
    }, SEEDS * (SECONDS + 240) * 1000);
  },
);
