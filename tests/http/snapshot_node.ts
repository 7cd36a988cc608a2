/**
 * A node in the test process, with any cold store and its own port.
 *
 * @module
 */

import type { HttpSettings } from "../../http/settings.ts";
import { ClientPlane } from "../../http/plane.ts";
import { listen } from "../../http/transport/serve.ts";
import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/disk.ts";
import { systemRandom } from "../../io/random.ts";
import { tcpNetwork } from "../../io/tcp.ts";
import { PeerConnections } from "../../node/formation/cluster_member.ts";
import { ShardRuntime } from "../../node/runtime.ts";
import type { ColdSetup } from "../../shard/setup.ts";
import { type ColdBackend, type ColdStore, prepareColdFolder } from "../../storage/cold/mod.ts";
import { GivenStore } from "../fixtures/cold_store.ts";
import { SETTINGS } from "../fixtures/plane.ts";
import { setupOf } from "../fixtures/shard.ts";
import { Api } from "./client.ts";
import type { TestFile } from "./test_file.ts";

/** Where snapshots are stored: only in memory, in the node's own store, or in a shared one. */
export type Backend = "none" | "memory" | "fs" | "shared";

/** Result of {@linkcode snapshotNode}. */
export interface SnapshotNode {
  readonly api: Api;
  readonly runtime: ShardRuntime;
  /** The objects of the `shared` backend. */
  readonly store: GivenStore;
  /** Errors that no request should cause. */
  readonly errors: unknown[];
  stop(): Promise<void>;
}

/**
 * Starts a node with one shard and 16 groups, which keeps its log in memory.
 *
 * @param cold options that differ from the defaults; other backends than `shared` have their own
 * store
 */
export async function snapshotNode(
  backend: Backend,
  settings: Partial<HttpSettings> = {},
  cold: Partial<ColdSetup> = {},
): Promise<SnapshotNode> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-snapshots-" });
  const store = new GivenStore(true);
  const clock = new SystemClock();
  const io = {
    clock,
    random: systemRandom,
    disk: systemDisk,
    network: tcpNetwork,
    ...(backend === "shared" && cold.backend === undefined
      ? { openCold: (): Promise<ColdStore> => Promise.resolve(store) }
      : {}),
  };
  const errors: unknown[] = [];
  const onError = (reason: unknown) => errors.push(reason);
  if (backend === "fs") await prepareColdFolder(systemDisk, `${folder}/cold`);
  const usual = coldOf(backend, `${folder}/cold`);
  const setup = setupOf({ groupCount: 16, cold: usual && { ...usual, ...cold } });
  const hooks = { onFatal: onError, log: () => {} };
  const connections = new PeerConnections(setup.cluster, io, hooks.log, {});
  const runtime = await ShardRuntime.start(setup, io, [], hooks, connections);
  const plane = new ClientPlane({
    runtime,
    io,
    settings: { ...SETTINGS, ...settings },
    identity: { nodeId: 1, clusterId: "ursula", version: "0.0.0" },
    onError,
  });
  const listener = await listen(plane.handle, {
    hostname: "127.0.0.1",
    port: 0,
    shared: false,
    log: () => {},
  });
  const { hostname, port } = listener;
  const url = `http://${hostname}:${port}`;
  return {
    api: new Api(() => ({
      url,
      adminUrl: "",
      address: { hostname, port },
      fetch: (request) => plane.fetch(request),
    })),
    runtime,
    store,
    errors,
    async stop() {
      plane.endLiveReads();
      await listener.stop();
      plane.close();
      await runtime.stop();
      await connections.close();
      clock.close();
      await Deno.remove(folder, { recursive: true });
    },
  };
}

/** Like {@linkcode snapshotNode}, for the tests of a file. */
export function snapshotFixture(
  file: TestFile,
  backend: Backend,
  settings?: Partial<HttpSettings>,
): () => SnapshotNode {
  return file.use(async () => {
    const node = await snapshotNode(backend, settings);
    return { ...node, [Symbol.asyncDispose]: () => node.stop() };
  });
}

function coldOf(backend: Backend, root: string): ColdSetup | undefined {
  if (backend === "none") return undefined;
  const backends: Record<typeof backend, ColdBackend> = {
    memory: { kind: "memory" },
    fs: { kind: "fs", root },
    shared: { kind: "s3", bucket: "tests", root: "" } as ColdBackend, // another store is opened
  };
  return {
    backend: backends[backend],
    formation: "f0000000",
    flushIntervalMs: 50,
    flushMinHotBytes: 8 * 1024 * 1024,
    flushMaxBytes: 8 * 1024 * 1024,
    flushesMax: 4,
    hotBytesPerGroupMax: 64 * 1024 * 1024,
    keepsMs: 3_600_000,
    cacheBytesMax: 16 * 1024 * 1024,
  };
}
