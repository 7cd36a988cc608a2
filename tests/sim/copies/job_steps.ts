/**
 * What workers and operators do with one input and its output.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Ursula } from "../../../client/mod.ts";
import { inOwnProcess } from "../../fixtures/worker_process.ts";
import type { Recovered, Scene } from "./scene.ts";

export const INPUT = "jobs/a";
export const OUTPUT = "results/a";
export const SUBSCRIPTION = "work";

/** Creates the subscription and both streams. */
export async function createQueue({ ursula }: Recovered): Promise<void> {
  await ursula.subscription(SUBSCRIPTION).create({ pattern: "jobs/*" });
  for (const name of [INPUT, OUTPUT]) await ursula.stream(name).create();
}

/** Returns no messages if the stream is missing. */
export async function messagesIn(
  { ursula }: Recovered,
  name: string,
  from?: string,
): Promise<string[]> {
  const stream = ursula.stream<string>(name);
  return await stream.info() ? await Array.fromAsync(stream.open({ live: false, from })) : [];
}

/** Returns the jobs that the subscription has no acknowledgement for. */
export async function openJobs(server: Recovered): Promise<string[]> {
  const response = await fetch(`${server.urls[0]}/v1/stream/__ds/subscriptions/${SUBSCRIPTION}`);
  assert.equal(response.status, 200);
  const streams: { path: string; acked_offset: string }[] = (await response.json()).streams;
  const acked = streams.find(({ path }) => path === INPUT)?.acked_offset;
  if (acked === undefined) return [];
  return await messagesIn(server, INPUT, Number(acked) > 0 ? acked : undefined);
}

/** Lets a new worker process handle one claim. Returns the errors that it reports. */
export async function work(
  scene: Scene,
  server: Recovered,
  send: typeof fetch,
  resultOf: (job: string) => string,
): Promise<unknown[]> {
  const errors: unknown[] = [];
  const options = { output: OUTPUT, onError: (error: unknown) => void errors.push(error) };
  const ursula = inOwnProcess(new Ursula(server.urls, { fetch: send }));
  await scene.untilNone("there is no claim", async () => {
    const wake = await ursula.subscription(SUBSCRIPTION).claim();
    await wake?.consume<string>(({ message }) => resultOf(message), options);
    return wake ? [] : [INPUT];
  });
  return errors;
}

/** A `fetch` that loses acknowledgements, so that only the output knows which jobs are finished. */
export function withoutAcks(url: RequestInfo | URL, init?: RequestInit): Promise<Response> {
  if (!`${url}`.endsWith("/ack")) return fetch(url, init);
  return fetch(url, {
    ...init,
    body: JSON.stringify({ ...JSON.parse(`${init?.body}`), acks: [] }),
  });
}

/** Like {@linkcode withoutAcks}, and stores positions without a recovery's id, as 0.7.0 does. */
export function withoutRecoveryIds(url: RequestInfo | URL, init?: RequestInit): Promise<Response> {
  const headers = new Headers(init?.headers);
  headers.delete("stream-input-recovery");
  return withoutAcks(url, { ...init, headers });
}

/** Sets the output's position by hand, as `docs/reference/jobs.md#output-positions` says. */
export async function moveToTail({ urls, ursula }: Recovered): Promise<void> {
  const url = `${urls[0]}/v1/stream/${OUTPUT}`;
  const info = await ursula.stream(INPUT).info();
  const stored = await fetch(`${url}?input=${INPUT}`, { method: "HEAD" });
  const step = `${stored.headers.get("stream-input")} ${info?.offset}~${info?.incarnation}`;
  const state = await fetch(`${urls[0]}/${INPUT}/copy-state`);
  const { recovery = "-" } = (await state.json()).stream.offsets.at(-1);
  const headers = {
    "stream-input": `${INPUT} ${step}`,
    "stream-input-recovery": `${stored.headers.get("stream-input-recovery")} ${recovery}`,
  };
  assert.equal((await fetch(url, { method: "POST", headers })).status, 204);
}
