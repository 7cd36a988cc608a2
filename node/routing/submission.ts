import { type CommandResult, NO_LEADER, UNKNOWN } from "../../group/mod.ts";
import type { LogLine, Tracer } from "../../io/mod.ts";
import type { CallFailed } from "../../peer/mod.ts";
import {
  type EarlyCommand,
  type GroupAccess,
  NO_NODE,
  PEER_KINDS,
  type Peers,
} from "../../shard/mod.ts";
import { decodeResult, encodeQuestion, encodeSubmit } from "../../shard/rpc/call_codec.ts";
import { type Command, encodeHeader } from "../../stream/mod.ts";
import type { SentBody } from "./large_bodies.ts";
import type { Errand } from "./router.ts";

/** What all submissions of a shard share. */
export interface SubmissionContext {
  /** Access to this node's own replicas. Commands are never forwarded to another node. */
  readonly local: GroupAccess;
  readonly peers: Pick<Peers, "call">;
  readonly tracer?: Tracer | undefined;
  readonly log: LogLine;
}

type Done = (result: CommandResult) => void;

/** A command on its way to its group's leader. */
export class Submission implements Errand<CommandResult> {
  readonly group: number;
  readonly done: Done;
  readonly #context: SubmissionContext;
  readonly #command: Command;
  readonly #body: SentBody | undefined;
  /** The nodes that have used up their copy of `#body`, and need the whole command next time. */
  #asked: Set<number> | undefined;

  /** @param body where the command's body is, if it was sent ahead */
  constructor(
    context: SubmissionContext,
    group: number,
    command: Command,
    done: Done,
    body?: SentBody,
  ) {
    this.group = group;
    this.done = done;
    this.#context = context;
    this.#command = command;
    this.#body = body;
  }

  here(done: Done): void {
    const { local } = this.#context, early = this.#earlyFor(NO_NODE);
    if (early === undefined) return local.propose(this.group, this.#command, done);
    Promise.resolve(local.ask(this.group, "propose_early", early)).then(done);
  }

  there(node: number, done: Done, deadlineMs: number): void {
    const { group } = this, { peers, tracer } = this.#context, early = this.#earlyFor(node);
    const span = tracer?.begin("forward", { "ursula.group": group, "ursula.node": node });
    const kind = early === undefined ? PEER_KINDS.SUBMIT : PEER_KINDS.QUESTION;
    const parts = early === undefined
      ? encodeSubmit(group, this.#command)
      : encodeQuestion(group, "propose_early", early);
    peers.call(node, kind, parts, { deadlineMs }).then((reply) => {
      if (reply instanceof Uint8Array) span?.end({ "ursula.answer.bytes": reply.length });
      else span?.end({ "error.type": reply.failed }, true);
      done(this.#resultOf(reply, node));
    });
  }

  /** Returns the command without its body, if the node still has the body that was sent ahead. */
  #earlyFor(node: number): EarlyCommand | undefined {
    if (this.#body === undefined || this.#asked?.has(node)) return undefined;
    (this.#asked ??= new Set()).add(node);
    return { ...this.#body, head: encodeHeader(this.#command, 0) };
  }

  #resultOf(reply: Uint8Array | CallFailed, node: number): CommandResult {
    if (!(reply instanceof Uint8Array)) return reply.failed === "not_sent" ? NO_LEADER : UNKNOWN;
    try {
      return decodeResult(reply);
    } catch (reason) {
      const { message } = reason as Error;
      this.#context.log(`cannot read the response of node ${node}: ${message}`, "warn");
      return UNKNOWN;
    }
  }
}
