/** What backups cost the appends that go on meanwhile. @module */

import { ADMIN_PATHS, type Operation } from "../../protocol/admin/api.ts";
import { BUDGETS } from "../budgets.ts";
import type { CreatePlan } from "../load/plan.ts";
import { runLoad, runWrk } from "../load/run.ts";
import { minioIsAbsent, startMinio } from "../peers/minio.ts";
import { ours } from "../peers/ours.ts";
import type { Running } from "../peers/peer.ts";
import { freePort } from "../peers/process.ts";
import { brief, type Figures, median, medians, OTHERS, type Sample } from "../samples.ts";
import { BYTES, CONNECTIONS, STREAMS } from "./append.ts";
import { ratio, type Scenario, type Settings } from "./scenario.ts";

const WARM_SECONDS = 20;
/** A backup takes some seconds under load. */
const SECONDS_MIN = 10;
const ROUNDS_MIN = 5;
const LOOK_MS = 100;

/** See the budgets `backups…`. */
export const backups: Scenario = {
  name: "backups",
  about: "256 B appends, each synced, alone and while one backup after the other goes to S3",
  async run(settings) {
    const names = ["alone", "backups"];
    const samples: Sample[] = names.map((subject) => {
      return { subject, figures: {}, rounds: [], failures: [] };
    });
    const missing = await minioIsAbsent();
    for (const sample of samples) sample.missing = missing;
    if (missing === undefined) await measure(samples, settings);
    for (const sample of samples) sample.figures = medians(sample.rounds);
    const [alone, meanwhile] = samples;
    const added = meanwhile?.rounds.map((figures, round) =>
      (figures["max ms"] ?? NaN) - (alone?.rounds[round]?.["max ms"] ?? NaN)
    );
    return {
      samples,
      verdicts: [
        ratio(BUDGETS.backupsRate, "appends/s", meanwhile, alone),
        { budget: BUDGETS.backupsPause, missing, value: added && median(added) },
      ],
    };
  },
};

/** One server, with and without backups in turn: both meet the same data. */
async function measure([alone, meanwhile]: Sample[], settings: Settings): Promise<void> {
  const bucket = await startMinio();
  const adminPort = freePort();
  const { flags, env } = bucket;
  const peer = ours("fsync", { adminPort, flags: [...flags, "--backup-interval", "0"], env });
  const server = await peer.start();
  const admin = `http://127.0.0.1:${adminPort}`;
  const seconds = Math.max(settings.seconds, SECONDS_MIN);
  try {
    const { port, pid, prefix } = server;
    const plan: CreatePlan = { port, pid, prefix, count: STREAMS };
    await runLoad("create.ts", plan);
    await append(server, WARM_SECONDS);
    for (let round = 0; round < Math.max(settings.rounds, ROUNDS_MIN); round++) {
      const before = await append(server, seconds);
      alone?.rounds.push(before);
      const making = backUpFor(admin, seconds * 1000);
      const figures = { ...await append(server, seconds), backups: await making };
      meanwhile?.rounds.push(figures);
      settings.progress(`${round + 1} alone: ${brief(before)}`);
      settings.progress(`${round + 1} backups: ${brief(figures)}`);
    }
  } finally {
    await server.stop();
    await bucket.stop();
  }
}

async function append({ port, pid, prefix }: Running, seconds: number): Promise<Figures> {
  const work = { port, pid, prefix, streams: STREAMS, connections: CONNECTIONS, bytes: BYTES };
  const result = await runWrk({ ...work, seconds });
  return {
    "appends/s": result.perSecond,
    "CPU µs": result.cpuMicros,
    "p99 ms": result.p99Ms,
    "max ms": result.maxMs,
    [OTHERS]: result.othersShare,
  };
}

/** Makes backups for so long. Returns how many were complete; the last one is a fraction. */
async function backUpFor(admin: string, ms: number): Promise<number> {
  const untilMs = performance.now() + ms;
  let complete = 0;
  while (performance.now() < untilMs) {
    const { id } = await ask(`${admin}${ADMIN_PATHS.backups}`, "POST");
    let operation: Operation;
    do {
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
      operation = await ask(`${admin}${ADMIN_PATHS.operation(id)}`, "GET");
      if (operation.state === "failed") throw new Error(operation.error);
    } while (operation.state === "running" && performance.now() < untilMs);
    complete += operation.state === "done" ? 1 : operation.done / Math.max(1, operation.total);
  }
  return complete;
}

async function ask(url: string, method: string): Promise<Operation> {
  const response = await fetch(url, { method });
  return await response.json();
}
