import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { CommandResult } from "../../group/mod.ts";
import type { FieldsOf, QuestionName, ResultOf } from "./questions.ts";
import { type Command, copySlices, sliceOf, type StreamFacts } from "../../stream/mod.ts";
import { factsOf } from "../../tests/fixtures/cluster.ts";
import { appendOf, bodyOf, createOf } from "../../tests/fixtures/commands.ts";
import { joined } from "../../tests/fixtures/bytes.ts";
import {
  decodeQuestion,
  decodeQuestionResult,
  decodeResult,
  decodeSubmit,
  encodeQuestion,
  encodeResult,
  encodeSubmit,
} from "./call_codec.ts";
import { encodeValue, MalformedCall } from "./sent_values.ts";

const GROUPS = 1_024;
const NUMBER_MAX = Number.MAX_SAFE_INTEGER;
const LONG = "ü".repeat(500);

const OBJECT = { number: 7, term: 3, length: 300 };
const RANGE = { key: "demo/a", incarnation: "f.0.1", from: 0, to: 256, at: 0 };

const COMMANDS: Command[] = [
  appendOf("demo/a", "hello"),
  appendOf(`demo/${LONG}`, "x", {
    producer: { id: LONG, epoch: NUMBER_MAX, seq: 2 ** 33 },
    streamSeq: LONG,
    ifMatch: 2 ** 40,
    incarnation: "f.0.1",
    closed: true,
  }),
  { ...appendOf("demo/a", "1,22,"), body: { ...bodyOf("1,22,"), lengths: [2, 3] } },
  { type: "append", key: "demo/a", closed: true },
  createOf("demo/a", { body: bodyOf("first"), ttlSeconds: 5 }),
  createOf("demo/a", {
    contentType: undefined,
    expiresAtMs: -5,
    fork: { source: "demo/b", offset: 0, subOffset: 3 },
    reservation: { home: 3, token: 9, deadlineMs: 1e12 },
  }),
  { type: "delete", key: "demo/a", incarnation: "f.0.1" },
  { type: "touch", keys: ["demo/a", "demo/b"] },
  { type: "expire", keys: [] },
  { type: "intend_bucket", bucket: "demo", action: "delete" },
  { type: "set_bucket", bucket: "demo", phase: "open", version: 2 ** 35 },
  { type: "settle_bucket", bucket: "demo", phase: "closed", version: 8 },
  { type: "reserve", key: "demo/a", target: 3, deadlineMs: 1e12 },
  { type: "link", key: "demo/a", token: 3 },
  { type: "unlink", key: "demo/a", token: 3 },
  { type: "forget_unlink", key: "demo/a", token: 3 },
  {
    type: "create",
    key: "demo/a",
    closed: false,
    fork: {
      source: "demo/b",
      subOffset: 1,
      proof: { incarnation: "f.0.1", anchor: 3, end: 5 },
    },
  },
  { type: "flush", object: OBJECT, ranges: [RANGE] },
  { type: "repack", object: OBJECT, sources: [1, 2], ranges: [{ ...RANGE, rowBytes: 3 }] },
  { type: "condemn", below: 3, numbers: [5] },
  { type: "forget", numbers: [5] },
  { type: "stage", object: OBJECT, at: 4, body: { data: sliceOf(new Uint8Array([1, 2])) } },
  {
    type: "publish",
    key: "demo/a",
    offset: 5,
    contentType: "text/plain",
    object: OBJECT,
    digest: "d",
    provenIn: "f.0.1",
  },
];

const FACTS: StreamFacts[] = [
  factsOf(7),
  { ...factsOf(NUMBER_MAX), json: true, closed: true, ttlSeconds: 9, expiresAtMs: 1e12 },
  { ...factsOf(2 ** 32), contentType: `text/plain; a="${LONG}"`, earliest: 24 },
  { ...factsOf(3), contentType: `text/plain; a="${LONG}${LONG}${LONG}"` },
  { ...factsOf(3), expiresAtMs: -1 },
  { ...factsOf(9), gaps: [0, 1, 4.5, 2, 2 ** 41, 300], ttlSeconds: 5 },
];

const ANSWERS: CommandResult[] = [
  ...FACTS.flatMap((facts): CommandResult[] => [
    { ok: "appended", facts },
    { ok: "repeated", facts, producer: { epoch: 0, seq: NUMBER_MAX } },
    { ok: "created", facts },
    { refused: "stream_closed", facts },
  ]),
  { ok: "deleted", incarnation: "f.0.1" },
  { ok: "done" },
  { ok: "bucket", phase: "closed", version: 26, existed: true, streams: 0 },
  { ok: "reserved", token: 4 },
  { ok: "moved", target: 3, token: 4, linked: true },
  { ok: "stored", applied: [0, 2], bytes: 9 },
  { ok: "published", facts: FACTS[0] as StreamFacts, repeated: false },
  { ok: "condemned" },
  { ok: "unproven" },
  {
    ok: "offered",
    streams: [{ key: "demo/a", explicit: true, acked: 4, tail: 9 }],
    more: false,
    over: 0,
  },
  { ok: "acked", missing: ["demo/a"] },
  { refused: "producer_gap", producerEpoch: 1, expectedSeq: 2, lastStreamSeq: LONG },
  { unavailable: "not_leader", leader: "2.store" },
  { unavailable: "overloaded" },
  { unavailable: "cold_unavailable" },
  { unavailable: "cold_damaged", object: "f/0/000000000001-1.object" },
];

const VIEW = {
  bucket: "demo",
  phase: "open",
  version: 2,
  streams: 3,
  listed: 2,
  bytes: 9,
  intent: { action: "create", version: 4 },
} as const;

type LeaderQuestion =
  | "streams"
  | "buckets"
  | "bucket"
  | "errands"
  | "link"
  | "time"
  | "object"
  | "state"
  | "folds";

const FOLD = {
  fold: "yjs",
  contentType: "application/octet-stream",
  takes: "bytes",
  storeEvery: 1_000,
  trims: true,
} as const;

const QUESTIONS: { readonly [Q in LeaderQuestion]: readonly [FieldsOf<Q>, ResultOf<Q>] } = {
  streams: [
    { bucket: "demo", page: { prefix: "", after: LONG, limit: 1_001 } },
    FACTS.map((facts, at) => ({ streamId: `${at}`, facts })),
  ],
  buckets: [{ page: { prefix: "d", after: "", limit: 2 } }, [VIEW, { ...VIEW, intent: undefined }]],
  bucket: [{ bucket: "demo" }, { view: VIEW }],
  errands: [
    {},
    {
      intents: [VIEW],
      reservations: [{ key: "demo/a", target: 1, token: 2, deadlineMs: 3, linked: false }],
      unlinks: [{ key: "demo/a", home: 1, token: 2 }],
    },
  ],
  link: [{ key: "demo/a" }, { link: { home: 1, token: 2 } }],
  time: [{}, { nowMs: 1e12 }],
  object: [{}, { number: 7, term: 3 }],
  state: [
    { key: "demo/a", incarnation: "f.0.1", wantsState: true, touch: false },
    {
      facts: FACTS[0],
      folded: {
        settings: FOLD,
        version: 3,
        origin: 0,
        isBucket: false,
        position: 5,
        isWhole: true,
        failure: { position: 5, reason: "timeout", detail: "" },
        state: Uint8Array.of(0, 1, 255),
      },
    },
  ],
  folds: [
    { limit: 10 },
    {
      buckets: [{ bucket: "demo", settings: FOLD }],
      streams: [{
        key: "demo/a",
        settings: FOLD,
        isBucket: true,
        lag: 5,
        isDue: false,
        failure: { offset: 2 ** 41, reason: "trapped", detail: "unreachable" },
      }],
    },
  ],
};

/** Each question to group 5 and its result, as in released versions. */
const GOLDEN: Readonly<
  Record<Exclude<LeaderQuestion, "streams" | "state" | "folds">, readonly [string, string]>
> = {
  buckets: [
    "00000005b900026561626f7574676275636b6574736470616765b9000366707265666978616465616674657260656c696d697402",
    "82b90007666275636b65746464656d6f657068617365646f70656e6776657273696f6e026773747265616d7303666c6973746564026562797465730966696e74656e74b9000266616374696f6e666372656174656776657273696f6e04b90007666275636b65746464656d6f657068617365646f70656e6776657273696f6e026773747265616d7303666c6973746564026562797465730966696e74656e74f7",
  ],
  bucket: [
    "00000005b900026561626f7574666275636b6574666275636b65746464656d6f",
    "b900016476696577b90007666275636b65746464656d6f657068617365646f70656e6776657273696f6e026773747265616d7303666c6973746564026562797465730966696e74656e74b9000266616374696f6e666372656174656776657273696f6e04",
  ],
  errands: [
    "00000005b900016561626f757467657272616e6473",
    "b9000367696e74656e747381b90007666275636b65746464656d6f657068617365646f70656e6776657273696f6e026773747265616d7303666c6973746564026562797465730966696e74656e74b9000266616374696f6e666372656174656776657273696f6e046c7265736572766174696f6e7381b90005636b65796664656d6f2f61667461726765740165746f6b656e026a646561646c696e654d7303666c696e6b6564f467756e6c696e6b7381b90003636b65796664656d6f2f6164686f6d650165746f6b656e02",
  ],
  link: [
    "00000005b900026561626f7574646c696e6b636b65796664656d6f2f61",
    "b90001646c696e6bb9000264686f6d650165746f6b656e02",
  ],
  time: ["00000005b900016561626f75746474696d65", "b90001656e6f774d73fb426d1a94a2000000"],
  object: ["00000005b900016561626f7574666f626a656374", "b90002666e756d62657207647465726d03"],
};

const asked = Object.entries(QUESTIONS) as [QuestionName, readonly [never, unknown]][];

Deno.test("decodeSubmit() reads what encodeSubmit() wrote, bodies as views", () => {
  for (const command of COMMANDS) {
    const bytes = joined(encodeSubmit(1_023, command));
    const decoded = decodeSubmit(bytes, GROUPS);
    assert.equal(decoded.group, 1_023);
    assert.deepEqual(plain(decoded.command), plain(command));
    if ("body" in decoded.command && decoded.command.body !== undefined) {
      assert.equal(decoded.command.body.data.slab.bytes, bytes);
    }
  }
});

Deno.test("decodeResult() reads what encodeResult() wrote", () => {
  for (const result of ANSWERS) assert.deepEqual(decodeResult(encodeResult(result)), result);
});

Deno.test("decodeResult() throws when gaps of a stream are missing or no numbers", () => {
  const facts = { ...factsOf(9), gaps: [4, 1] };
  const bytes = encodeResult({ ok: "appended", facts }).slice();
  assert.deepEqual([...bytes.subarray(-3)], [0x82, 4, 1]);
  for (const end of [[], [0x80], [0x82], [0x82, 4], [0x82, 4, 0xf6], [0x82, 4, 0x20], [4, 1]]) {
    const damaged = new Uint8Array([...bytes.subarray(0, -3), ...end]);
    assert.throws(() => decodeResult(damaged), MalformedCall, `${end}`);
  }
});

Deno.test("encodeResult() takes few bytes for an append", () => {
  const length = encodeResult({ ok: "appended", facts: FACTS[0] as StreamFacts }).length;
  assert.ok(length < 50, `${length}`);
});

Deno.test("decodeQuestion() and decodeQuestionResult() read what was written", () => {
  for (const [question, [fields, answer]] of asked) {
    const decoded = decodeQuestion(joined(encodeQuestion(0, question, fields)), GROUPS);
    assert.deepEqual(decoded, {
      group: 0,
      question,
      fields: { about: question, ...fields as object },
    });
    const bytes = new Uint8Array(encodeValue(answer));
    assert.deepEqual(decodeQuestionResult(question, bytes), answer);
    const refusal = { unavailable: "not_leader", leader: "2.x" } as const;
    assert.deepEqual(decodeQuestionResult(question, encodeValue(refusal)), refusal);
  }
  assert.deepEqual(
    decodeQuestionResult("bucket", encodeValue({ view: undefined })),
    { view: undefined },
  );
});

Deno.test("questions and their results have the same bytes as in the last release", () => {
  for (const [question, [request, response]] of Object.entries(GOLDEN)) {
    const [fields, answer] = QUESTIONS[question as keyof typeof GOLDEN];
    const bytes = joined(encodeQuestion(5, question as QuestionName, fields as never));
    assert.deepEqual([bytes.toHex(), encodeValue(answer).toHex()], [request, response]);
  }
});

Deno.test("the flags of a read keep their names in the peer protocol", () => {
  const read = { key: "demo/a", from: 0, maxBytes: 9, touch: false };
  const sent = (fields: object) =>
    joined([new Uint8Array(4), encodeValue({ about: "read", ...read, ...fields })]);
  const wireNames = {
    midMessage: "within",
    omitBytes: "measures",
    refuseIfCompacted: "compacts",
    skipColdFetch: "refers",
  };
  for (const [name, wireName] of Object.entries(wireNames)) {
    const request = { ...read, [name]: true };
    const bytes = sent({ [wireName]: true });
    assert.deepEqual(joined(encodeQuestion(0, "read", request)), bytes, name);
    assert.deepEqual(decodeQuestion(bytes, GROUPS).fields, { about: "read", ...request });
    assert.throws(() => decodeQuestion(sent({ [wireName]: "yes" }), GROUPS), MalformedCall);
  }
});

Deno.test("decodeQuestion() throws when only a node itself may ask that", () => {
  for (const question of ["order", "report", "toString", "nothing"]) {
    const bytes = joined(encodeQuestion(0, question as QuestionName, { order: "purge" } as never));
    assert.throws(() => decodeQuestion(bytes, GROUPS), MalformedCall, question);
  }
});

Deno.test("decodeSubmit() throws when there is no such group", () => {
  const bytes = joined(encodeSubmit(GROUPS, appendOf("demo/a", "x")));
  assert.throws(() => decodeSubmit(bytes, GROUPS), MalformedCall);
});

Deno.test("decoding throws when a field is of another kind than it must be", () => {
  const commands = [
    { type: "delete", key: "no slash" },
    { type: "delete", key: `demo/${"x".repeat(2_000)}` },
    { type: "touch", keys: Array(61).fill("demo/a") },
    { type: "link", key: "demo/a", token: -1 },
    { type: "link", key: "demo/a", token: 0.5 },
    { type: "set_bucket", bucket: "demo", phase: "ajar", version: 2 },
    { type: "intend_bucket", bucket: "a/b", action: "create" },
    { type: "append", key: "demo", closed: false },
  ];
  for (const command of commands) {
    const bytes = joined(encodeSubmit(0, command as unknown as Command));
    assert.throws(() => decodeSubmit(bytes, GROUPS), MalformedCall, JSON.stringify(command));
  }
  const create: Command = { type: "create", key: "demo/a", closed: false, ttlSeconds: 5 };
  const bytes = joined(encodeSubmit(0, create));
  assert.equal(bytes.at(-1), 5);
  bytes[bytes.length - 1] = 0x60; // an empty text
  assert.throws(() => decodeSubmit(bytes, GROUPS), MalformedCall);
  const results = [{}, { ok: "fine" }, { ok: "appended" }, { refused: 1 }, { unavailable: "x" }];
  for (const result of results) {
    const bytes = encodeValue(result);
    assert.throws(() => decodeResult(bytes), MalformedCall, JSON.stringify(result));
  }
});

Deno.test("decoding allocates nothing for what is announced and does not come", () => {
  const hostile = [
    [0x9a, 0x05, 0xff, 0xff, 0xff],
    [0xba, 0x05, 0xff, 0xff, 0xff],
    [0x81, 0x9a, 0x01, 0xff, 0xff, 0xff],
    [0x9f, 0xff],
    [0xbf, 0xff],
    [0x7b, 0, 0, 0, 1, 0, 0, 0, 0],
    [0xc1, 0x01],
    [0xd8, 0x40, 0x41, 0x00],
    Array(64).fill(0x81),
  ];
  for (const tail of hostile) {
    const bytes = new Uint8Array(tail);
    assert.throws(() => decodeResult(bytes), MalformedCall);
    assert.throws(() => decodeQuestionResult("streams", bytes), MalformedCall);
    assert.throws(
      () => decodeQuestion(new Uint8Array([0, 0, 0, 0, ...tail]), GROUPS),
      MalformedCall,
    );
    const submit = new Uint8Array([0, 0, 0, 0, 0, tail.length, ...tail]);
    assert.throws(() => decodeSubmit(submit, GROUPS), MalformedCall);
  }
});

type Decoder = (bytes: Uint8Array) => unknown;
const DECODERS: [Decoder, Uint8Array[]][] = [
  [
    (bytes) => decodeSubmit(bytes, GROUPS),
    COMMANDS.map((command) => joined(encodeSubmit(5, command))),
  ],
  [decodeResult, ANSWERS.map((result) => encodeResult(result).slice())],
  [
    (bytes) => decodeQuestion(bytes, GROUPS),
    asked.map(([question, [fields]]) => joined(encodeQuestion(5, question, fields))),
  ],
  ...asked.map(([question, [, answer]]): [Decoder, Uint8Array[]] => [
    (bytes) => decodeQuestionResult(question, bytes),
    [encodeValue(answer).slice()],
  ]),
];

/** Decodes bytes. If this succeeds, the result can be encoded again. */
function survives(decode: Decoder, bytes: Uint8Array): void {
  let value: unknown;
  try {
    value = decode(bytes);
  } catch (reason) {
    assert.ok(reason instanceof MalformedCall, String(reason));
    return;
  }
  if (decode === DECODERS[0]?.[0]) {
    const { group, command } = value as { group: number; command: Command };
    const again = decodeSubmit(joined(encodeSubmit(group, command)), GROUPS);
    assert.deepEqual(plain(again.command), plain(command));
  } else if (decode === decodeResult) {
    // Unknown fields are allowed, and can be lost when the result is forwarded.
    const again = decodeResult(encodeResult(value as CommandResult));
    assert.deepEqual(decodeResult(encodeResult(again)), again);
  }
}

Deno.test("decoding survives any bytes", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 80 }), (bytes) => {
      for (const [decode] of DECODERS) survives(decode, bytes);
    }),
    { numRuns: 2_000 },
  );
});

Deno.test("decoding survives messages that were changed, cut or lengthened", async () => {
  const change = fc.record({
    at: fc.nat(2_000),
    byte: fc.nat(255),
    cut: fc.option(fc.nat(2_000), { freq: 4 }),
    more: fc.uint8Array({ maxLength: 4 }),
  });
  await fc.assert(
    fc.property(
      fc.array(change, { minLength: 1, maxLength: 3 }),
      fc.nat(1_000),
      (changes, pick) => {
        for (const [decode, samples] of DECODERS) {
          let bytes = (samples[pick % samples.length] as Uint8Array).slice();
          for (const { at, byte, cut, more } of changes) {
            bytes[at % bytes.length] = byte;
            if (cut !== null) bytes = new Uint8Array([...bytes.subarray(0, 1 + cut), ...more]);
          }
          survives(decode, bytes);
        }
      },
    ),
    { numRuns: 400 },
  );
});

/** A command with its body as plain values, and without undefined fields. */
function plain(command: Command): unknown {
  const { body, ...rest } = command as Command & { body?: ReturnType<typeof bodyOf> };
  const lengths = body?.lengths === undefined ? undefined : [...body.lengths];
  const bytes = body === undefined ? undefined : [...copySlices([body.data])];
  return JSON.parse(JSON.stringify({ ...rest, bytes, lengths }));
}
