import type { CommandResult, Group, SharedBody, Unavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import {
  type ColdPiece,
  type ColdRange,
  type Command,
  type CommandOf,
  type CreateStream,
  type ForkProof,
  type Outcome,
  withOwnBody,
} from "../../stream/mod.ts";
import type { ColdReads } from "./reads.ts";

/**
 * How often a command is proposed with a new proof that its offset is a message boundary. A proof
 * rarely becomes stale before it is applied.
 */
const PROOFS_MAX = 3;
/**
 * Longest time for a proof. Otherwise, a node that forwarded the command would time out with an
 * unknown outcome.
 */
const PROOF_TIMEOUT_MS = 4_000;

type CreateFork = CreateStream & { readonly fork: NonNullable<CreateStream["fork"]> };
/**
 * A command whose offset must be a message boundary. If that offset is in cold data, the leader
 * reads the object and attaches a proof to the command.
 */
export type Provable = CreateFork | CommandOf<"publish"> | CommandOf<"checkpoint">;
type Refusal = Extract<Outcome, { refused: unknown }>;

/**
 * Whether the command may need a proof, read from objects, that its offset is a message boundary.
 */
export function isProvable(command: Command): command is Provable {
  const { type } = command;
  return type === "create"
    ? command.fork !== undefined
    : type === "publish" || type === "checkpoint";
}

/**
 * Reads objects to prove that the offset in a command (a fork, a StreamSnapshot or a checkpoint)
 * is a message boundary.
 */
export class Proofs {
  readonly #reads: ColdReads;
  readonly #clock: Clock;

  constructor(reads: ColdReads, clock: Clock) {
    this.#reads = reads;
    this.#clock = clock;
  }

  /**
   * Proposes a command. If the outcome is that it needs a proof, nothing was applied, and it is
   * proposed again with one.
   */
  propose(
    group: Group,
    command: Provable,
    done: (result: CommandResult) => void,
    sharedBody?: SharedBody,
    left: number = PROOFS_MAX,
  ): void {
    /** The log takes over the memory of a shared body. A result that comes at once has no entry. */
    let unusedBody = sharedBody;
    group.propose(withOwnBody(command), (result) => {
      if (!("ok" in result) || result.ok !== "unproven") return done(result);
      if (left === 0) return done({ unavailable: "cold_unavailable" });
      const body = unusedBody;
      this.#prove(group, command).then((found) => {
        if (!("type" in found)) return done(found);
        if (this.#reads.closed) return done({ unavailable: "stopping" });
        this.propose(group, found, done, body, left - 1);
      });
    }, sharedBody);
    unusedBody = undefined;
  }

  /**
   * Returns the command with a proof that its offset is a message boundary, if it needs one.
   * Returns a refusal or failure instead if that is certain without proposing the command.
   */
  async #prove(group: Group, command: Provable): Promise<Provable | Refusal | Unavailable> {
    const known = new Map<string, Uint32Array>();
    const ends = (range: ColdRange) => known.get(nameOf(range));
    const deadlineMs = this.#clock.monotonicMs() + PROOF_TIMEOUT_MS;
    let damaged: Unavailable | undefined;
    let damagedAt = "";
    for (;;) {
      const { cold } = group.state;
      const found = command.type === "create"
        ? cold.proveFork(command.fork, ends)
        : cold.proveBoundary(command.key, command.offset, ends);
      if (found === undefined) return command;
      if ("refused" in found) return found;
      if (!("wanted" in found)) return withProof(command, found);
      const { wanted } = found;
      // Report the damage that was found earlier only if the proof still needs the same range. A
      // merge may have moved the data to another object since.
      if (damaged !== undefined && nameOf(wanted) === damagedAt) return damaged;
      const leftMs = deadlineMs - this.#clock.monotonicMs();
      if (leftMs <= 0) return { unavailable: "cold_unavailable" };
      const row = await this.#reads.ends(group, wanted, leftMs);
      if (!("unavailable" in row)) known.set(nameOf(wanted), row);
      else if (row.unavailable !== "cold_damaged") return row;
      else [damaged, damagedAt] = [row, nameOf(wanted)];
    }
  }
}

function nameOf({ number, at }: ColdRange | ColdPiece): string {
  return `${number} ${at}`;
}

function withProof(
  command: Provable,
  found: ForkProof | { readonly incarnation: string },
): Provable {
  if (command.type !== "create") return { ...command, provenIn: found.incarnation };
  return "anchor" in found ? { ...command, fork: { ...command.fork, proof: found } } : command;
}
