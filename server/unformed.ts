/**
 * What a node responds while it has no cluster.
 *
 * @module
 */

import { createAdminHandler } from "../http/admin/mod.ts";
import { type Gate, refusalOf } from "../http/auth/mod.ts";
import { handleConsole } from "../http/console/mod.ts";
import type { Handler } from "../http/handler.ts";
import { respondPublicHealth, unformedHealth } from "../http/metrics/health.ts";
import { health, respondUnformed } from "../http/metrics/readiness.ts";
import { PublicCallers } from "../http/public_callers.ts";
import type { Reply } from "../http/reply.ts";
import type { HttpHeaders } from "../http/request.ts";
import { needsOf, routeOf } from "../http/routes.ts";
import type { Listener } from "../http/transport/mod.ts";
import type { Clock, LogLine } from "../io/mod.ts";
import { adminProblem, asksForTokens, type Config, type Node } from "../node/mod.ts";
import { ADMIN_PATHS, type FormationProblem, UNKNOWN_ID } from "../protocol/mod.ts";
import type { Machine } from "./machine.ts";
import type { Security } from "./security.ts";
import { publicCallersOf } from "./settings.ts";

/** A node without a cluster. */
export interface Unformed {
  readonly config: Config;
  readonly clock: Clock;
  readonly gate: Gate | undefined;
  /** Returns why the node has no cluster, if known. */
  readonly problem: () => FormationProblem | undefined;
}

/** What a server uses of its node. */
export type ServedNode = Pick<
  Node,
  | "formationProblem"
  | "connectionWeightOf"
  | "admitPeers"
  | "listenEverywhere"
  | "renew"
  | "handOver"
  | "drainRequests"
  | "stop"
  | "abandon"
>;

/** Stands in for a node that must not open its data directory. It never gets a cluster. */
export function unopenedNode(formationProblem: FormationProblem): ServedNode {
  const nothing = (): Promise<void> => Promise.resolve();
  return {
    formationProblem,
    connectionWeightOf: () => 1,
    admitPeers: nothing,
    listenEverywhere: nothing,
    renew: nothing,
    handOver: nothing,
    drainRequests: nothing,
    stop: nothing,
    abandon() {},
  };
}

/** Creates the handler for clients of a node that has no cluster yet. */
export function createUnformedHandler(node: Unformed): Handler {
  const admitted = publicCallersOf(node.config);
  const callers = admitted && new PublicCallers(admitted, node.clock);
  return async (request, arrival) => {
    const { pathname } = new URL(request.url);
    const reply = callers?.refusalOf(pathname, arrival) ??
      (node.config.console ? await handleConsole(pathname, request) : undefined) ??
      await replyOf(node, pathname, request.headers);
    return request.method === "HEAD" ? { ...reply, body: null } : reply;
  };
}

async function replyOf(
  { config, gate, problem }: Unformed,
  pathname: string,
  headers: HttpHeaders,
): Promise<Reply> {
  if (pathname === "/healthz") return health();
  if (pathname !== ADMIN_PATHS.health) return respondUnformed(problem());
  const route = routeOf(pathname);
  const needs = typeof route === "string" ? [] : needsOf(route, "GET", headers);
  const refusal = gate && refusalOf(await gate.identify(headers), needs);
  return refusal ?? respondPublicHealth(unformedHealth(config.nodeId, problem()));
}

/** Options of {@linkcode JoiningPorts}. */
export interface JoiningPortsOptions {
  readonly config: Config;
  readonly machine: Pick<Machine, "listen" | "clock">;
  readonly security: Security;
  readonly gate: Gate | undefined;
  readonly log: LogLine;
}

/**
 * Serves the client and admin ports while a node waits on `--join`. The node can't be assembled
 * without its id, and would otherwise appear to be down.
 */
export class JoiningPorts {
  readonly #options: JoiningPortsOptions;
  #problem: FormationProblem | undefined;
  #listeners: Listener[] | undefined;

  constructor(options: JoiningPortsOptions) {
    this.#options = options;
  }

  /** Responds with `problem` from now on. Calls must not overlap. */
  async show(problem: FormationProblem): Promise<void> {
    this.#problem = problem;
    this.#listeners ??= await this.#listen();
  }

  /** Frees the ports for the node. */
  async close(): Promise<void> {
    const listeners = this.#listeners?.splice(0) ?? [];
    await Promise.all(listeners.map((listener) => listener.stop()));
  }

  async #listen(): Promise<Listener[]> {
    const { config, machine, security, gate, log } = this.#options;
    const clients = createUnformedHandler({
      config: { ...config, nodeId: UNKNOWN_ID },
      clock: machine.clock,
      gate,
      problem: () => this.#problem,
    });
    const admin = createAdminHandler({
      serving: () => undefined,
      problem: () => this.#problem,
      health: () => unformedHealth(UNKNOWN_ID, this.#problem),
      console: config.console,
      hostNames: config.adminHosts,
      gate,
      onError: (reason) => log(`cannot answer an operator: ${reason}`, "warn"),
    });
    const options = { shared: false, tls: security.setup.tls, log };
    const isAllowed = adminProblem(config.adminListen, asksForTokens(config)) === undefined;
    // Ignore failures: the node reports an unusable address later, when it listens itself.
    const results = await Promise.allSettled([
      machine.listen(clients, { ...config.listen, ...options }),
      ...isAllowed ? [machine.listen(admin, { ...config.adminListen, ...options })] : [],
    ]);
    const listeners = results.flatMap((one) => one.status === "fulfilled" ? one.value : []);
    security.onRenew = async ({ auth, tls }) => {
      if (auth !== undefined) gate?.reload(auth);
      if (tls !== undefined) await Promise.all(listeners.map((listener) => listener.renew(tls)));
    };
    return listeners;
  }
}
