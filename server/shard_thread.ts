/**
 * Runs another shard of the node in a worker, and handles its requests.
 *
 * @module
 */

import { type MessagePort, parentPort } from "node:worker_threads";
import { auditLogOf } from "../http/audit_log.ts";
import { Gate } from "../http/auth/mod.ts";
import { ClientPlane } from "../http/plane.ts";
import { type CertificateFacts, expiriesOf } from "../http/transport/certificates.ts";
import { FileHandleMonitor, listen, type Listener } from "../http/transport/mod.ts";
import { SystemClock } from "../io/clock.ts";
import { ownConnections } from "../io/connections.ts";
import { systemDisk } from "../io/disk.ts";
import { forwardLookups } from "../io/dns.ts";
import { limitGarbage } from "../io/heap.ts";
import { handleUse, processUsage } from "../io/machine.ts";
import type { LineLevel, Network } from "../io/mod.ts";
import { systemRandom } from "../io/random.ts";
import { tcpNetwork } from "../io/tcp.ts";
import { openTracer } from "../io/telemetry.ts";
import { PeerConnections } from "../node/formation/cluster_member.ts";
import type { LogFields } from "../node/log.ts";
import { ShardRuntime } from "../node/runtime.ts";
import type { FromWorker, ToWorker } from "../node/shard_workers.ts";
import { PEER_KINDS } from "../shard/mod.ts";
import { StoreThread } from "../storage/cold/mod.ts";
import { memberOf } from "../storage/member.ts";
import { closeMachine, openColdOf } from "./machine.ts";
import { networkOf, renewNetwork, type SecuritySetup } from "./security.ts";
import type { PlaneSetup } from "./settings.ts";
import { type LookupsOrder, spawnStoreWorker } from "./spawn.ts";
import { webhooksOf } from "./webhooks.ts";

const port = parentPort as MessagePort;
const machine = {
  clock: new SystemClock(),
  random: systemRandom,
  disk: systemDisk,
  network: tcpNetwork as Network,
  storeThread: new StoreThread(spawnStoreWorker),
};
const handles = new FileHandleMonitor(machine.clock, handleUse);
let runtime: ShardRuntime | undefined;
let connections: PeerConnections | undefined;
let gate: Gate | undefined;
let plane: ClientPlane | undefined;
let listener: Listener | undefined;
let certificates: readonly CertificateFacts[] = [];

const postToMain = (message: FromWorker) => port.postMessage(message);
const log = (message: string, level: LineLevel = "info") =>
  postToMain({ type: "log", level, message });
const fail = (reason: unknown) => {
  const { name, message } = reason instanceof Error ? reason : new Error(String(reason));
  postToMain({ type: "failed", reason: message, name });
};

/** Carries out an order of the first shard, and reports a failure to it. */
export function receive(order: ToWorker | LookupsOrder): void {
  handleMessage(order).catch(fail);
}

async function handleMessage(order: ToWorker | LookupsOrder): Promise<void> {
  switch (order.type) {
    case "lookups":
      return forwardLookups(order.port);
    case "start": {
      const extra = order.extra as PlaneSetup;
      const { settings, identity, security, garbageLimits } = extra;
      limitGarbage(machine.clock, garbageLimits, () => runtime?.shard.ticker);
      machine.network = networkOf(security);
      certificates = expiriesOf(security);
      const { setup, lines } = order;
      const { cluster } = setup;
      const webhooks = webhooksOf(settings, machine.clock, setup.webhookLimits);
      const openCold = openColdOf(machine, extra, log);
      const io = { ...machine, tracer: await openTracer(identity.version), webhooks, openCold };
      connections = new PeerConnections(cluster, io, log, {
        [PEER_KINDS.FORMATION]: () => Promise.resolve(cluster.formationReport),
        [PEER_KINDS.RUNS]: async (from, runs) =>
          await runtime?.forNode({ task: "compare_runs", from: memberOf(from), runs }) ??
            new Uint8Array(0),
      });
      runtime = await ShardRuntime.start(setup, io, lines, { onFatal: fail, log }, connections);
      if (cluster.shared && cluster.listen !== undefined) await connections.listen(cluster.listen);
      const onError = (reason: unknown) => log(describe(reason), "error");
      const { auth } = security;
      gate = auth && new Gate(auth, io.clock, (line) => log(line, "warn"));
      const logRequest = (fields: LogFields) =>
        postToMain({
          type: "log",
          level: "info",
          message: "request",
          fields: { ...fields, shard: setup.index },
        });
      plane = new ClientPlane({
        runtime,
        io,
        settings,
        identity,
        gate,
        certificates: () => certificates,
        usage: processUsage,
        handles,
        connections: ownConnections(),
        onError,
        audit: auditLogOf(settings, identity.nodeId, machine.clock, log),
        logRequest,
      });
      return postToMain({ type: "started" });
    }
    case "listen": {
      const { hostname, port, tls, weight } = order;
      if (plane !== undefined) {
        const settle = () => plane?.settle();
        const options = { hostname, port, tls, shared: true, joins: true, log, settle, handles };
        listener = await listen(plane.handle, { ...options, isForClients: true, weight });
      }
      return postToMain({ type: "listening" });
    }
    case "listen_for_peers":
      await connections?.listen(order.address);
      return postToMain({ type: "listening" });
    case "renew": {
      const security = order.extra as SecuritySetup;
      renewNetwork(machine.network, security);
      certificates = expiriesOf(security);
      if (security.auth !== undefined) gate?.reload(security.auth);
      if (security.tls !== undefined) await listener?.renew(security.tls);
      return postToMain({ type: "renewed" });
    }
    case "hand_over":
      await runtime?.handOver();
      return postToMain({ type: "handed_over" });
    case "quiet":
      await Promise.all([plane?.endLiveReads(), listener?.stop()]);
      return postToMain({ type: "quiet" });
    case "stop":
      plane?.close();
      gate?.close();
      await runtime?.stop();
      await connections?.close();
      closeMachine(machine);
      return postToMain({ type: "stopped" });
  }
}

function describe(reason: unknown): string {
  return reason instanceof Error ? reason.stack ?? reason.message : String(reason);
}
