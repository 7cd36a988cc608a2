/**
 * Tests of the client and a node on simulated time, where nothing stalls.
 *
 * @module
 */

import { Ursula } from "../../client/mod.ts";
import { pause } from "../../io/mod.ts";
import { givenPlane } from "../fixtures/plane.ts";
import type { SimClock } from "../sim/clock.ts";
import { simulateGlobals } from "../sim/globals.ts";
import { SimRandom } from "../sim/random.ts";

/** The node's URL. The global `fetch` reaches it. */
export const NODE_URL = "http://node";

/** A client of a node, and the network between them. */
export interface Given {
  readonly ursula: Ursula;
  readonly clock: SimClock;
  /** Changes each response. */
  change: (response: Response, url: string) => Response | Promise<Response>;
}

/** Adds a test with simulated globals. @param seed decides on `Math.random()` */
export function simulatedTest(name: string, run: (given: Given) => Promise<void>, seed = 1): void {
  Deno.test(name, async () => {
    const node = await givenPlane();
    const { clock } = node;
    const fetch: typeof globalThis.fetch = async (url, init) => {
      await pause(clock, 1);
      return given.change(await node.plane.fetch(new Request(url, init)), `${url}`);
    };
    using _globals = simulateGlobals({ clock, random: new SimRandom(seed), fetch });
    const given: Given = { ursula: new Ursula(NODE_URL), clock, change: (same) => same };
    await clock.until(run(given));
    await node.close();
  });
}
