/**
 * Fills a data directory with streams that have one short message each. It runs a node without HTTP,
 * which would take several times as long, so logs, RaftSnapshots and objects are the real ones.
 *
 * @module
 */

import { tcpNetwork } from "../../io/tcp.ts";
import { configFromInput, memoryBudgetOf, Node } from "../../node/mod.ts";
import { systemMachine } from "../../server/machine.ts";
import { sliceOf } from "../../stream/mod.ts";
import { answer, planOf } from "./plan.ts";

/** Makes the streams `jobs/from` to `jobs/{to-1}`, with names as long as a UUID. */
export interface FillPlan {
  dataDir: string;
  memoryBytes: number;
  from: number;
  to: number;
}

const AT_ONCE = 4_000;
const MESSAGE = new TextEncoder().encode("a short message");

const { dataDir, memoryBytes, from, to } = planOf<FillPlan>();
const config = configFromInput({ dataDir, cores: 1, fsync: "never" }, { cores: 1 });
const { clock, random, disk, spawn, bootId } = systemMachine();
const node = await Node.open(config, {
  version: "0.0.0",
  io: { clock, random, disk, network: tcpNetwork },
  log: () => {},
  memory: memoryBudgetOf(config, memoryBytes),
  bootId: bootId(),
  sharesPorts: false,
  spawn: () => spawn(memoryBytes),
  extra: undefined,
  onFatal: (reason) => {
    throw reason;
  },
});
const { streams } = await node.begin();
let next = from;
await Promise.all(Array.from({ length: AT_ONCE }, async () => {
  while (next < to) {
    const key = `jobs/${String(next++).padStart(36, "0")}`;
    const body = { data: sliceOf(MESSAGE) };
    const create = { type: "create", key, contentType: "text/plain", closed: false, body } as const;
    for (let result; !("ok" in (result = await streams.create(create, "make")));) {
      if ("refused" in result || result.fullMemory) {
        throw new Error(`${key}: ${JSON.stringify(result)}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}));
await node.stop();
clock.close();
answer({});
