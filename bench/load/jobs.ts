/**
 * Jobs of a queue: how fast workers take them, and how soon they get a new one. See
 * {@linkcode JobsPlan}.
 *
 * @module
 */

import { Ursula } from "../../client/mod.ts";
import { answer, type JobsPlan, type JobsResult, planOf } from "./plan.ts";
import { Latencies, nowMicros } from "./stamp.ts";
import { cpuMs, familyCpuMs } from "./window.ts";

const { port, pid, workers, modules, seconds } = planOf<JobsPlan>();
const PROBES_PER_SECOND = 20;
/** The pause before and after a measurement. */
const WARM_MS = 1_000;
/** More jobs than the workers can take in a second. */
const PER_SECOND_MAX = 4_000;
const SENDERS = 64;
/** Jobs that pass through an idle queue before one is timed, so that its code is compiled. */
const WARM_JOBS = 3_000;
const WARM_JOBS_AT_ONCE = 4;

interface Queue {
  /** Adds one job. */
  send(job: number): Promise<unknown>;
  /** Adds this many jobs. */
  fill(count: number): Promise<void>;
  /** Calls `handler` with each job. Returns how to stop that. */
  work(handler: (job: number) => void, isBusy: boolean): () => Promise<unknown>;
}

/** Each job is a stream of its own. */
async function ursulaQueue(name: string): Promise<Queue> {
  const url = `http://127.0.0.1:${port}`;
  const queue = new Ursula(url).subscription(name);
  await queue.create({ pattern: `${name}/*` });
  const send = async (job: number) => {
    const response = await fetch(`${url}/v1/stream/${name}/${job}`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify([job]),
    });
    if (!response.ok) throw new Error(await response.text());
    await response.body?.cancel();
  };
  return {
    send,
    async fill(count) {
      let next = 0;
      await Promise.all(Array.from({ length: SENDERS }, async () => {
        while (next < count) await send(next++);
      }));
    },
    work(handler) {
      const stop = new AbortController();
      const options = { concurrency: workers, signal: stop.signal };
      const work = queue.consume<number>(({ message }) => handler(message), options);
      return () => {
        stop.abort();
        return work;
      };
    },
  };
}

interface BossJob {
  readonly data: { readonly job: number };
}

/** PostgreSQL accepts 100 connections. */
const CONNECTIONS_MAX = 90;
/** How many jobs one statement adds. */
const INSERTS = 1_000;

async function startBoss(modules: string) {
  const { PgBoss } = await import(`${modules}/pg-boss/dist/index.js`);
  const place = { host: "127.0.0.1", port, user: "postgres", database: "postgres" };
  const max = Math.min(workers + 2, CONNECTIONS_MAX);
  const boss = new PgBoss({ ...place, max, useListenNotify: true });
  boss.on("error", console.error);
  await boss.start();

  return async (name: string): Promise<Queue> => {
    await boss.createQueue(name, { notify: true });
    return {
      send: (job) => boss.send(name, { job }),
      async fill(count) {
        const jobs = Array.from({ length: count }, (_, job) => ({ data: { job } }));
        while (jobs.length > 0) await boss.insert(name, jobs.splice(0, INSERTS));
        // PostgreSQL does this itself within a minute. Before, it can choose slow plans.
        await boss.getDb().executeSql("VACUUM ANALYZE");
      },
      work(handler, isBusy) {
        if (!isBusy) {
          const options = {
            localConcurrency: workers,
            pollingIntervalSeconds: 0.5,
            batchSize: 1,
            burstWhenBatchFull: true,
          };
          const started = boss.work(name, options, (jobs: BossJob[]) => {
            for (const { data } of jobs) handler(data.job);
            return Promise.resolve();
          });
          return async () => await boss.offWork(name, { id: await started, wait: true });
        }
        // Its own workers can pause after each single job.
        let isOver = false;
        const loops = Array.from({ length: workers }, async () => {
          while (!isOver) {
            const [job] = await boss.fetch(name);
            if (job === undefined) continue;
            handler(job.data.job);
            await boss.complete(name, job.id);
          }
        });
        return () => {
          isOver = true;
          return Promise.all(loops);
        };
      },
    };
  };
}

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Adds single jobs, and measures how soon workers that have nothing else to do get them. */
async function probe(queue: Queue): Promise<Latencies> {
  const latencies = new Latencies(seconds * PROBES_PER_SECOND);
  const onArrival = new Map<number, () => void>();
  const stop = queue.work((job) => onArrival.get(job)?.(), false);
  /** Resolves with the microseconds until a worker has the new job. */
  const send = (): Promise<number> =>
    new Promise((resolve, reject) => {
      const job = onArrival.size;
      const sentMicros = nowMicros();
      onArrival.set(job, () => resolve(nowMicros() - sentMicros));
      queue.send(job).catch(reject);
    });
  await Promise.all(Array.from({ length: WARM_JOBS_AT_ONCE }, async () => {
    while (onArrival.size < WARM_JOBS) await send();
  }));
  await pause(WARM_MS);
  for (let count = 0; count < seconds * PROBES_PER_SECOND; count++) {
    void send().then((micros) => latencies.add(micros));
    await pause(1_000 / PROBES_PER_SECOND);
  }
  await pause(WARM_MS);
  await stop();
  return latencies;
}

/** Adds many jobs, and measures how fast workers take them, and their CPU time. */
async function drain(queue: Queue) {
  const count = PER_SECOND_MAX * (seconds + WARM_MS / 1_000);
  await queue.fill(count);
  let done = 0;
  const stop = queue.work(() => done++, true);
  await pause(WARM_MS);
  const now = () => [done, performance.now(), familyCpuMs(pid), cpuMs("self")] as const;
  const before = now();
  await pause(seconds * 1_000);
  const [jobs = 0, wallMs = 0, serverMs = 0, workerMs = 0] = now().map((value, at) =>
    value - (before[at] ?? 0)
  );
  await stop();
  if (done >= count) throw new Error(`${done} jobs were not enough`);
  return {
    perSecond: jobs * 1_000 / wallMs,
    serverCpuMicros: serverMs * 1_000 / jobs,
    workerCpuMicros: workerMs * 1_000 / jobs,
  };
}

const openQueue = modules === undefined ? ursulaQueue : await startBoss(modules);
const latencies = await probe(await openQueue("probes"));
const single = await drain(await openQueue("jobs"));
answer(
  {
    ...single,
    p50Ms: latencies.percentileMs(0.5),
    p99Ms: latencies.percentileMs(0.99),
  } satisfies JobsResult,
);
Deno.exit(0);
