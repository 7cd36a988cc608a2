/**
 * A real S3 server, for cold storage.
 *
 * @module
 */

import { LOAD_CORE } from "./cores.ts";
import { freePort, peerProgram, scratchFolder } from "./process.ts";

const BUCKET = "bench";
/** MinIO's default. */
const KEY = "minioadmin";
const START_MS_MAX = 30_000;
const LOOK_MS = 100;

/** A bucket, and the settings with which a node uses it. */
export interface Bucket {
  readonly flags: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** Why there is no S3 server; undefined if there is one. */
export async function minioIsAbsent(): Promise<string | undefined> {
  const path = peerProgram("minio");
  try {
    await Deno.stat(path);
    return undefined;
  } catch {
    return `${path} is missing: install MinIO there, see bench/README.md`;
  }
}

/** Starts MinIO with an empty bucket, at a low priority on the load generator's core. */
export async function startMinio(parentFolder?: string): Promise<Bucket> {
  const folder = await scratchFolder(parentFolder);
  await Deno.mkdir(`${folder}/${BUCKET}`);
  const address = `127.0.0.1:${freePort()}`;
  const child = new Deno.Command("nice", {
    args: [
      ...["-n", "19", "taskset", "-c", String(LOAD_CORE)],
      ...[peerProgram("minio"), "server", folder, "--address", address],
    ],
    env: { MINIO_ROOT_USER: KEY, MINIO_ROOT_PASSWORD: KEY, MINIO_BROWSER: "off" },
    stdout: "null",
    stderr: "null",
  }).spawn();
  const stop = async () => {
    child.kill("SIGKILL");
    await child.status;
    await Deno.remove(folder, { recursive: true });
  };
  const deadline = performance.now() + START_MS_MAX;
  while (!await isLive(address)) {
    if (performance.now() > deadline) {
      await stop();
      throw new Error("MinIO did not start");
    }
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
  }
  const endpoint = ["--cold-s3-endpoint", `http://${address}`, "--cold-s3-bucket", BUCKET];
  const keys = ["--cold-s3-access-key-id", KEY];
  const flags = ["--cold-backend", "s3", ...endpoint, ...keys];
  return { flags, env: { URSULA_COLD_S3_SECRET_ACCESS_KEY: KEY }, stop };
}

async function isLive(address: string): Promise<boolean> {
  try {
    const response = await fetch(`http://${address}/minio/health/live`);
    await response.body?.cancel();
    return response.ok;
  } catch {
    return false;
  }
}
