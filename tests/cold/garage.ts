/**
 * A real Garage, with the settings and the setup of `deploy/compose.garage.yaml`.
 *
 * @module
 */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { freePorts } from "../cluster/ports.ts";
import { eventually } from "../http/expect.ts";
import type { S3Server } from "./s3_servers.ts";

const FILES = new URL("../../deploy/garage/", import.meta.url);
const ENV = {
  GARAGE_RPC_SECRET: "01".repeat(32),
  GARAGE_ADMIN_TOKEN: "admin",
  GARAGE_KEY_ID: "GK000000000000000000000001",
  GARAGE_SECRET_KEY: "02".repeat(32),
};

/** A Garage that can have an outage. Each method returns the function that ends it. */
export interface Garage extends S3Server {
  /** Kills the process, and keeps its data. */
  crash(): Promise<() => Promise<void>>;
  /** Suspends the process, so that it accepts connections but doesn't respond. */
  freeze(): () => void;
}

/** Starts the program `garage` with an empty bucket. Its data is deleted after a stop. */
export async function startGarage(): Promise<Garage> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-garage-" });
  // Garage doesn't report which port it got for port 0.
  const [s3, rpc, admin] = freePorts(3).map((port) => `127.0.0.1:${port}`);
  const settings = (await Deno.readTextFile(new URL("garage.toml", FILES)))
    .replaceAll("/var/lib/garage", folder)
    .replace(/[\d.]+:3900/, `${s3}`)
    .replace(/[\d.]+:3901/, `${rpc}`)
    .replace(/[\d.]+:3903/, `${admin}`);
  await Deno.writeTextFile(`${folder}/garage.toml`, settings);
  const env = { ...ENV, GARAGE_ADMIN_URL: `http://${admin}`, RUST_LOG: "error" };
  const args = ["-c", `${folder}/garage.toml`, "server"];
  const command = new Deno.Command("garage", { args, env, stdin: "null" });
  let garage: Deno.ChildProcess | undefined;
  const run = async (): Promise<void> => {
    garage = command.spawn();
    await eventually(() => responds(`http://${admin}/health`), "Garage responds");
  };
  const kill = async (): Promise<void> => {
    garage?.kill("SIGKILL");
    await garage?.status;
    garage = undefined;
  };
  const stop = async (): Promise<void> => {
    await kill();
    await Deno.remove(folder, { recursive: true });
  };
  try {
    await run();
    // Compose runs the setup at each start.
    for (let runs = 0; runs < 2; runs++) await setUp(env);
  } catch (reason) {
    await stop();
    throw reason;
  }
  const keys = { accessKeyId: ENV.GARAGE_KEY_ID, secretAccessKey: ENV.GARAGE_SECRET_KEY };
  return {
    endpoint: `http://${s3}`,
    bucket: "ursula",
    ...keys,
    stop,
    crash: () => kill().then(() => run),
    freeze() {
      garage?.kill("SIGSTOP");
      return () => garage?.kill("SIGCONT");
    },
  };
}

async function responds(url: string): Promise<boolean> {
  const response = await fetch(url).catch(() => undefined);
  await response?.body?.cancel();
  return response !== undefined;
}

async function setUp(env: Record<string, string>): Promise<void> {
  const args = ["run", "-A", "--no-config", fileURLToPath(new URL("setup.mjs", FILES))];
  const { success, stderr } = await new Deno.Command(Deno.execPath(), { args, env }).output();
  assert.ok(success, new TextDecoder().decode(stderr));
}
