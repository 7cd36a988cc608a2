import assert from "node:assert/strict";
import { decodeCbor, encodeCbor } from "./cbor.ts";
import { bodyOf, decode, encodeHeader } from "./codec.ts";
import { type Command, isCommand } from "../commands.ts";
import { copySlices, sliceOf } from "../hot/log.ts";
import type { Body } from "../types.ts";

/** Group time of all these entries. */
const STAMP_MS = 1_763_700_000_123;

const object = { number: 7, term: 3, length: 300 };
const range = { key: "demo/a", incarnation: "f.0.1", from: 0, to: 256, at: 9 };

const backlog = { id: "demo/w", version: 5, since: 6 };
const settings = {
  fold: "yjs",
  contentType: "text/plain",
  takes: "bytes",
  storeEvery: 9,
  trims: true,
} as const;

/** Payloads for every kind of command. Journals and other nodes use this format. */
const entries: [name: string, command: Command, payload: string][] = [
  [
    "create",
    { type: "create", key: "demo/a", closed: false },
    "0016870101fb4279aa4b6457b0006664656d6f2f61f60000",
  ],
  [
    "create that asks for everything",
    {
      type: "create",
      key: "demo/h\u00e9",
      contentType: "application/json",
      ttlSeconds: 60,
      expiresAtMs: 1_763_700_060_000,
      closed: true,
      body: body("1,22,", [2, 3]),
      fork: {
        source: "demo/a",
        offset: 3,
        subOffset: 1,
        proof: { incarnation: "f.0.1", anchor: 3, end: 5 },
      },
      reservation: { home: 7, token: 99, deadlineMs: 1_763_700_030_000 },
      producer: { id: "p", epoch: 1, seq: 70_000 },
      streamSeq: "s",
    },
    "005e8d0101fb4279aa4b6457b0006864656d6f2f68c3a9706170706c69636174696f6e2f6a736f6e0102183cfb4279aa4b72f60000846664656d6f2f6103018365662e302e31030583071863fb4279aa4b6ba30000836170011a0001117061730203312c32322c",
  ],
  ["create with Stream-Seq alone", {
    type: "create",
    key: "demo/a",
    closed: false,
    streamSeq: "s",
  }, "001d8d0101fb4279aa4b6457b0006664656d6f2f61f60000f6f6f6f6f66173"],
  ["create with a producer", {
    type: "create",
    key: "demo/a",
    contentType: "text/plain",
    closed: false,
    body: body("x"),
    producer: { id: "p", epoch: 0, seq: 0 },
  }, "00298c0101fb4279aa4b6457b0006664656d6f2f616a746578742f706c61696e0000f6f6f6f6836170000078"],
  ["create that replaces a stream", {
    type: "create",
    key: "demo/a",
    closed: false,
    producer: { id: "p", epoch: 1, seq: 0 },
    replaces: true,
  }, "0023900101fb4279aa4b6457b0006664656d6f2f61f60000f6f6f6f68361700100f6f6f601"],
  ["create that expired before 1970", {
    type: "create",
    key: "demo/a",
    closed: false,
    expiresAtMs: -5,
  }, "0018890101fb4279aa4b6457b0006664656d6f2f61f60000f624"],
  ["fork of the tail", {
    type: "create",
    key: "demo/b",
    closed: false,
    fork: { source: "demo/a", subOffset: 0 },
  }, "00228a0101fb4279aa4b6457b0006664656d6f2f62f60000f6f6836664656d6f2f61f600"],
  [
    "fork with a reservation",
    {
      type: "create",
      key: "demo/b",
      contentType: "text/plain",
      ttlSeconds: 60,
      closed: false,
      fork: { source: "demo/a", offset: 3, subOffset: 1 },
      reservation: { home: 7, token: 99, deadlineMs: 1000 },
      body: body("x"),
    },
    "00348b0101fb4279aa4b6457b0006664656d6f2f626a746578742f706c61696e0000183cf6836664656d6f2f610301830718631903e878",
  ],
  ["proven fork", {
    type: "create",
    key: "demo/b",
    closed: false,
    fork: {
      source: "demo/a",
      subOffset: 1,
      proof: { incarnation: "f.0.1", anchor: 3, end: 5 },
    },
  }, "002b8a0101fb4279aa4b6457b0006664656d6f2f62f60000f6f6846664656d6f2f61f6018365662e302e310305"],
  ["append", {
    type: "append",
    key: "demo/hello",
    contentType: "text/plain",
    body: body("hi"),
    closed: false,
  }, "0023860102fb4279aa4b6457b0006a64656d6f2f68656c6c6f6a746578742f706c61696e006869"],
  [
    "append of several messages",
    {
      type: "append",
      key: "demo/a",
      contentType: "application/json",
      body: body("1,22,", [2, 3]),
      closed: false,
    },
    "0026870102fb4279aa4b6457b0006664656d6f2f61706170706c69636174696f6e2f6a736f6e00020203312c32322c",
  ],
  [
    "append that asks for everything",
    {
      type: "append",
      key: "demo/h\u00e9",
      contentType: "application/json",
      body: body("1,22,", [2, 3]),
      closed: true,
      producer: { id: "p", epoch: 1, seq: 70_000 },
      streamSeq: "s",
      ifMatch: 5_000_000_000,
      incarnation: "f.0.1",
    },
    "00418d0102fb4279aa4b6457b0006864656d6f2f68c3a9706170706c69636174696f6e2f6a736f6e01026170011a000111706173fb41f2a05f2000000065662e302e310203312c32322c",
  ],
  ["append with a producer", {
    type: "append",
    key: "demo/a",
    body: body("x"),
    closed: false,
    producer: { id: "p", epoch: 0, seq: 0 },
  }, "001a8a0102fb4279aa4b6457b0006664656d6f2f61f600006170000078"],
  ["append with Stream-Seq", {
    type: "append",
    key: "demo/a",
    body: body("x"),
    closed: false,
    streamSeq: "s",
  }, "001b8b0102fb4279aa4b6457b0006664656d6f2f61f60000f60000617378"],
  ["append with If-Match", {
    type: "append",
    key: "demo/a",
    body: body("x"),
    closed: false,
    ifMatch: 0,
  }, "001b8c0102fb4279aa4b6457b0006664656d6f2f61f60000f60000f60078"],
  ["append to an incarnation", {
    type: "append",
    key: "demo/a",
    body: body("x"),
    closed: false,
    incarnation: "f.0.1",
  }, "00218d0102fb4279aa4b6457b0006664656d6f2f61f60000f60000f6f665662e302e3178"],
  [
    "append with the output for another stream",
    {
      type: "append",
      key: "demo/a",
      body: body("x"),
      closed: false,
      input: { input: "demo/b", from: "-1", to: "9~f.0.1" },
    },
    "002f8e0102fb4279aa4b6457b0006664656d6f2f61f60000f60000f6f6f6836664656d6f2f62622d3167397e662e302e3178",
  ],
  [
    "close",
    { type: "append", key: "demo/a", closed: true },
    "0015860102fb4279aa4b6457b0006664656d6f2f61f601",
  ],
  ["delete", { type: "delete", key: "demo/a" }, "0013840103fb4279aa4b6457b0006664656d6f2f61"],
  [
    "delete of an incarnation",
    { type: "delete", key: "demo/a", incarnation: "f.0.1" },
    "0019850103fb4279aa4b6457b0006664656d6f2f6165662e302e31",
  ],
  [
    "touch",
    { type: "touch", keys: ["demo/a", "demo/b"] },
    "001b840104fb4279aa4b6457b000826664656d6f2f616664656d6f2f62",
  ],
  ["expire", { type: "expire", keys: ["demo/a"] }, "0014840105fb4279aa4b6457b000816664656d6f2f61"],
  [
    "intend_bucket",
    { type: "intend_bucket", bucket: "demo", action: "create" },
    "0018850106fb4279aa4b6457b0006464656d6f66637265617465",
  ],
  [
    "set_bucket",
    { type: "set_bucket", bucket: "demo", phase: "open", version: 2 },
    "0017860107fb4279aa4b6457b0006464656d6f646f70656e02",
  ],
  [
    "settle_bucket",
    { type: "settle_bucket", bucket: "demo", phase: "closed", version: 2 },
    "0019860108fb4279aa4b6457b0006464656d6f66636c6f73656402",
  ],
  [
    "reserve",
    { type: "reserve", key: "demo/b", target: 3, deadlineMs: 1000 },
    "0017860109fb4279aa4b6457b0006664656d6f2f62031903e8",
  ],
  [
    "link",
    { type: "link", key: "demo/b", token: 9 },
    "001485010afb4279aa4b6457b0006664656d6f2f6209",
  ],
  [
    "unlink",
    { type: "unlink", key: "demo/b", token: 9 },
    "001485010bfb4279aa4b6457b0006664656d6f2f6209",
  ],
  [
    "forget_unlink",
    { type: "forget_unlink", key: "demo/b", token: 9 },
    "001485010cfb4279aa4b6457b0006664656d6f2f6209",
  ],
  [
    "flush",
    { type: "flush", object, ranges: [range, { ...range, key: "demo/b", at: 270 }] },
    "001186010dfb4279aa4b6457b000070319012c82856664656d6f2f6165662e302e310019010009856664656d6f2f6265662e302e310019010019010e",
  ],
  [
    "repack",
    {
      type: "repack",
      object,
      sources: [5, 6],
      ranges: [{ ...range, rowBytes: 4 }, { ...range, key: "demo/b", rowBytes: 0 }],
    },
    "001186010efb4279aa4b6457b000070319012c83820506866664656d6f2f6165662e302e31001901000904866664656d6f2f6265662e302e31001901000900",
  ],
  [
    "condemn",
    { type: "condemn", below: 5, numbers: [9, 300] },
    "000d84010ffb4279aa4b6457b00005820919012c",
  ],
  [
    "condemn of all below",
    { type: "condemn", below: 5, numbers: [] },
    "000d84010ffb4279aa4b6457b0000580",
  ],
  ["forget", { type: "forget", numbers: [4, 9] }, "000c830110fb4279aa4b6457b000820409"],
  [
    "stage",
    { type: "stage", object, at: 5, body: body("x") },
    "0012870111fb4279aa4b6457b000070319012c0578",
  ],
  ["publish", {
    type: "publish",
    key: "demo/a",
    offset: 5,
    contentType: "text/plain",
    object,
    digest: "d",
  }, "00268a0112fb4279aa4b6457b0006664656d6f2f61056a746578742f706c61696e070319012c6164"],
  [
    "proven publish of an incarnation",
    {
      type: "publish",
      key: "demo/a",
      incarnation: "f.0.1",
      offset: 5,
      contentType: "text/plain",
      object,
      digest: "d",
      provenIn: "f.0.1",
    },
    "00328c0112fb4279aa4b6457b0006664656d6f2f61056a746578742f706c61696e070319012c616465662e302e3165662e302e31",
  ],
  ["publish by a client", {
    type: "publish",
    key: "demo/a",
    offset: 5,
    contentType: "text/plain",
    object,
    digest: "d",
    byClient: true,
  }, "00298d0112fb4279aa4b6457b0006664656d6f2f61056a746578742f706c61696e070319012c6164f6f601"],
  [
    "checkpoint",
    {
      type: "checkpoint",
      key: "demo/a",
      offset: 5,
      contentType: "text/plain",
      object,
      digest: "d",
      incarnation: "f.0.1",
      provenIn: "f.0.1",
      body: body("x"),
    },
    "00338c01183bfb4279aa4b6457b0006664656d6f2f61056a746578742f706c61696e070319012c616465662e302e3165662e302e3178",
  ],
  [
    "drop_checkpoint",
    { type: "drop_checkpoint", key: "demo/a", incarnation: "f.0.1" },
    "001a8501183cfb4279aa4b6457b0006664656d6f2f6165662e302e31",
  ],
  ["use_version 1", { type: "use_version", version: 1 }, "000d840113fb4279aa4b6457b00001"],
  ["use_version 2", { type: "use_version", version: 2 }, "000d840213fb4279aa4b6457b00002"],
  [
    "subscribe",
    {
      type: "subscribe",
      id: "demo/w",
      digest: "d",
      delivery: "webhook",
      pattern: "a/*",
      url: "https://a.test/",
      wakeStream: undefined,
      leaseMs: 30_000,
      description: "e",
      origin: "https://o.test",
      links: ["demo/a"],
    },
    "00468c0114fb4279aa4b6457b0006664656d6f2f77616467776562686f6f6b63612f2a6f68747470733a2f2f612e746573742ff619753061656e68747470733a2f2f6f2e74657374816664656d6f2f61",
  ],
  ["relink", {
    type: "relink",
    id: "demo/w",
    revision: 4,
    links: [{ key: "demo/a", linked: true }],
  }, "0014850115fb4279aa4b6457b0006664656d6f2f770481826664656d6f2f6101"],
  [
    "unsubscribe",
    { type: "unsubscribe", id: "demo/w" },
    "0013840116fb4279aa4b6457b0006664656d6f2f77",
  ],
  [
    "settle_subscription",
    { type: "settle_subscription", id: "demo/w", revision: 4 },
    "0014850117fb4279aa4b6457b0006664656d6f2f7704",
  ],
  [
    "report_pending",
    { type: "report_pending", group: 3, backlogs: [backlog] },
    "000e84011818fb4279aa4b6457b0000381836664656d6f2f770506",
  ],
  [
    "report_drained",
    { type: "report_drained", id: "demo/w", version: 5, group: 3, since: 6 },
    "001787011819fb4279aa4b6457b0006664656d6f2f77050306",
  ],
  ["lease", {
    type: "lease",
    id: "demo/w",
    action: "fail",
    generation: 2,
    wakeId: "w",
    delayMs: 1_000,
    problem: "p",
  }, "00228a01181afb4279aa4b6457b0006664656d6f2f77646661696c026177f61903e86170"],
  ["open_cursors", {
    type: "open_cursors",
    id: "demo/w",
    version: 5,
    revision: 4,
    home: 3,
    pattern: "a/*",
    links: ["demo/a"],
  }, "001b8801181bfb4279aa4b6457b0006664656d6f2f7705040363612f2a816664656d6f2f61"],
  [
    "close_cursors",
    { type: "close_cursors", id: "demo/w", revision: 4 },
    "00158501181cfb4279aa4b6457b0006664656d6f2f7704",
  ],
  [
    "mark_reported",
    { type: "mark_reported", backlogs: [backlog] },
    "000d8301181dfb4279aa4b6457b00081836664656d6f2f770506",
  ],
  [
    "offer_streams",
    { type: "offer_streams", id: "demo/w", version: 5, generation: 2, limit: 10 },
    "00178701181efb4279aa4b6457b0006664656d6f2f7705020a",
  ],
  ["ack", {
    type: "ack",
    id: "demo/w",
    version: 5,
    generation: 2,
    acks: [{ key: "demo/a", offset: 9 }],
  }, "00168601181ffb4279aa4b6457b0006664656d6f2f77050281826664656d6f2f6109"],
  [
    "set_signing_keys",
    { type: "set_signing_keys", version: 1, keys: "{}" },
    "001185011820fb4279aa4b6457b00001627b7d",
  ],
  ["resume", { type: "resume", beside: "life" }, "001284011821fb4279aa4b6457b000646c696665"],
  [
    "fold",
    { type: "fold", key: "demo/a", incarnation: "f.0.1", settings, body: body("m") },
    "003286011822fb4279aa4b6457b0006664656d6f2f6165662e302e318563796a736a746578742f706c61696e65627974657309016d",
  ],
  [
    "fold that ends",
    { type: "fold", key: "demo/a", body: undefined },
    "001484011822fb4279aa4b6457b0006664656d6f2f61",
  ],
  [
    "fold_bucket",
    { type: "fold_bucket", bucket: "demo", version: 5, settings, body: undefined },
    "002b86011823fb4279aa4b6457b0006464656d6f058563796a736a746578742f706c61696e6562797465730901",
  ],
  [
    "settle_fold",
    { type: "settle_fold", bucket: "demo", version: 5 },
    "001385011824fb4279aa4b6457b0006464656d6f05",
  ],
  ["store_state", {
    type: "store_state",
    key: "demo/a",
    incarnation: "f.0.1",
    fold: 10,
    origin: 8,
    position: 9,
    object,
    digest: "d",
  }, "00248c011825fb4279aa4b6457b0006664656d6f2f6165662e302e310a0809070319012c6164"],
  ["fail_fold", {
    type: "fail_fold",
    key: "demo/a",
    incarnation: "f.0.1",
    fold: 10,
    origin: 8,
    position: 9,
    reason: "trapped",
    detail: "e",
  }, "00278a011826fb4279aa4b6457b0006664656d6f2f6165662e302e310a080967747261707065646165"],
  ["fail_fold with its memory", {
    type: "fail_fold",
    key: "demo/a",
    incarnation: "f.0.1",
    fold: 10,
    origin: 8,
    position: 9,
    reason: "trapped",
    detail: "e",
    memoryMib: 7,
  }, "00288b011826fb4279aa4b6457b0006664656d6f2f6165662e302e310a08096774726170706564616507"],
  ["relink_cursors", {
    type: "relink_cursors",
    id: "demo/w",
    version: 5,
    since: 3,
    revision: 4,
    links: [{ key: "demo/a", linked: true }],
  }, "001787011827fb4279aa4b6457b0006664656d6f2f7705030481826664656d6f2f6101"],
  ["retry_fold", {
    type: "retry_fold",
    key: "demo/a",
    incarnation: "f.0.1",
    fold: 10,
    origin: 8,
    position: 9,
  }, "001d88011831fb4279aa4b6457b0006664656d6f2f6165662e302e310a0809"],
  ["append for later", {
    type: "append",
    key: "demo/a",
    closed: false,
    later: {
      ms: 600_000,
      isDelay: true,
      messageKey: "k",
      isHeld: false,
      sender: "s",
      mayDelete: true,
    },
  }, "002a8f0102fb4279aa4b6457b0006664656d6f2f61f60000f60000f6f6f6f6861a000927c001616b00617301"],
  ["close that delivers", {
    type: "append",
    key: "demo/a",
    closed: true,
    due: { dateMs: 5, jump: { afterMs: 6, toMs: 7, afterIndex: 8 } },
  }, "0027930102fb4279aa4b6457b0006664656d6f2f61f60100f60000f6f6f6f6f6f6f6f6820583060708"],
  [
    "fold with decimal strings",
    {
      type: "fold",
      key: "demo/a",
      settings: {
        fold: "totals-by-key",
        contentType: "a/b",
        takes: "json",
        storeEvery: 9,
        trims: false,
        decimalStrings: true,
      },
    },
    "003186011822fb4279aa4b6457b0006664656d6f2f61f6876d746f74616c732d62792d6b657963612f62646a736f6e0900f601",
  ],
  [
    "deliver",
    { type: "deliver", messages: [{ atMs: 5, index: 7 }, { atMs: 6, index: 2 }] },
    "000d83011832fb4279aa4b6457b00082820507820602",
  ],
  [
    "deliver with streams",
    { type: "deliver", messages: [{ atMs: 5, index: 7, stream: 3 }] },
    "000d83011832fb4279aa4b6457b0008183050703",
  ],
  ["cancel_message", {
    type: "cancel_message",
    key: "demo/a",
    incarnation: "i",
    messageKey: "k",
    id: { atMs: 5, index: 7 },
    sender: "s",
    mayDelete: false,
  }, "001e89011833fb4279aa4b6457b0006664656d6f2f616169616b820507617300"],
  ["begin_copy", {
    type: "begin_copy",
    key: "demo/a",
    position: 9,
    progress: "p",
    base: {
      object: { number: 3, term: 2, length: 5 },
      digest: "d",
      contentType: "a/b",
      state: { fold: "yjs", position: 12 },
    },
  }, "002888011834fb4279aa4b6457b0006664656d6f2f61f609617086030205616463612f628263796a730c"],
  [
    "append of a copy",
    { type: "append", key: "demo/a", closed: true, isQuiet: true },
    "001f900102fb4279aa4b6457b0006664656d6f2f61f60100f60000f6f6f6f6f601",
  ],
  ["resize", { type: "resize", voters: 1, copies: 2 }, "000f85011830fb4279aa4b6457b0000102"],
  ["place", { type: "place", version: 7, table: "{}" }, "000e84011828fb4279aa4b6457b0000781627b7d"],
  [
    "create in a group that learns of the bucket",
    { type: "create", key: "demo/a", closed: false, admission: { group: 3, bucketVersion: 46 } },
    "00208e0101fb4279aa4b6457b0006664656d6f2f61f60000f6f6f6f6f6f68203182e",
  ],
  [
    "intend_bucket for a group",
    { type: "intend_bucket", bucket: "demo", action: "join", group: 3 },
    "0017860106fb4279aa4b6457b0006464656d6f646a6f696e03",
  ],
  [
    "relink that tells groups again",
    {
      type: "relink",
      id: "demo/w",
      revision: 5,
      again: true,
      links: [{ key: "demo/a", linked: true }],
    },
    "0015860115fb4279aa4b6457b0006664656d6f2f77050181826664656d6f2f6101",
  ],
  [
    "settle_subscription to some groups",
    { type: "settle_subscription", id: "demo/w", revision: 5, groups: [0, 3] },
    "0017860117fb4279aa4b6457b0006664656d6f2f7705820003",
  ],
  [
    "relink_cursors in a group that doesn't know the subscription",
    {
      type: "relink_cursors",
      id: "demo/w",
      version: 5,
      since: 0,
      revision: 6,
      home: 3,
      wakeStream: "demo/wakes",
      links: [{ key: "demo/a", linked: true }],
    },
    "002389011827fb4279aa4b6457b0006664656d6f2f77050006036a64656d6f2f77616b657381826664656d6f2f6101",
  ],
  [
    "open_cursors with several leases",
    {
      type: "open_cursors",
      id: "demo/w",
      version: 5,
      revision: 6,
      home: 3,
      parallel: { concurrency: 100, maxAttempts: 5, deadLetters: "demo/failures" },
      links: [],
    },
    "002b8a01181bfb4279aa4b6457b0006664656d6f2f77050603f6f6831864056d64656d6f2f6661696c7572657380",
  ],
  [
    "lease that replaces the worker's last one",
    {
      type: "lease",
      id: "demo/w",
      action: "claim",
      generation: 0,
      wakeId: "w",
      worker: "me",
      last: { generation: 7, group: 3, backlog: 9, over: 8, unused: true },
    },
    "00288b01181afb4279aa4b6457b0006664656d6f2f7765636c61696d006177626d65f6f6850703090801",
  ],
  [
    "ack of a failed event",
    {
      type: "ack",
      id: "demo/w",
      version: 5,
      generation: 7,
      end: { as: "failed", error: "no tea", until: 20 },
      acks: [{ key: "demo/a", offset: 10 }],
    },
    "00268701181ffb4279aa4b6457b0006664656d6f2f77050783666661696c6564666e6f207465611481826664656d6f2f610a",
  ],
  ["ack of a worker that goes on", {
    type: "ack",
    id: "demo/w",
    version: 5,
    generation: 7,
    end: { as: "done" },
    turn: 3,
    next: true,
    acks: [],
  }, "001f8a01181ffb4279aa4b6457b0006664656d6f2f7705078164646f6e65f6030180"],
  ["ack of a worker that begins", {
    type: "ack",
    id: "demo/w",
    version: 5,
    generation: 7,
    begun: true,
    acks: [],
  }, "00188801181ffb4279aa4b6457b0006664656d6f2f770507f60180"],
  [
    "end_pauses",
    { type: "end_pauses", id: "demo/w", version: 5 },
    "001585011829fb4279aa4b6457b0006664656d6f2f7705",
  ],
  [
    "give_up",
    {
      type: "give_up",
      id: "demo/w",
      version: 5,
      key: "demo/a",
      incarnation: "f.1",
      from: 1,
      to: 2,
    },
    "00228901182afb4279aa4b6457b0006664656d6f2f77056664656d6f2f6163662e310102",
  ],
  [
    "create with limits",
    {
      type: "create",
      key: "demo/a",
      closed: false,
      retention: { maxAgeSeconds: 604_800, maxBytes: 1_000 },
    },
    "00268f0101fb4279aa4b6457b0006664656d6f2f61f60000f6f6f6f6f6f6f6821a00093a801903e8",
  ],
  [
    "intend_bucket with limits",
    { type: "intend_bucket", bucket: "demo", action: "retain", retention: { maxAgeSeconds: 0 } },
    "001b870106fb4279aa4b6457b0006464656d6f6672657461696ef68100",
  ],
  [
    "set_bucket with limits",
    {
      type: "set_bucket",
      bucket: "demo",
      phase: "open",
      version: 9,
      retention: { maxBytes: 1_000 },
    },
    "001c870107fb4279aa4b6457b0006464656d6f646f70656e0982f61903e8",
  ],
  [
    "retain",
    { type: "retain", key: "demo/a", incarnation: "f.0.1", retention: { maxBytes: 1_000 } },
    "001f8601182bfb4279aa4b6457b0006664656d6f2f6165662e302e3182f61903e8",
  ],
  [
    "trim",
    { type: "trim", cuts: [{ key: "demo/a", incarnation: "f.0.1", to: 256 }] },
    "000d8301182cfb4279aa4b6457b00081836664656d6f2f6165662e302e31190100",
  ],
  [
    "promote",
    { type: "promote", cuts: [{ key: "demo/a", incarnation: "f.0.1", to: 256 }] },
    "000d8301183afb4279aa4b6457b00081836664656d6f2f6165662e302e31190100",
  ],
  [
    "configure",
    {
      type: "configure",
      id: "demo/w",
      revision: 6,
      digest: "d",
      url: "https://h",
      leaseMs: 1_000,
      parallel: { concurrency: 1 },
    },
    "00278a01182dfb4279aa4b6457b0006664656d6f2f770661646968747470733a2f2f681903e8f68101",
  ],
  [
    "backfill",
    { type: "backfill", id: "demo/w", version: 5, mark: 7 },
    "00168601182efb4279aa4b6457b0006664656d6f2f770507",
  ],
  [
    "subscribe since a time",
    {
      type: "subscribe",
      id: "demo/w",
      digest: "d",
      delivery: "webhook",
      leaseMs: 1_000,
      origin: "http://h",
      past: 5,
      links: [],
    },
    "00308f0114fb4279aa4b6457b0006664656d6f2f77616467776562686f6f6bf6f6f61903e8f668687474703a2f2f68f6f60580",
  ],
  [
    "retry",
    {
      type: "retry",
      id: "demo/w",
      version: 5,
      events: [{ key: "demo/a", incarnation: "f.1", from: 1, until: 2 }],
    },
    "00158501182ffb4279aa4b6457b0006664656d6f2f770581846664656d6f2f6163662e310102",
  ],
  [
    "create a draft",
    { type: "create", key: "demo/a\0", closed: false },
    "0017870101fb4279aa4b6457b0006764656d6f2f6100f60000",
  ],
  [
    "copy_step",
    {
      type: "copy_step",
      key: "demo/a\0",
      contentType: "text/plain",
      body: body("{}abc", [2, 1, 2]),
    },
    "002186011837fb4279aa4b6457b0006764656d6f2f61006a746578742f706c61696e030201027b7d616263",
  ],
  [
    "copy_step without messages",
    { type: "copy_step", key: "demo/a", contentType: "text/plain", body: body("{}") },
    "002086011837fb4279aa4b6457b0006664656d6f2f616a746578742f706c61696e007b7d",
  ],
  [
    "resume_copies",
    { type: "resume_copies", prefix: "demo/", subscriptions: ["demo/w"] },
    "001384011838fb4279aa4b6457b0006564656d6f2f816664656d6f2f77",
  ],
  [
    "record_transfer",
    { type: "record_transfer", id: "copy demo/", json: "{}" },
    "001b85011839fb4279aa4b6457b0006a636f70792064656d6f2f627b7d",
  ],
  [
    "record_transfer that removes",
    { type: "record_transfer", id: "copy demo/" },
    "001884011839fb4279aa4b6457b0006a636f70792064656d6f2f",
  ],
  [
    "subscribe as a copy",
    {
      type: "subscribe",
      id: "demo/w",
      digest: "d",
      delivery: "webhook",
      leaseMs: 1_000,
      origin: "http://h",
      links: [],
      copy: { of: "s", generation: 7 },
    },
    "0034900114fb4279aa4b6457b0006664656d6f2f77616467776562686f6f6bf6f6f61903e8f668687474703a2f2f68f6f6f68261730780",
  ],
  [
    "subscribe that adopts",
    {
      type: "subscribe",
      id: "demo/w",
      digest: "d",
      delivery: "webhook",
      leaseMs: 1_000,
      origin: "http://h",
      links: [],
      adopts: 5,
    },
    "0032910114fb4279aa4b6457b0006664656d6f2f77616467776562686f6f6bf6f6f61903e8f668687474703a2f2f68f6f6f6f60580",
  ],
];

Deno.test("encodeHeader() returns the same bytes as earlier releases", () => {
  for (const [name, command, payload] of entries) {
    assert.equal(payloadOf(command).toHex(), payload, name);
  }
});

Deno.test("encodeHeader() encodes an append with long texts like earlier releases", () => {
  const streamSeq = "s".repeat(16 * 1024);
  const long = (more: Partial<Command>) => {
    const command = { type: "append", key: "demo/a", closed: false, ...more } as Command;
    return payloadOf(command).toHex().replace("73".repeat(streamSeq.length), "…");
  };
  assert.equal(
    long({ contentType: streamSeq }),
    "401b8a0102fb4279aa4b6457b0006664656d6f2f61794000…0000f60000",
  );
  assert.equal(
    long({ streamSeq }),
    "401c8b0102fb4279aa4b6457b0006664656d6f2f61f60000f60000794000…",
  );
  assert.equal(
    long({ streamSeq, body: body("1,22,", [2, 3]), closed: true, ifMatch: 1 }),
    "401d8c0102fb4279aa4b6457b0006664656d6f2f61f60102f60000794000…010203312c32322c",
  );
});

Deno.test("decode() reads the format of earlier releases", () => {
  for (const [name, command, payload] of entries) {
    const decoded = decodeAll(Uint8Array.fromHex(payload));
    assert.equal(decoded.stampMs, STAMP_MS, name);
    assert.deepEqual(plain(decoded.command), plain(command), name);
  }
});

Deno.test("decode() ignores additional fields of later releases", () => {
  const isOpen = ({ type }: Command) => type !== "append";
  for (const [name, command, payload] of entries.filter(([, command]) => isOpen(command))) {
    const bytes = Uint8Array.fromHex(payload);
    const end = 2 + (bytes[0] ?? 0) * 256 + (bytes[1] ?? 0);
    const fields = decodeCbor(bytes.slice(2, end)) as unknown[];
    // The maximum number of fields so far.
    while (fields.length < 3 + 14) fields.push(null);
    const header = encodeCbor([...fields, "new", [1, 2]]);
    const longer = [0, header.length, ...header, ...bytes.subarray(end)];
    const decoded = decodeAll(new Uint8Array(longer));
    assert.deepEqual(plain(decoded.command), plain(command), name);
  }
});

Deno.test("isCommand() accepts valid commands, and rejects them with an invalid field", () => {
  for (const [name, command] of entries) {
    assert.equal(isCommand(command), command.type !== "use_version", name);
    for (const field of Object.keys(command)) {
      if (field !== "body") {
        assert.ok(!isCommand({ ...command, [field]: [{}] }), `${name}: ${field}`);
      }
    }
  }
  for (const value of [undefined, null, "link", [], {}, { type: "toString" }]) {
    assert.ok(!isCommand(value));
  }
});

function body(text: string, lengths?: number[]): Body {
  const data = sliceOf(new TextEncoder().encode(text));
  return lengths === undefined ? { data } : { data, lengths };
}

function payloadOf(command: Command): Uint8Array {
  const header = encodeHeader(command, STAMP_MS);
  const data = bodyOf(command)?.data;
  return copySlices(data === undefined ? [sliceOf(header)] : [sliceOf(header), data]);
}

function decodeAll(bytes: Uint8Array) {
  return decode({ bytes }, 0, bytes.length);
}

/** Returns the body as text and lengths, without undefined fields. */
function plain(command: Command): unknown {
  const body = bodyOf(command);
  const { body: _, ...rest } = command as Command & { body?: unknown };
  const text = body && new TextDecoder().decode(copySlices([body.data]));
  return JSON.parse(JSON.stringify({ ...rest, text, lengths: body?.lengths && [...body.lengths] }));
}
