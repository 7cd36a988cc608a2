/** Requests to the admin API of a server that is being measured. @module */

import { pause } from "../../ctl/time.ts";

const POLL_MS = 100;

/** Returns the JSON of a route below `/__ursula/`. */
export async function admin(
  port: number,
  path: string,
  method: string = "GET",
): ReturnType<Response["json"]> {
  const response = await fetch(`http://127.0.0.1:${port}/__ursula/${path}`, { method });
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return await response.json();
}

/** Makes a backup, and returns its manifest. */
export async function backUp(port: number): Promise<unknown> {
  let operation = await admin(port, "backups", "POST");
  while (operation.state === "running") {
    await pause(POLL_MS);
    operation = await admin(port, `operations/${operation.id}`);
  }
  if (operation.state !== "done") throw new Error(operation.error);
  return operation.backup.manifest;
}
