import assert from "node:assert/strict";
import { appendOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { COMMAND_VERSION } from "../codec/codec.ts";
import type { AppendStream } from "../commands.ts";
import { newSlab } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { storedAppend } from "./append.ts";
import { FIRST_PRODUCER_IDLE_MS, FIRST_PRODUCERS_MAX } from "./producers.ts";
import { Script, table } from "../testing/script_test.ts";

table(
  "applyAppend() returns the first error in the documented order",
  `
  # Each row would also fail for the reasons of all later rows.
  post demo/a inc=x producer=p/1/5 type=bytes match=9 seq=a body=x -> refused stream_not_found
  put demo/a
  post demo/a producer=p/2/0 seq=m body=abc                         -> appended tail=3 producer=2/0
  post demo/a inc=x producer=p/1/5 type=bytes match=9 seq=a body=x -> refused incarnation_mismatch tail=3
  post demo/a producer=p/1/5 type=bytes match=9 seq=a body=x        -> refused producer_epoch_stale tail=3 epoch=2
  post demo/a producer=p/3/5 type=bytes match=9 seq=a body=x        -> refused producer_epoch_start tail=3 epoch=2
  post demo/a producer=p/2/5 type=bytes match=9 seq=a body=x        -> refused producer_gap tail=3 epoch=2 expected=1
  post demo/a producer=q/7/1 type=bytes match=9 seq=a body=x        -> refused producer_gap tail=3 expected=0
  post demo/a producer=p/2/0 type=bytes match=9 seq=a body=x        -> repeated tail=3 producer=2/0
  post demo/a producer=p/2/1 type=bytes match=9 seq=a body=x        -> refused content_type_mismatch tail=3
  post demo/a producer=p/2/1 match=9 seq=a body=x                   -> refused offset_mismatch tail=3
  post demo/a producer=p/2/1 match=3 seq=a body=x                   -> refused stream_seq_conflict tail=3 last=m
  post demo/a producer=p/2/1 match=3 seq=m body=x                   -> refused stream_seq_conflict tail=3 last=m
  post demo/a producer=p/2/1 match=3 seq=n inc=f.3.3 body=x         -> appended tail=4 producer=2/1
  post demo/a close inc=f.3.3 body=yz                               -> appended tail=6 closed
  post demo/a inc=x producer=p/1/5 type=bytes match=9 seq=a body=x -> refused incarnation_mismatch tail=6 closed
  post demo/a producer=p/1/5 type=bytes match=9 seq=a body=x        -> refused stream_closed tail=6 closed
  post demo/a producer=p/2/1 body=x                                 -> refused stream_closed tail=6 closed
  put demo/b from=demo/a
  delete demo/a                                                     -> deleted
  post demo/a inc=x body=x                                          -> refused stream_gone
  `,
);

table(
  "applyAppend() only compares the media type of content types",
  `
  put demo/a type=Text/Plain;charset=utf-8   -> created tail=0
  post demo/a type=text/plain body=a         -> appended tail=1
  post demo/a type=TEXT/PLAIN;x=y body=a     -> appended tail=2
  post demo/a type=text/html body=a          -> refused content_type_mismatch tail=2
  post demo/a type=- body=a                  -> refused content_type_mismatch tail=2
  find demo/a -> f.3.2 Text/Plain;charset=utf-8 tail=2 created=1000 written=1000
  `,
);

table(
  "applyAppend() closes a stream once, and accepts the same request again",
  `
  put demo/a
  post demo/a close type=json                -> appended tail=0 closed
  post demo/a close type=json                -> repeated tail=0 closed
  post demo/a close match=7                  -> repeated tail=0 closed
  post demo/a close body=x                   -> refused stream_closed tail=0 closed
  post demo/a close producer=p/0/0           -> refused stream_closed tail=0 closed

  put demo/b
  post demo/b close producer=p/0/0 body=end  -> appended tail=3 closed producer=0/0
  post demo/b close producer=p/0/0 body=other -> repeated tail=3 closed producer=0/0
  post demo/b producer=p/0/0 body=other      -> repeated tail=3 closed producer=0/0
  post demo/b close producer=p/0/1           -> refused stream_closed tail=3 closed
  post demo/b close producer=p/1/0           -> refused stream_closed tail=3 closed
  post demo/b close producer=q/0/0           -> refused stream_closed tail=3 closed
  post demo/b close                          -> repeated tail=3 closed

  put demo/c
  post demo/c producer=p/0/0 body=x          -> appended tail=1 producer=0/0
  post demo/c close producer=p/0/1           -> appended tail=1 closed producer=0/1
  post demo/c close producer=p/0/1           -> repeated tail=1 closed producer=0/1
  post demo/c producer=p/0/0 body=x          -> refused stream_closed tail=1 closed
  read demo/c start                          -> 0..1 "x" up-to-date closed
  `,
);

table(
  "applyAppend() returns the highest accepted number of each producer",
  `
  put demo/a
  post demo/a producer=p/0/0 body=a          -> appended tail=1 producer=0/0
  post demo/a producer=q/5/0 body=b          -> appended tail=2 producer=5/0
  post demo/a producer=p/0/1 body=c          -> appended tail=3 producer=0/1
  post demo/a producer=p/0/0 body=a          -> repeated tail=3 producer=0/1
  post demo/a producer=p/1/0 body=d          -> appended tail=4 producer=1/0
  post demo/a producer=p/0/2 body=e          -> refused producer_epoch_stale tail=4 epoch=1
  read demo/a start                          -> 0..4 "abcd" up-to-date
  # A rejected append doesn't store its producer.
  post demo/a producer=r/0/0 match=0 body=e  -> refused offset_mismatch tail=4
  post demo/a producer=r/0/0 body=e          -> appended tail=5 producer=0/0
  `,
);

table(
  "applyAppend() returns changes once per stream and batch",
  `
  put demo/a
  put demo/b
  changed                                    ->
  post demo/a body=one
  post demo/b body=x
  post demo/a body=two
  changed                                    -> demo/a, demo/b
  changed                                    ->
  post demo/a body=end close
  delete demo/b
  changed                                    -> demo/a, demo/b
  put demo/b
  post demo/b body=new
  delete demo/b
  put demo/b
  changed                                    -> demo/b
  `,
);

Deno.test("command version 1 replaces the producer that is idle longest, if that is long enough", () => {
  const script = new Script();
  script.run("set demo open 2\nput demo/a");
  for (let i = 0; i < FIRST_PRODUCERS_MAX; i++) {
    script.run(`post demo/a producer=p${i}/0/0 body=x`);
    if (i === 0) script.run("now 1");
  }
  script.run(`
    post demo/a producer=new/0/0 body=x -> refused producer_limit tail=4096
    post demo/a producer=new/0/1 body=x -> refused producer_gap tail=4096 expected=0
    now ${FIRST_PRODUCER_IDLE_MS - 2}
    post demo/a producer=new/0/0 body=x -> refused producer_limit tail=4096
    now 1
    post demo/a producer=new/0/0 body=x -> appended tail=4097 producer=0/0
    # This has replaced p0, which was idle longest. The next one must wait for p1.
    post demo/a producer=p0/0/0 body=x  -> refused producer_limit tail=4097
    post demo/a producer=p1/0/0 body=x  -> repeated tail=4097 producer=0/0
    now 1
    post demo/a producer=p0/0/0 body=x  -> appended tail=4098 producer=0/0
  `);
  script.finish(["demo/a"]);
});

Deno.test("apply() throws an error if the index or the time decrease", () => {
  const script = new Script();
  script.run("set demo open 2");
  assert.throws(
    () => script.state.apply({ type: "touch", keys: [] }, 1, 5000),
    /index must increase/,
  );
  assert.throws(() => script.state.apply({ type: "touch", keys: [] }, 2, 999), /must not decrease/);
});

table(
  "applyAppend() keeps the last Stream-Seq through an append without one",
  `
  put demo/a
  post demo/a seq=m body=a
  post demo/a body=b
  post demo/a seq=m body=a                   -> refused stream_seq_conflict tail=2 last=m
  `,
);

const KEY = "demo/a";
const ANSWER = { input: "demo/in", from: "-1", to: "5~i" };
const stamp = (seq: number, epoch = 1, id = "p") => ({ producer: { id, epoch, seq } });

function given(settings = "") {
  const script = new Script();
  script.apply({ type: "use_version", version: COMMAND_VERSION });
  script.apply(openBucketOf("demo"));
  script.run(`put ${KEY} ${settings}`);
  const append = (more: Partial<AppendStream> = {}) => script.apply(appendOf(KEY, "x", more));
  const resultOf = (more: Partial<AppendStream>) => {
    const outcome = append(more);
    return "ok" in outcome ? outcome.ok : outcome.refused;
  };
  return { script, append, resultOf, stream: script.state.streams.get(KEY) ?? assert.fail() };
}

Deno.test("applyAppend() stores the answer to an input once, and only in order", () => {
  const { resultOf, stream } = given();
  assert.equal(resultOf({ input: ANSWER }), "appended");
  assert.equal(resultOf({ input: ANSWER }), "repeated");
  assert.equal(resultOf({ input: { ...ANSWER, to: "7~i" } }), "input_mismatch");
  assert.equal(stream.tail, 1);
});

Deno.test("applyAppend() doesn't show a scheduled message yet", () => {
  const { append, stream } = given();
  assert.ok(
    "waiting" in append({ later: { ms: 9_000, isDelay: true, isHeld: false, mayDelete: false } }),
  );
  assert.equal(stream.tail, 0);
});

Deno.test("applyAppend() restarts the TTL, and gives subscriptions the event", () => {
  const { script, append, stream } = given("ttl=10");
  const bot = { id: "/bot", version: 1, revision: 1, home: 3 };
  script.apply({ type: "open_cursors", ...bot, pattern: "**", links: [] });
  script.stampMs = 6_000;
  append();
  assert.equal(script.state.idleSince(KEY)?.touchedMs, 6_000);
  assert.equal(script.state.cursorSets.get(bot.id)?.cursors.get(stream)?.position, 0);
});

Deno.test("applyAppend() counts the memory of what it adds to a stream", () => {
  const { script, append, stream } = given();
  const texts = [{ streamSeq: "a" }, { streamSeq: "bb" }, { input: ANSWER }];
  for (const more of [...texts, stamp(0), { ...stamp(1), closed: true }]) {
    append(more);
    const counted = [stream.footprint, stream.overhead];
    script.state.recount(stream);
    assert.deepEqual(counted, [stream.footprint, stream.overhead], JSON.stringify(more));
  }
  const long = "n".repeat(5_000), inputs = [{ ...ANSWER, input: long }, { ...ANSWER, to: long }];
  const others = [stamp(0, 0, long), { streamSeq: long }, { contentType: `text/plain;${long}` }];
  for (const more of [...others, ...inputs.map((input) => ({ input }))]) {
    const { script, append } = given();
    append(more);
    assert.ok(script.state.hotFootprint > 4_000, "the log entry stays in memory");
  }
});

Deno.test("storedAppend() only acknowledges what this incarnation has stored", () => {
  const { script, append, stream } = given();
  const stored = (more: Partial<AppendStream>) =>
    storedAppend(script.state, appendOf(KEY, "x", more));
  append({ ...stamp(0), input: ANSWER });
  const { incarnation } = stream;
  for (const more of [stamp(0), { ...stamp(0), incarnation }, { input: ANSWER }]) {
    assert.equal(stored(more)?.ok, "repeated");
  }
  const others = [{ ...stamp(0), incarnation: "other" }, { ...stamp(0), key: "demo/none" }];
  for (const more of [{}, stamp(1), stamp(2), stamp(0, 0), ...others]) {
    assert.equal(stored(more), undefined, JSON.stringify(more));
  }
  append({ ...stamp(1), closed: true });
  assert.equal(stored(stamp(1))?.ok, "repeated");
  assert.equal(stored({ closed: true }), undefined);
  script.run(`put demo/fork from=${KEY} \n delete ${KEY}`);
  assert.equal(stored(stamp(1)), undefined);
});

Deno.test("applyAppend() says that a gap may be a recovery's, until the producer has written again", async () => {
  const { script, append } = given();
  const isRecovered = (seq: number, epoch?: number) => "recovered" in append(stamp(seq, epoch));
  assert.equal(isRecovered(5), false);
  append(stamp(0));
  const options = { group: 3, formation: "g", recoveredFrom: "f", allocate: newSlab };
  script.state = await GroupState.import(script.state.export(), options);
  assert.deepEqual([isRecovered(5), isRecovered(0, 0)], [true, false]);
  append(stamp(1));
  assert.equal(isRecovered(5), false);
});

Deno.test("applyAppend() keeps the boundaries of several messages", () => {
  const { script, stream } = given("type=json");
  script.run(`post ${KEY} json=[1,22,333]`);
  assert.deepEqual(stream.log?.ends(0, stream.tail), [2, 5, 9]);
});
