/**
 * Runs tests of clusters in the simulator: on simulated time, disks and networks, and in this
 * process. That takes a fraction of the CPU, and nothing stalls, so limits can be strict.
 * `deno task test:long` repeats these tests with processes.
 *
 * Such a test must not wait for anything real, such as a file or a socket, because simulated time
 * would go on meanwhile.
 *
 * @module
 */

import assert from "node:assert/strict";
import { isLong } from "../long.ts";
import { SimClock } from "../sim/clock.ts";
import { type SimBucket, SimBuckets } from "../sim/cold_store.ts";
import { simulateGlobals } from "../sim/globals.ts";
import { CLIENT_PORT } from "../sim/host.ts";
import { type HttpObserver, SimHttp } from "../sim/http.ts";
import { SimRandom } from "../sim/random.ts";
import { Trace } from "../sim/trace.ts";
import type { Cluster, ClusterOptions } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import { simulation } from "./hosts.ts";
import { SimMachines } from "./sim_hosts.ts";

/** Longer than the time limit of any test. */
const RUN_MS_MAX = 7_200_000;
/** Decides all delays, and with them the order of events. */
const SEED = Number(Deno.env.get("URSULA_CRASH_SEED") ?? 1);

/** The parts of the running simulation. */
export interface Simulated {
  readonly clock: SimClock;
  readonly random: SimRandom;
  readonly http: SimHttp;
  /** Returns the bucket that `--cold-s3-bucket` names. */
  bucket(name: string): SimBucket;
  /** Gives all machines a file, such as an auth file. */
  writeFile(path: string, text: string): void;
}

let running: Simulated | undefined;

/** Returns the running simulation, or undefined if the test has processes. */
export function simulated(): Simulated | undefined {
  return running;
}

/** Adds a test whose clusters are simulated, and in the long run also one with processes. */
export function simTest(name: string, body: () => Promise<void>): void {
  Deno.test(name, () => simulate(body));
  if (isLong) Deno.test(`${name}, with processes`, body);
}

/** Adds a {@linkcode simTest} with its own cluster, whose nodes are ready. */
export function simClusterTest(
  name: string,
  options: ClusterOptions,
  body: (cluster: Cluster) => Promise<void>,
): void {
  simTest(name, () => withCluster(options, body));
}

/** Runs `body` on simulated time. All clusters that it creates are simulated. */
export async function simulate(body: (simulated: Simulated) => Promise<void>): Promise<void> {
  const [clock, random] = [new SimClock(), new SimRandom(SEED)];
  const buckets = new SimBuckets({ clock, random: random.fork(), latencyMsMax: 5 });
  const machines = new SimMachines({ clock, random, buckets, trace: new Trace(clock) });
  const hostOf = (hostname: string) => machines.at(hostname)?.node;
  const http = new SimHttp({ clock, random: random.fork(), hostOf, latencyMsMax: 1 });
  const files = new Map<string, string>();
  using _ = simulateGlobals({ clock, random: random.fork(), fetch: redirecting(http.fetch) });
  running = {
    clock,
    random,
    http,
    bucket: (name) => buckets.at(`s3://${name}`),
    writeFile: (path, text) => void files.set(path, text),
  };
  simulation.hosts = (options) => {
    const hosts = machines.add(options);
    for (const { node } of machines.all) files.forEach((text, path) => node.files.set(path, text));
    return hosts;
  };
  try {
    await clock.until(body(running), RUN_MS_MAX);
  } finally {
    running = simulation.hosts = undefined;
  }
}

/**
 * Runs `work`, which causes no faults. In a simulation, no client may be asked to repeat a request
 * meanwhile. With processes, that happens whenever the machine stalls.
 */
export async function withoutRepeats(work: () => Promise<void>): Promise<void> {
  const refused: string[] = [];
  const observer: HttpObserver = ({ method, url }) => ({ status, code }) => {
    const isOfClient = url.port === `${CLIENT_PORT}` && url.pathname !== "/readyz";
    if (isOfClient && (status === 503 || status === 424)) {
      refused.push(`${method} ${url}: ${status} ${code}`);
    }
  };
  running?.http.observers.add(observer);
  try {
    await work();
  } finally {
    running?.http.observers.delete(observer);
  }
  assert.deepEqual(refused, []);
}

/** Lets the simulated `fetch` follow redirects of reads. */
function redirecting(plain: typeof fetch): typeof fetch {
  return async function follow(input, init): Promise<Response> {
    const request = input instanceof Request ? input : undefined;
    const response = await plain(input, init);
    const location = response.headers.get("location");
    const isFollowed = (init?.redirect ?? request?.redirect ?? "follow") === "follow";
    if (response.status !== 307 || location === null || !isFollowed) return response;
    await response.body?.cancel();
    return await follow(new URL(location, response.url), init ?? { headers: request?.headers });
  };
}
