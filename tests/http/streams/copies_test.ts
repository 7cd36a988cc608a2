/** What the routes for drafts, states and prefixes show and accept. `ursulactl` is their only client. */

import assert from "node:assert/strict";
import { PERMISSIONS } from "../../../http/auth/stream_permissions.ts";
import { COPY_DRAFT, COPY_PATHS, type CopyStep } from "../../../protocol/mod.ts";
import { beginExport } from "../../fixtures/parking.ts";
import { bearer } from "../../fixtures/tokens.ts";
import { isLong } from "../../long.ts";
import { GuardedNode } from "../guarded_node.ts";

const JSON_TYPE = { "content-type": "application/json" };
const KIM = "/users/kim%2Fa";
const FOLDERS = ["other/x/", "users/kim/", "users/kimberly/"];
const MESSAGE = { at_ms: 5, index: 1, key: "k", sender: "ada", body: btoa("[3,4]") };
const PRODUCER = { id: "p", epoch: 1, seq: 2 };
const LETTER = { from: 0, to: 2, retried: true, replay: false, incarnation: "s.0.2", offset: 9 };
const CURSOR = { subscription: "users/kim", position: 2, letters: [LETTER], adopted: [2] };
const SEGMENT = { incarnation: "s.0.1", shift: 0, to: 4 };

async function given() {
  const node = await GuardedNode.start();
  node.allow({
    reader: { scopes: ["read"], buckets: ["users"] },
    bucket: { scopes: ["read", "write"], buckets: ["users"] },
    small: { scopes: ["read", "write"], buckets: ["users"], limits: { bucket_bytes: 10_000 } },
    folder: { streams: { "users/kim/**": PERMISSIONS } },
    ...Object.fromEntries(
      PERMISSIONS.map((permission) => [`no-${permission}`, {
        streams: { "users/**": PERMISSIONS.filter((one) => one !== permission) },
      }]),
    ),
  });
  for (const bucket of ["/users", "/other"]) await node.prepare("PUT", bucket);
  const send = (token: string, method: string, path: string, body?: string, headers = {}) =>
    node.read({ method, path, body, headers: { ...JSON_TYPE, ...bearer(token), ...headers } });
  const get = async (token: string, path: string) =>
    JSON.parse((await send(token, "GET", path)).text);
  /** Sends the first step of a new draft, and returns the status. */
  const step = async (token: string, path: string, more: object, messages = "[1,2]") => {
    await node.prepare("DELETE", `${path}/copy-draft`);
    const { headers } = await node.prepare("PUT", `${path}/copy-draft`, JSON_TYPE);
    const first = {
      incarnation: headers.get("stream-incarnation"),
      revision: 0,
      tail: 0,
      progress: "1",
      note: "",
    };
    const body = `${JSON.stringify({ ...first, ...more })}\n${messages}`;
    return (await send(token, "POST", `${path}/copy-state`, body, { [COPY_DRAFT]: "true" })).status;
  };
  /** Creates a held subscription for a folder, with the folder's name. */
  const subscribe = async (folder: string) => {
    const [bucket, name] = folder.split("/");
    const settings = {
      type: "pull-wake",
      pattern: `${name}/*`,
      wake_stream: `${name}/own/wakes`,
      concurrency: 9,
      dead_letter_stream: `${name}/own/dead`,
    };
    const headers = { ...JSON_TYPE, "stream-copy-of": `7 ${"0".repeat(64)} source` };
    await node.prepare(
      "PUT",
      `/${bucket}/__ds/subscriptions/${name}`,
      headers,
      JSON.stringify(settings),
    );
  };
  /** A replica that gets a RaftSnapshot must be able to read it. */
  const checkExports = async () => {
    for (const { state } of node.given.groups) {
      const hash = state.stateHash(), copy = await beginExport(state)();
      assert.equal(copy.stateHash(), hash);
    }
  };
  return {
    node,
    send,
    get,
    step,
    subscribe,
    checkExports,
    [Symbol.asyncDispose]: () => node[Symbol.asyncDispose](),
  };
}

Deno.test("a token only sees and releases the copies in its bucket or folder", async () => {
  await using site = await given();
  const { send, get, step } = site;
  const { cursor } = await get("all", COPY_PATHS.changes);
  const transfer = JSON.stringify({ kind: "restore", from: "", source: "backup" });
  for (const folder of FOLDERS) {
    await site.subscribe(folder);
    const cursors = [{ ...CURSOR, subscription: folder.slice(0, -1) }];
    assert.equal(
      await step("all", `/${folder.slice(0, -1)}%2Fa`, {
        cursors,
        scheduled: [MESSAGE],
        publish: {},
      }),
      204,
    );
    await send("all", "PUT", `${COPY_PATHS.transfers}?prefix=${folder}`, transfer);
  }
  const visible = {
    all: FOLDERS,
    bucket: FOLDERS.slice(1),
    reader: FOLDERS.slice(1),
    folder: ["users/kim/"],
  };
  for (const [token, folders] of Object.entries(visible)) {
    for (const path of [COPY_PATHS.changes, COPY_PATHS.transfers, COPY_PATHS.subscriptions]) {
      for (const prefix of ["", "users/", ...FOLDERS]) {
        const { text } = await send(token, "GET", `${path}?prefix=${prefix}&after=${cursor}`);
        assert.deepEqual(
          FOLDERS.filter((one) => text.includes(one)),
          folders.filter((one) => one.startsWith(prefix)),
          `${token} ${path} ${prefix}`,
        );
      }
    }
    const { text } = await send(token, "GET", "/__ursula/metrics");
    assert.deepEqual(FOLDERS.filter((one) => text.includes(one) && !folders.includes(one)), []);
  }
  const refused = {
    reader: ["users/"],
    "no-manage": ["users/kim/"],
    bucket: ["", "other/"],
    folder: ["", "users/", "users/kimberly/"],
  };
  for (const [token, prefixes] of Object.entries(refused)) {
    for (const prefix of prefixes) {
      for (
        const [method, name] of [
          ["POST", "resume"],
          ["PUT", "transfers"],
          ["DELETE", "transfers"],
        ] as const
      ) {
        const { status } = await send(
          token,
          method,
          `${COPY_PATHS[name]}?prefix=${prefix}`,
          transfer,
        );
        assert.equal(status, 403, `${token} ${method} ${prefix}`);
      }
    }
  }
  assert.equal((await send("bucket", "POST", `${COPY_PATHS.resume}?prefix=users/kim`)).status, 400);
  assert.equal(
    (await send("folder", "POST", `${COPY_PATHS.resume}?prefix=users/kim/`)).status,
    200,
  );
  assert.deepEqual(await get("all", COPY_PATHS.resume), {
    subscriptions: 2,
    streams: 2,
    messages: 2,
  });
  const { transfers, warnings } = await get("all", "/__ursula/metrics");
  assert.equal(transfers.length, 3);
  assert.match(JSON.stringify(warnings), /holds 2 subscriptions and the jobs of 2 streams/);
});

Deno.test("only a token that may manage a stream gets its producers and senders", async () => {
  await using site = await given();
  await site.step("all", KIM, { producers: [PRODUCER], scheduled: [MESSAGE], publish: {} });
  for (
    const [token, isShown] of Object.entries({
      bucket: true,
      folder: true,
      reader: false,
      "no-manage": false,
    })
  ) {
    const { stream: { work, scheduled: [{ sender, body }] } } = await site.get(
      token,
      `${KIM}/copy-state?since=0`,
    );
    assert.deepEqual(
      [work?.producers, sender],
      isShown ? [[PRODUCER], "ada"] : [undefined, undefined],
      token,
    );
    assert.equal(body, MESSAGE.body);
  }
});

Deno.test("a step needs the permissions for all that it does", async () => {
  await using site = await given();
  const rows: [string, Partial<CopyStep>][] = [
    ["close", { closed: true }],
    ["subscribe", { cursors: [CURSOR] }],
    ["subscribe", { lineage: [SEGMENT] }],
    ["delete", { scheduled: [MESSAGE] }],
    ["delete", { cancelled: [MESSAGE] }],
    ["delete", { publish: { replaces: { incarnation: "a", tail: 0, written_ms: 0 } } }],
    ["create", { publish: {} }],
  ];
  for (const [permission, more] of rows) {
    assert.equal(await site.step(`no-${permission}`, KIM, {}), 204);
    assert.equal(await site.step(`no-${permission}`, KIM, more), 403, JSON.stringify(more));
  }
});

Deno.test("a step only moves the cursors of subscriptions that its token may use", async () => {
  await using site = await given();
  const settings = JSON.stringify({ type: "pull-wake", pattern: "**", wake_stream: "wakes" });
  await site.node.prepare("PUT", "/users/__ds/subscriptions/all", JSON_TYPE, settings);
  const more = { cursors: [{ ...CURSOR, subscription: "users/all" }] };
  assert.deepEqual(
    [await site.step("folder", KIM, more), await site.step("bucket", KIM, more)],
    [403, 204],
  );
});

Deno.test("a draft is invisible, but counts for the quota until it is discarded", async () => {
  await using site = await given();
  const { send, step, node: { given: { clock } } } = site,
    large = JSON.stringify(["x".repeat(6_000)]);
  assert.equal(await step("small", KIM, {}, large), 204);
  assert.equal((await send("all", "GET", KIM)).status, 404);
  assert.equal((await send("all", "GET", `${KIM}%00`)).status, 400);
  assert.doesNotMatch((await send("all", "GET", "/users/streams")).text, /kim/);
  await clock.run(30_000);
  assert.equal(await step("small", "/users/b", {}, large), 507);
  assert.equal((await send("small", "DELETE", `${KIM}/copy-draft`)).status, 204);
  await clock.run(30_000);
  assert.equal(await step("small", "/users/b", {}, large), 204);
});

Deno.test("a step is refused if it has what no stream can have", async () => {
  await using site = await given();
  const rows = {
    "a long id of a recovery": { lineage: [{ ...SEGMENT, recovery: "a".repeat(17) }] },
    "an owner that fits no header": { inputs: [{ input: "a/b", position: "1~a", owner: "/a\nb" }] },
    "a lineage that fits no record": {
      lineage: Array(1_024).fill({ ...SEGMENT, incarnation: "é".repeat(2_048) }),
    },
    "a scheduled message without data": { scheduled: [{ ...MESSAGE, body: btoa("[]") }] },
    "two lifetimes": { publish: { ttl: 5, expires_ms: 8e15 } },
  };
  for (const [name, more] of Object.entries(rows)) {
    const status = await site.step("all", KIM, more);
    await site.checkExports();
    assert.equal(status, 400, name);
  }
});

Deno.test("a step is refused if its first line grows beyond the limit in the log", async () => {
  await using site = await given();
  // Each of these bytes takes six in JSON.
  const scheduled = Array(100).fill({ ...MESSAGE, body: btoa("\0".repeat(30_000)) });
  const step = { incarnation: "a", revision: 0, tail: 0, progress: "1", note: "", scheduled };
  const headers = { "content-type": "application/octet-stream" };
  const { status } = await site.send(
    "all",
    "POST",
    `${KIM}/copy-state`,
    JSON.stringify(step),
    headers,
  );
  assert.equal(status, 413);
});

const ODD_NUMBERS = [Number.MAX_SAFE_INTEGER, ...isLong ? [0, 1, -1, 8.64e15, -8.64e15] : []];
const ODD_TEXTS = ["ж/\n\0", ...isLong ? ["", "\ud800", "é/".repeat(500)] : []];

/** Yields the value with one of its numbers or texts replaced. */
function* damaged(value: unknown): Generator<unknown> {
  if (typeof value === "number") yield* ODD_NUMBERS;
  else if (typeof value === "string") yield* ODD_TEXTS;
  else {
    for (const [name, part] of Object.entries(value ?? {})) {
      for (const other of damaged(part)) {
        yield Object.assign(structuredClone(value ?? {}), { [name]: other });
      }
    }
  }
}

Deno.test("no value in a step breaks later requests or exports", async () => {
  await using site = await given();
  const { node, send } = site, subscription = "/users/__ds/subscriptions/kim";
  const whole = {
    progress: "1",
    note: "n",
    seq: "s",
    times: [1, 5],
    lineage: [SEGMENT],
    producers: [PRODUCER],
    inputs: [{ input: "users/in", position: "1" }],
    scheduled: [MESSAGE],
    cursors: [CURSOR],
    publish: { ttl: 60, max_age: 2e9, max_bytes: 99 },
  };
  const closing = { closed: true, closed_by: PRODUCER, publish: { expires_ms: 4e12 } };
  const statuses = new Set<number>();
  for (const more of [...damaged(whole), ...damaged(closing)]) {
    for (const path of [KIM, subscription]) await node.prepare("DELETE", path);
    await site.subscribe("users/kim/");
    const status = await site.step("all", KIM, more ?? {});
    statuses.add(status);
    if (status !== 204) continue;
    const check = async (method: string, path: string, body?: string) => {
      const { status } = await send("all", method, path, body);
      assert.ok(status < 500, `${status} for ${path} after ${JSON.stringify(more)}`);
    };
    await site.checkExports();
    for (const end of ["", "/later", "/copy", "/copy/-1", "/copy-state?since=0"]) {
      await check("GET", KIM + end);
    }
    await check("HEAD", `${KIM}?input=users/in`);
    await check("POST", COPY_PATHS.resume);
    await node.given.clock.run(200);
    await check("POST", `${subscription}/claim`, '{"worker":"a"}');
    for (const path of ["/users/streams", subscription, `${subscription}/failed`]) {
      await check("GET", path);
    }
    await site.checkExports();
  }
  assert.deepEqual([...statuses].sort(), [204, 400]);
});
