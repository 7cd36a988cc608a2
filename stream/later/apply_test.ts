import assert from "node:assert/strict";
import { appendOf, textOf } from "../../tests/fixtures/commands.ts";
import { copySlices, newSlab } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { Script } from "../testing/script_test.ts";
import type { Delivery, MessageId } from "./commands.ts";

function given(rows = "put demo/a") {
  const script = new Script();
  script.run(`use 12\nset demo open 2\n${rows}`);
  const send = (text: string, more: Partial<Delivery> = {}, key = "demo/a"): MessageId => {
    const later = { ms: 5_000, isDelay: false, isHeld: false, mayDelete: false, ...more };
    const outcome = script.apply(appendOf(key, text, { later }));
    assert.ok("waiting" in outcome && outcome.waiting, JSON.stringify(outcome));
    return outcome.waiting;
  };
  const deliver = (...messages: MessageId[]) => script.apply({ type: "deliver", messages });
  const read = (key = "demo/a") => {
    const plan = script.state.read(key, 0, 1_000);
    return "slices" in plan ? textOf(copySlices(plan.slices)) : "refused";
  };
  return { script, send, deliver, read };
}

Deno.test("deliver appends a message once, however many leaders propose it", () => {
  const { send, deliver, read } = given();
  const [one, two] = [send("one"), send("two")];
  assert.equal(read(), "");
  deliver(one, one);
  deliver(one, two);
  assert.equal(read(), "onetwo");
});

Deno.test("deliver skips a message that was replaced after the leader had found it due", () => {
  const { send, deliver, read } = given();
  const first = send("first", { messageKey: "k" }), second = send("second", { messageKey: "k" });
  deliver(first);
  assert.equal(read(), "");
  deliver(second);
  assert.equal(read(), "second");
});

Deno.test("messages go with their stream, and leave those of other streams", () => {
  const endings = [
    "delete demo/a\nput demo/a",
    "put demo/fork fork=demo/a\ndelete demo/a",
    "post demo/a close",
  ];
  // With few of all messages, they are removed in another way than with most.
  for (const [ending, others] of endings.flatMap((rows) => [[rows, 1], [rows, 100]] as const)) {
    const { script, send, deliver, read } = given("put demo/b\nput demo/a\nput demo/c");
    const gone = [send("x", { messageKey: "k" }), send("y", { isHeld: true })];
    const kept = Array.from({ length: others }, () => send("b", {}, "demo/b"));
    kept.push(send("c", { messageKey: "k" }, "demo/c"));
    script.run(ending);
    script.apply({ type: "resume", beside: "" });
    deliver(...gone, ...kept);
    assert.doesNotMatch(read() + read("demo/fork"), /[xy]/);
    assert.equal(read("demo/b") + read("demo/c"), `${"b".repeat(others)}c`);
    const { waiting } = script.state;
    assert.deepEqual([waiting.bytes, waiting.byStream.size, waiting.byKey.size], [0, 0, 0]);
    assert.equal(script.state.bucket("demo")?.bytes, others + 1);
  }
});

Deno.test("a stream that is replaced loses its messages, even if it is still empty", () => {
  const { script, send, deliver, read } = given();
  const id = send("old");
  const producer = { id: "p", epoch: 1, seq: 0 };
  script.apply({ type: "create", key: "demo/a", closed: false, replaces: true, producer });
  deliver(id);
  assert.equal(read(), "");
});

Deno.test("a TTL begins again when the last message no longer waits", () => {
  const ends = ["deliver", "cancel", "close"];
  for (const end of ends) {
    const { script, send, deliver } = given("put demo/a ttl=10");
    const id = send("x");
    script.run("now +60000\nexpire demo/a");
    const due = (afterMs: number) => script.state.due(script.stampMs + afterMs, 9);
    assert.deepEqual([script.state.streamCount, due(0)], [1, []]);
    if (end === "deliver") deliver(id);
    else if (end === "close") script.run("post demo/a close");
    else script.apply({ type: "cancel_message", key: "demo/a", id, mayDelete: true });
    assert.deepEqual([due(10_000), due(11_000)], [[], ["demo/a"]], end);
  }
});

Deno.test("a recovery holds the messages of its backup until resume, but not new ones", async () => {
  const { script, send, deliver, read } = given();
  const old = send("old");
  const options = { group: 3, formation: "g", recoveredFrom: "f", allocate: newSlab };
  script.state = await GroupState.import(script.state.export(), options);
  deliver(old, send("new"));
  assert.equal(read(), "new");
  script.apply({ type: "resume", beside: "" });
  deliver(old);
  assert.equal(read(), "newold");
});

Deno.test("a message of any size keeps all its bytes through an export", async () => {
  const { script, deliver } = given();
  const bytes = Uint8Array.from({ length: 64 * 1024 }, (_, i) => i * 7);
  const body = { data: { slab: { bytes }, start: 0, end: bytes.length } };
  const later = { ms: 0, isDelay: false, isHeld: false, mayDelete: true };
  script.apply(appendOf("demo/a", "", { body, later }));
  const options = { group: 3, formation: "f", allocate: newSlab };
  script.state = await GroupState.import(script.state.export(), options);
  deliver({ atMs: 0, index: script.index });
  const plan = script.state.read("demo/a", 0, Infinity);
  assert.deepEqual("slices" in plan && copySlices(plan.slices), bytes);
});

Deno.test("a close only delivers the due messages from command version 24", () => {
  for (const [version, expected] of [[23, "end"], [24, "dueend"]] as const) {
    const { script, send, read } = given(`use ${version}\nput demo/a`);
    send("due");
    send("later", { ms: 5_001 });
    script.apply(appendOf("demo/a", "end", { closed: true, due: { dateMs: 5_000 } }));
    assert.deepEqual([read(), script.state.waiting.bytes], [expected, 0]);
  }
});
