/**
 * Jobs of a queue: how fast workers take them one by one and in batches, and how soon they get a new
 * one. See {@linkcode JobsPlan}.
 *
 * @module
 */

import { Ursula } from "../../client/mod.ts";
import { answer, type JobsPlan, type JobsResult, planOf } from "./plan.ts";
import { Latencies, nowMicros } from "./stamp.ts";
import { cpuMs, familyCpuMs } from "./window.ts";

const { port, pid, workers, modules, seconds } = planOf<JobsPlan>();
/** How many jobs a worker gets at a time, if they come in batches. */
const BATCH = 100;
const PROBES_PER_SECOND = 20;
/** The pause before and after a measurement. */
const WARM_MS = 1_000;
const SENDERS = 64;
/** Jobs that pass through an idle queue before one is timed, so that its code is compiled. */
const WARM_JOBS = 3_000;
const WARM_JOBS_AT_ONCE = 4;

interface Queue {
  /** More batches, or single jobs, than its workers can take in a second. */
  readonly batchesPerSecondMax: number;
  /** Adds one job. */
  send(job: number): Promise<unknown>;
  /** Adds this many batches. */
  fill(batches: number): Promise<void>;
  /** Calls `handler` with each batch. Returns how to stop that. */
  work(handler: (jobs: readonly number[]) => void, isBusy: boolean): () => Promise<unknown>;
}

/** Returns the numbers of this many jobs. */
function jobsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}

/** Each batch is a stream of its own. @param isPerEvent whether workers use `consume()` */
async function ursulaQueue(
  name: string,
  batchSize: number,
  isPerEvent = batchSize === 1,
): Promise<Queue> {
  const url = `http://127.0.0.1:${port}`;
  const queue = new Ursula(url).subscription(name);
  await queue.create({ pattern: `${name}/*` });
  const create = async (jobs: readonly number[]) => {
    const response = await fetch(`${url}/v1/stream/${name}/${jobs[0]}`, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(jobs),
    });
    if (!response.ok) throw new Error(await response.text());
    await response.body?.cancel();
  };
  return {
    batchesPerSecondMax: 4_000,
    send: (job) => create([job]),
    async fill(batches) {
      let next = 0;
      await Promise.all(Array.from({ length: SENDERS }, async () => {
        while (next < batches) await create(jobsFrom(batchSize * next++, batchSize));
      }));
    },
    work(handler) {
      const stop = new AbortController();
      const options = { concurrency: workers, signal: stop.signal };
      const work = isPerEvent
        ? queue.consume<number>(({ message }) => handler([message]), options)
        : queue.work<number>(({ messages }) => handler(messages), options);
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

  return async (name: string, batchSize: number): Promise<Queue> => {
    const isSingle = batchSize === 1;
    await boss.createQueue(name, { notify: isSingle });
    return {
      batchesPerSecondMax: isSingle ? 4_000 : 400,
      send: (job) => boss.send(name, { job }),
      async fill(batches) {
        const jobs = jobsFrom(0, batches * batchSize).map((job) => ({ data: { job } }));
        while (jobs.length > 0) await boss.insert(name, jobs.splice(0, INSERTS));
        // PostgreSQL does this itself within a minute. Before, it can choose slow plans.
        await boss.getDb().executeSql("VACUUM ANALYZE");
      },
      work(handler, isBusy) {
        if (!isBusy || !isSingle) {
          const options = {
            localConcurrency: workers,
            pollingIntervalSeconds: 0.5,
            batchSize,
            burstWhenBatchFull: true,
          };
          const started = boss.work(name, options, (jobs: BossJob[]) => {
            handler(jobs.map(({ data }) => data.job));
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
            handler([job.data.job]);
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
  const stop = queue.work((jobs) => jobs.forEach((job) => onArrival.get(job)?.()), false);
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
async function drain(queue: Queue, batchSize: number) {
  const batches = queue.batchesPerSecondMax * (seconds + WARM_MS / 1_000);
  await queue.fill(batches);
  let done = 0;
  const stop = queue.work((jobs) => done += jobs.length, true);
  await pause(WARM_MS);
  const now = () => [done, performance.now(), familyCpuMs(pid), cpuMs("self")] as const;
  const before = now();
  await pause(seconds * 1_000);
  const [jobs = 0, wallMs = 0, serverMs = 0, workerMs = 0] = now().map((value, at) =>
    value - (before[at] ?? 0)
  );
  await stop();
  if (done >= batches * batchSize) throw new Error(`${done} jobs were not enough`);
  return {
    perSecond: jobs * 1_000 / wallMs,
    serverCpuMicros: serverMs * 1_000 / jobs,
    workerCpuMicros: workerMs * 1_000 / jobs,
  };
}

const openQueue = modules === undefined ? ursulaQueue : await startBoss(modules);
const latencies = await probe(await openQueue("probes", 1));
const single = await drain(await openQueue("jobs", 1), 1);
const batched = await drain(await openQueue("batches", BATCH), BATCH);
const consumed = modules === undefined
  ? await drain(await ursulaQueue("backlogs", BATCH, true), BATCH)
  : undefined;
answer(
  {
    ...single,
    batchedPerSecond: batched.perSecond,
    consumedPerSecond: consumed?.perSecond,
    p50Ms: latencies.percentileMs(0.5),
    p99Ms: latencies.percentileMs(0.99),
  } satisfies JobsResult,
);
Deno.exit(0);
