/**
 * Joins the checkers of one cluster. A recovery begins another cluster, with new ones.
 *
 * @module
 */

import { ADMIN_PATHS } from "../../../protocol/mod.ts";
import { CLIENT_PORT } from "../host.ts";
import type { SeenRequest, SeenResponse } from "../http.ts";
import { Violation } from "../violation.ts";
import { CopyChecker } from "./check_copies.ts";
import { HealthChecker } from "./check_health.ts";
import { PlaceChecker } from "./check_places.ts";
import { RefusalChecker } from "./check_refusals.ts";
import { MemberWatch } from "./members.ts";
import { memberRequestOf } from "./requests.ts";
import type { Site } from "./site.ts";

const SAMPLE_MS = 250;

/** Everything that must hold for members. */
export class Checks {
  readonly members: MemberWatch;
  readonly copies: CopyChecker;
  readonly health: HealthChecker;
  readonly refusals: RefusalChecker;
  readonly #places: PlaceChecker;
  readonly #site: Site;
  /** By host name: the last request to drain it, or to end that. Responses can come in another order. */
  readonly #drains = new Map<string, SeenRequest>();
  /** When a request about members last arrived, or got its response. */
  orderedMs = 0;
  #sampleMs = 0;

  /** @param listed number of nodes with which the cluster forms */
  constructor(site: Site, listed: number) {
    this.#site = site;
    this.members = new MemberWatch(site);
    this.copies = new CopyChecker(site, this.members, listed);
    this.health = new HealthChecker(site, this.members, this.copies);
    this.refusals = new RefusalChecker(site, this.members);
    this.#places = new PlaceChecker(site, this.members);
  }

  /** Call this after every event. @throws Violation */
  look(): void {
    this.members.look();
    if (this.#site.nowMs < this.#sampleMs) return;
    this.#sampleMs = this.#site.nowMs + SAMPLE_MS;
    this.copies.sample();
    this.health.sample();
    this.refusals.sample();
    this.#checkIds();
  }

  /**
   * A request arrives. Returns what to call with the response.
   *
   * @param isIntended whether the operator has chosen its numbers, rather than a program
   */
  arrived(seen: SeenRequest, isIntended: boolean): (response: SeenResponse) => void {
    const { method, url } = seen;
    const request = memberRequestOf(seen);
    if (request !== undefined && isIntended) this.#places.asked(request);
    const refused = request && this.refusals.arrived(seen, request);
    const asked = request && isIntended ? this.copies.asked(request) : undefined;
    if (url.pathname === ADMIN_PATHS.maintenance) this.#drains.set(url.hostname, seen);
    if (request !== undefined) this.orderedMs = this.#site.nowMs;
    return (response) => {
      if (request !== undefined) this.orderedMs = this.#site.nowMs;
      refused?.(response);
      asked?.(response);
      if (url.port === `${CLIENT_PORT}` && url.pathname !== "/readyz") {
        this.health.responded(url.hostname, response);
      }
      // A node that only runs between two samples can still report its health correctly.
      if (url.pathname === "/__ursula/metrics") this.health.sample();
      if (response.status === 500) {
        this.#site.fail(new Violation("requests", `${method} ${url} got 500 ${response.code}`));
      }
      if (this.#drains.get(url.hostname) === seen && response.status === 200) {
        this.health.drained(url.hostname, method === "POST");
      }
    };
  }

  #checkIds(): void {
    const named = this.#site.machines.filter(({ running, nodeId }) =>
      running && nodeId !== undefined
    );
    for (const { id, nodeId } of named) {
      const other = named.find((other) => other.nodeId === nodeId && other.id !== id);
      if (other === undefined) continue;
      throw new Violation("ids", `machines ${id} and ${other.id} both run as node ${nodeId}`);
    }
  }
}
