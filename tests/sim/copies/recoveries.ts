/**
 * The story of a cluster that is recovered again and again, also from copies of the same backup.
 *
 * @module
 */

import { unless } from "../features/caller.ts";
import { Violation } from "../violation.ts";
import type { Recovered, Scene } from "./scene.ts";

const NAME = "chats/kim";
const RECOVERIES = 8;

/** What a reader has seen, and where it would continue. */
interface Reader {
  readonly messages: readonly string[];
  readonly from: string;
  readonly incarnation: string | undefined;
}

/** @throws Violation */
export async function recoveriesStory(scene: Scene): Promise<void> {
  const { random } = scene, misses: string[] = [];
  let server: Recovered = await scene.addCluster("primary"), folder = "";
  await server.ursula.stream(NAME).create();
  const write = async (): Promise<Reader> => {
    // With equal lengths, an offset of one cluster is a message boundary in the others, too.
    for (let left = random.below(4); left > 0; left--) {
      await server.ursula.stream(NAME).append(scene.label("m").padEnd(8));
    }
    const { offset: from = "", incarnation } = await server.ursula.stream(NAME).info() ?? {};
    return { messages: await messagesIn(server), from, incarnation };
  };
  for (let left = RECOVERIES; left > 0; left--) {
    const early = await write();
    if (folder === "" || random.chance(0.3)) {
      await scene.succeed(server, `backup --to ${folder = scene.label("saved")}`);
    }
    const late = await write();
    server = await scene.recover(folder);
    await write();
    const miss = await missOf(server, early) ?? await missOf(server, late);
    if (miss !== undefined) misses.push(miss);
  }
  // Two recoveries that don't know of each other rarely draw the same offsets. Twice is no accident.
  if (misses.length > 1) throw new Violation("offsets", misses.join("\n"));
}

function messagesIn({ ursula }: Recovered, place?: Omit<Reader, "messages">): Promise<string[]> {
  return Array.fromAsync(ursula.stream<string>(NAME).open({ live: false, ...place }));
}

/** Describes what a returning reader misses; undefined if it gets all that it lacks, or an error. */
async function missOf(
  server: Recovered,
  { messages, ...place }: Reader,
): Promise<string | undefined> {
  const all = await messagesIn(server);
  const rest = await unless(/stream_truncated|offset_beyond_tail/, messagesIn(server, place));
  if (rest === undefined || `${[...messages, ...rest]}` === `${all}`) return undefined;
  return `after [${messages}], a reader at ${place.from} gets [${rest}] of [${all}] without a notice`;
}
