import assert from "node:assert/strict";
import type { Command, CommandOf } from "../commands.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";

const ID = "/bot";

/** A group with a message in each of these streams of a subscription. */
class Given {
  state = new GroupState({ group: 0, formation: "f0000000" });
  readonly #version: number;

  constructor(...keys: string[]) {
    this.run({ type: "use_version", version: 8 });
    this.run({ type: "set_bucket", bucket: "jobs", phase: "open", version: 2 });
    const version = this.#version = this.state.index;
    const cursorSet = { id: ID, version, revision: version, home: 0, pattern: "jobs/*", links: [] };
    this.run({ type: "open_cursors", ...cursorSet, parallel: { concurrency: 5 } });
    for (const key of keys) {
      const body = { data: sliceOf(new TextEncoder().encode("x")) };
      this.run({ type: "create", key, contentType: "text/plain", closed: false, body });
    }
  }

  run(command: Command) {
    const result = this.state.apply(command, this.state.index + 1, 0);
    assert.ok("ok" in result, JSON.stringify(result));
    return result;
  }

  offer(generation: number): string | undefined {
    const offer = {
      type: "offer_streams",
      id: ID,
      version: this.#version,
      generation,
      limit: 1,
    } as const;
    const result = this.run(offer);
    return result.ok === "offered" ? result.streams[0]?.key : assert.fail();
  }

  /** A worker has processed the message of a stream. Returns the next one. */
  ack(key: string, more: Partial<CommandOf<"ack">>) {
    const done = { generation: 1, end: { as: "done" }, acks: [{ key, offset: 1 }] } as const;
    const result = this.run({ type: "ack", id: ID, version: this.#version, ...done, ...more });
    return result.ok === "acked" ? result : assert.fail();
  }
}

Deno.test("a worker gets the next stream with its acknowledgement, until there are no more", () => {
  const given = new Given("jobs/a", "jobs/b");
  assert.equal(given.offer(1), "jobs/a");
  const { next, over } = given.ack("jobs/a", { turn: 0, next: true });
  assert.equal(next?.key, "jobs/b");
  assert.ok(over, "the home learns that there are no more");
  assert.equal(given.offer(2), undefined, "another worker gets nothing");
  assert.equal(given.ack("jobs/b", { turn: 1, next: true }).next, undefined);
});

Deno.test("a repeated acknowledgement returns the same stream, and gives back no later one", async () => {
  const given = new Given("jobs/a", "jobs/b", "jobs/c");
  given.offer(1);
  given.ack("jobs/a", { turn: 0, next: true });
  const pieces = [...given.state.export()].map((piece) => piece.slice());
  const options = { group: 0, formation: "f0000000", allocate: newSlab };
  given.state = await GroupState.import(pieces, options);

  assert.equal(given.ack("jobs/a", { turn: 0, next: true }).next?.key, "jobs/b");
  assert.equal(given.ack("jobs/a", { turn: 0 }).isLate, true);
  assert.equal(given.offer(2), "jobs/c");
  assert.equal(given.offer(3), undefined, "jobs/b still has its worker");
});

Deno.test("when a lease has ended, its present stream goes to another worker", () => {
  const given = new Given("jobs/a", "jobs/b");
  given.offer(1);
  given.ack("jobs/a", { turn: 0, next: true });
  given.ack("jobs/a", { end: { as: "expired" }, acks: [] });
  assert.equal(given.offer(2), "jobs/b");
  const late = { type: "ack", id: ID, version: 2, generation: 1, turn: 1, next: true } as const;
  const acks = [{ key: "jobs/b", offset: 1 }];
  const result = given.state.apply({ ...late, end: { as: "done" }, acks }, 99, 0);
  assert.deepEqual(result, { refused: "subscription_fenced" });
});
