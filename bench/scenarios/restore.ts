/** How much `ursulactl restore` reads. @module */

import { randomBytes } from "node:crypto";
import { inParallel } from "../../client/parallel.ts";
import { pause } from "../../ctl/time.ts";
import { BUDGETS } from "../budgets.ts";
import { ours } from "../peers/ours.ts";
import { freePort, scratchFolder } from "../peers/process.ts";
import { brief, type Figures, medians, type Sample } from "../samples.ts";
import { each, type Scenario, type Settings } from "./scenario.ts";

const CTL = new URL("../../ctl/mod.ts", import.meta.url).pathname;
const MESSAGE_BYTES = 200;
const RETRY_MS = 200;
const MB = 1_000_000;

/** JSON streams of the same size. */
interface Data {
  readonly bucket: string;
  readonly streams: number;
  /** Of each stream. */
  readonly messages: number;
}

/** 1 GB, and the buckets of 1 MB that are restored from it. */
const OTHERS: Data = { bucket: "others", streams: 1_000, messages: 5_000 };
const RESTORED: Readonly<Record<string, Data>> = {
  "1 MB in one stream": { bucket: "single", streams: 1, messages: 5_000 },
  "1 MB in 100 streams": { bucket: "many", streams: 100, messages: 50 },
};

/** The backup is made right after the writes, so it has as much hot data as a busy server's. */
export const restore: Scenario = {
  name: "restore",
  about: "ursulactl restore of 1 MB from a folder with a backup of 1 GB",
  async run(settings) {
    const folder = await scratchFolder(), adminPort = freePort();
    const server = await ours("fsync", { adminPort }).start();
    try {
      const url = `http://127.0.0.1:${server.port}`, config = `${folder}/nodes.json`;
      const nodes = [{ id: 1, http_url: url, admin_url: `http://127.0.0.1:${adminPort}` }];
      await Deno.writeTextFile(config, JSON.stringify({ nodes }));
      for (const data of [...Object.values(RESTORED), OTHERS]) await write(url, data);
      settings.progress("written; backing up");
      await ursulactl("backup", "--to", folder, "--config", config);
      return await measure(RESTORED, settings, async ({ bucket }, round) => {
        const how = ["--from", folder, "--as", `/${bucket}${round}`, "--config", config, "--yes"];
        const { seconds, result } = await ursulactl("restore", `/${bucket}`, ...how);
        return { "MB read": result.read_bytes / MB, seconds };
      });
    } finally {
      await server.stop();
      await Deno.remove(folder, { recursive: true });
    }
  },
};

async function measure(
  subjects: Readonly<Record<string, Data>>,
  settings: Settings,
  once: (data: Data, round: number) => Promise<Figures>,
) {
  const samples: Sample[] = [];
  for (const [subject, data] of Object.entries(subjects)) {
    const rounds: Figures[] = [];
    for (let round = 1; round <= settings.rounds; round++) {
      const figures = await once(data, round);
      rounds.push(figures);
      settings.progress(`${round} ${subject}: ${brief(figures)}`);
    }
    samples.push({ subject, rounds, figures: medians(rounds), failures: [] });
  }
  return { samples, verdicts: each(BUDGETS.restoreRead, "MB read", samples) };
}

/** Writes random text, to all streams in turn. */
async function write(url: string, { bucket, streams, messages }: Data): Promise<void> {
  const headers = { "content-type": "application/json" };
  const send = async (method: string, path: string, body?: string) => {
    for (let status = 503; status === 503;) {
      const response = await fetch(`${url}/v1/${path}`, { method, headers, body });
      const text = await response.text();
      ({ status } = response);
      if (!response.ok && status !== 503) throw new Error(`${path}: ${text}`);
      if (status === 503) await pause(RETRY_MS);
    }
  };
  const names = Array.from({ length: streams }, (_, n) => `${bucket}/${n}`);
  await inParallel(names, 16, (name) => send("PUT", `stream/${name}`));
  const count = Math.min(messages, 500);
  // JSON is stored with quotes and a comma.
  const length = MESSAGE_BYTES - 3;
  for (let written = 0; written < messages; written += count) {
    await inParallel(names, 16, (name) => {
      const text = randomBytes(Math.ceil(count * length * 3 / 4)).toString("base64");
      const texts = Array.from(
        { length: count },
        (_, n) => text.slice(n * length, (n + 1) * length),
      );
      return send("POST", `stream/${name}`, JSON.stringify(texts));
    });
  }
}

async function ursulactl(...args: string[]) {
  const startedMs = performance.now();
  const command = new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", CTL, ...args, "--json"],
  });
  const { success, stdout, stderr } = await command.output();
  const decoder = new TextDecoder();
  if (!success) throw new Error(`ursulactl ${args.join(" ")}: ${decoder.decode(stderr)}`);
  const result: Record<"read_bytes", number> = JSON.parse(
    decoder.decode(stdout),
  );
  return { seconds: (performance.now() - startedMs) / 1_000, result };
}
