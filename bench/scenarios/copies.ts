/** How fast `ursulactl copy` is, and how much `ursulactl restore` reads. @module */

import { randomBytes } from "node:crypto";
import { inParallel } from "../../client/parallel.ts";
import { pause } from "../../ctl/time.ts";
import { batchOf } from "../../tests/fixtures/batch.ts";
import { ours } from "../peers/ours.ts";
import type { Running } from "../peers/peer.ts";
import { freePort, scratchFolder } from "../peers/process.ts";
import { brief, type Figures, medians, type Sample } from "../samples.ts";
import type { Scenario, Settings } from "./scenario.ts";

const CTL = new URL("../../ctl/mod.ts", import.meta.url).pathname;
const MESSAGE_BYTES = 200;
const RETRY_MS = 200;
const MB = 1_000_000;

/** Streams of the same size. */
interface Data {
  readonly bucket: string;
  readonly streams: number;
  /** Of each stream. */
  readonly messages: number;
  readonly isJson: boolean;
}

const COPIED: Readonly<Record<string, Data>> = {
  "20 long JSON streams": { bucket: "long", streams: 20, messages: 25_000, isJson: true },
  "20 long text streams": { bucket: "text", streams: 20, messages: 10_000, isJson: false },
  "2,000 short JSON streams": { bucket: "short", streams: 2_000, messages: 20, isJson: true },
};
/** 1 GB, and the buckets of 1 MB that are restored from it. */
const OTHERS: Data = { bucket: "others", streams: 1_000, messages: 5_000, isJson: true };
const RESTORED: Readonly<Record<string, Data>> = {
  "1 MB in one stream": { bucket: "single", streams: 1, messages: 5_000, isJson: true },
  "1 MB in 100 streams": { bucket: "many", streams: 100, messages: 50, isJson: true },
};

/** The times include the start of `ursulactl`, and its comparison of both sides. */
export const copy: Scenario = {
  name: "copy",
  about: "ursulactl copy of 200 B messages between two servers that sync",
  async run(settings) {
    const servers: Running[] = [];
    try {
      for (const _ of [1, 2]) servers.push(await ours("fsync").start());
      const [from = "", to = ""] = servers.map(({ port }) => `http://127.0.0.1:${port}`);
      for (const data of Object.values(COPIED)) await write(from, data);
      return await measure(COPIED, settings, async ({ bucket }, round) => {
        const { seconds, result } = await ursulactl(
          "copy",
          `${from}/${bucket}`,
          `${to}/${bucket}${round}`,
        );
        return { "messages/s": result.messages / seconds, "streams/s": result.streams / seconds };
      });
    } finally {
      for (const server of servers) await server.stop();
    }
  },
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
  return { samples, verdicts: [] };
}

/** Writes random text, to all streams in turn. */
async function write(url: string, { bucket, streams, messages, isJson }: Data): Promise<void> {
  const headers = { "content-type": isJson ? "application/json" : "text/plain" };
  const send = async (method: string, path: string, body?: Uint8Array<ArrayBuffer> | string) => {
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
  const length = isJson ? MESSAGE_BYTES - 3 : MESSAGE_BYTES;
  for (let written = 0; written < messages; written += count) {
    await inParallel(names, 16, (name) => {
      const text = randomBytes(Math.ceil(count * length * 3 / 4)).toString("base64");
      const texts = Array.from(
        { length: count },
        (_, n) => text.slice(n * length, (n + 1) * length),
      );
      return isJson
        ? send("POST", `stream/${name}`, JSON.stringify(texts))
        : send("POST", `append-batch/${name}`, batchOf(texts));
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
  const result: Record<"messages" | "streams" | "read_bytes", number> = JSON.parse(
    decoder.decode(stdout),
  );
  return { seconds: (performance.now() - startedMs) / 1_000, result };
}
