import type { CommandResult } from "../../group/mod.ts";
import type { Command, GroupState } from "../../stream/mod.ts";

/** Decides whether a leader proposes a command. The commands of a stream keep their order. */
export interface ProposalGate {
  /** Calls `propose`, now or later, or `done` with a refusal. */
  admit(
    state: GroupState,
    command: Command,
    done: (result: CommandResult) => void,
    propose: (done: (result: CommandResult) => void) => void,
  ): void;
}
