/**
 * The ways to fill a quota, for each row of the table of routes that isn't a read or a delete.
 *
 * @module
 */

import * as Y from "yjs";
import { formatOffset } from "../../protocol/mod.ts";
import { batchOf } from "../fixtures/batch.ts";
import { ASKING, locationIn } from "./guarded_node.ts";
import { Full, own, payload, type QuotaUser, SUBSCRIPTIONS, TEXT } from "./quota_user.ts";

/** A step that is repeated until it is refused. */
export interface Fill {
  /** How much each step makes the server keep, whether or not it can be read. */
  readonly bytes: number;
  readonly step: (user: QuotaUser, n: number) => Promise<unknown>;
}

type Fields = Record<string, string>;

const JSON_TYPE = { "content-type": "application/json" };
const BYTES = { "content-type": "application/octet-stream" };
const DATA = payload(4_000), NAME = payload(900), ID = payload(240);
const DOCUMENTS = "/v1/yjs/users/docs/kim";
const END = formatOffset(DATA.length);

const producer = (n: number): Fields => ({
  "producer-id": ID + n,
  "producer-epoch": "0",
  "producer-seq": "0",
});
const input = (n: number): Fields => ({ "stream-input": `users/kim/${NAME}${n} -1 ${END}~1` });
const forkOf = (name: string | number): Fields => ({ "stream-forked-from": own(name) });
const each = ({ length }: string, step: Fill["step"]): Fill => ({ bytes: length, step });

/** A request to a new stream in each step. @param shownAt where to read back what it stores */
function toNew(
  stored: string,
  method: string,
  suffix: string,
  headers: Fields,
  body?: string,
  shownAt = suffix,
): Fill {
  return each(stored, async (user, n) => {
    await user.send("PUT", own(n));
    user.unlisted.push(own(n) + shownAt);
    await user.send(method, own(n) + suffix, headers, body && body + n);
  });
}

/** A POST to the same stream in each step. */
function toSame(
  stored: string,
  suffix: string,
  headers: (n: number) => Fields,
  body?: string | Uint8Array<ArrayBuffer>,
): Fill {
  return each(stored, async (user, n) => {
    if (n === 0) await user.send("PUT", own("a"));
    user.unlisted.push(`${own("a")}/copy-state`);
    await user.send("POST", own("a") + suffix, { ...TEXT, ...headers(n) }, body);
  });
}

function copyStep(stored: string, isDraft: boolean, fields: object, messages: string[] = []): Fill {
  return each(stored, async (user, n) => {
    const { headers } = await user.send("PUT", own(n) + (isDraft ? "/copy-draft" : ""));
    const incarnation = headers.get("stream-incarnation"), path = `${own(n)}/copy-state`;
    const step = JSON.stringify({
      incarnation,
      revision: 0,
      tail: 0,
      progress: "1",
      note: "",
      ...fields,
    });
    const body = Uint8Array.from([...new TextEncoder().encode(`${step}\n`), ...batchOf(messages)]);
    user.unlisted.push(path);
    await user.send("POST", path, { ...TEXT, "stream-copy-draft": `${isDraft}` }, body);
  });
}

function subscribe(user: QuotaUser, n: number, settings: object = {}): Promise<unknown> {
  const all = { type: "pull-wake", wake_stream: "kim/wakes", streams: [], ...settings };
  user.unlisted.push(`${SUBSCRIPTIONS}/${n}`);
  return user.send("PUT", `${SUBSCRIPTIONS}/${n}`, JSON_TYPE, JSON.stringify(all));
}

function copyBase(base: string): Fill {
  const headers = {
    ...TEXT,
    "stream-copy-progress": "1",
    "stream-copy-start": "2",
    "stream-copy-base": base,
  };
  return toNew(DATA, "PUT", "/copy", headers, DATA, `/copy-base/${formatOffset(2)}`);
}

const FIXED = "changes numbers or short texts of something that is counted";
const PASSING = "is passed on, and not stored";

/** By row: its ways by name, or why repeating it stores no more and more. */
export const FILLS: Readonly<Record<string, string | Readonly<Record<string, Fill>>>> = {
  "PUT /{bucket}/{stream}": {
    "messages": each(DATA, (user, n) => user.send("PUT", own(n), TEXT, DATA)),
    "names": each(NAME, (user, n) => user.send("PUT", own(NAME + n))),
    "headers": each(
      ID.repeat(3),
      (user, n) =>
        user.send("PUT", own(n), {
          "content-type": `text/plain;a=${ID}`,
          "stream-seq": ID,
          ...producer(n),
        }),
    ),
    "producers of a stream that exists": each(
      ID,
      (user, n) => user.send("PUT", own("a"), producer(n)),
    ),
    "forks of a snapshot": each(DATA, async (user, n) => {
      user.unlisted.push(`${own(n)}/snapshot/${END}`);
      if (n > 0) return await user.send("PUT", own(n), forkOf(0));
      await user.send("PUT", own(n), TEXT, DATA);
      await user.send("PUT", `${own(n)}/snapshot/${END}`, TEXT, DATA);
    }),
    "forks of a checkpoint": each(DATA, async (user, n) => {
      user.unlisted.push(`${own(n)}/checkpoint`);
      if (n > 0) return await user.send("PUT", own(n), forkOf(0));
      await user.send("PUT", own(n), TEXT);
      await user.send("PUT", `${own(n)}/checkpoint/${formatOffset(0)}`, TEXT, DATA);
    }),
    "deleted sources of empty forks": each(DATA, async (user, n) => {
      await user.send("PUT", own(n), TEXT, DATA);
      await user.send("PUT", own(`${n}a`), { ...forkOf(n), "stream-fork-offset": formatOffset(0) });
      await user.send("DELETE", own(n));
    }),
    "trimmed sources of trimmed forks": each(DATA, async (user, n) => {
      await user.send("PUT", own(n), TEXT, DATA);
      await user.send("PUT", own(`${n}a`), forkOf(n));
      await user.send("PUT", own(`${n}b`), forkOf(`${n}a`));
      for (const name of [n, `${n}a`, `${n}b`]) {
        await user.send("PUT", `${own(name)}/snapshot/${END}`, TEXT, "x");
      }
    }),
  },
  "POST /{bucket}/{stream}": {
    "messages": toSame(DATA, "", () => ({}), DATA),
    "producers": toSame(ID, "", producer, "x"),
    "inputs": toSame(NAME, "", input),
    "Stream-Seq": toNew(ID, "POST", "", { ...TEXT, "stream-seq": ID }, "x", "/copy-state"),
    "closing writes": each(NAME, async (user, n) => {
      for (let name = 0; n === 0 && name < 100; name++) await user.send("PUT", own(name));
      user.unlisted.push(`${own(n)}/copy-state`);
      await user.send("POST", own(n), { "stream-closed": "true", ...input(n) });
    }),
  },
  "PATCH /{bucket}/{stream}": FIXED,
  "POST /{bucket}/{stream}/append-batch": {
    "messages": toSame(DATA, "/append-batch", () => ({}), batchOf([DATA])),
  },
  "PUT /{bucket}/{stream}/snapshot/{offset}": {
    "snapshots": toNew(DATA, "PUT", `/snapshot/${formatOffset(0)}`, TEXT, DATA),
    "content types": each(ID + ID, async (user, n) => {
      for (let name = 0; n === 0 && name < 150; name++) {
        await user.send("PUT", own(name), TEXT, "x");
      }
      await user.send("PUT", `${own(n)}/snapshot/${formatOffset(1)}`, {
        "content-type": `text/plain;a=${ID}${ID}`,
      }, "x");
    }),
  },
  "PUT /{bucket}/{stream}/checkpoint/{offset}": {
    "checkpoints": toNew(DATA, "PUT", `/checkpoint/${formatOffset(0)}`, TEXT, DATA, "/checkpoint"),
  },
  "PUT /{bucket}": "is for those who manage the bucket, and so set its quotas",
  "POST /{bucket}/{stream}/later": {
    "messages": toSame(DATA, "/later", () => ({ "stream-delay": "3600" }), DATA),
    "keys": toSame(
      ID,
      "/later",
      (n) => ({ "stream-delay": "3600", "stream-message-key": ID + n }),
      "x",
    ),
  },
  "PUT /{bucket}/{stream}/fold": {
    "modules": toNew(DATA, "PUT", "/fold", { "content-type": "application/wasm" }, `\0asm${DATA}`),
  },
  "PUT /{bucket}/{stream}/fold built-in": {
    "states of deleted messages": each(DATA, async (user, n) => {
      await user.send("PUT", own(n), JSON_TYPE, `"${DATA}"`);
      await user.send("PUT", `${own(n)}/fold`, JSON_TYPE, '{"builtin":"latest-by-key"}');
      await user.send("PATCH", own(n), { "stream-max-age": "1" });
      user.unlisted.push(`${own(n)}/state`);
      await user.node.given.clock.run(10_000);
    }),
  },
  "PUT /{bucket}/streams/fold": "a bucket has one module, and the states count with their streams",
  "PUT /{bucket}/streams/fold built-in": "the states count with their streams",
  "PUT /{bucket}/{stream}/copy": {
    "snapshots": copyBase("snapshot"),
    "states": copyBase("state 2 yjs"),
  },
  "POST /{bucket}/{stream}/copy": {
    "messages": toSame(
      DATA,
      "/copy",
      (n) => ({
        "stream-copy-progress": `${n}`,
        ...n > 0 && { "stream-copy-previous": `${n - 1}` },
      }),
      batchOf([DATA]),
    ),
  },
  "PUT /{bucket}/{stream}/copy-draft": {
    "names": each(NAME, (user, n) => user.send("PUT", `${own(NAME + n)}/copy-draft`)),
  },
  "POST /{bucket}/{stream}/copy-state": {
    "messages of drafts": copyStep(DATA, true, {}, [DATA]),
    "notes and writers": copyStep(NAME.repeat(4), false, {
      note: NAME,
      seq: NAME,
      producers: [{ id: NAME, epoch: 0, seq: 0 }],
      closed_by: { id: NAME, epoch: 0, seq: 0 },
    }),
    "lineages": copyStep(ID.repeat(10), false, {
      lineage: Array(20).fill({ incarnation: payload(ID.length / 2), shift: 0, to: 0 }),
    }),
    "senders of scheduled messages": copyStep(NAME + NAME, false, {
      scheduled: [{ at_ms: 1, index: 1, sender: NAME + NAME, body: "eA==" }],
    }),
  },
  "POST /__ursula/copy/resume": FIXED,
  "PUT /__ursula/copy/transfers": "the whole cluster keeps only the last thousand records",
  "POST /{bucket}/{stream}/signals/{channel}": PASSING,
  "PUT /v1/yjs/{bucket}/docs/{stream}": {
    "names": each(
      ID,
      (user, n) => user.send("PUT", `${DOCUMENTS}/${"x".repeat(ID.length)}${n}`, BYTES),
    ),
  },
  "PUT /v1/yjs/{bucket}/docs/{stream} ?awareness": {
    "names": each(ID, async (user, n) => {
      if (n === 0) await user.send("PUT", `${DOCUMENTS}/a`, BYTES);
      await user.send("PUT", `${DOCUMENTS}/a?awareness=${ID}${n}`, BYTES);
    }),
  },
  "POST /v1/yjs/{bucket}/docs/{stream}": {
    "updates": each(DATA, async (user, n) => {
      if (n === 0) await user.send("PUT", `${DOCUMENTS}/a`, BYTES);
      const document = new Y.Doc();
      document.getText().insert(0, DATA);
      const update = Y.encodeStateAsUpdate(document), { length } = update;
      await user.send(
        "POST",
        `${DOCUMENTS}/a`,
        BYTES,
        Uint8Array.of(length & 127 | 128, length >> 7, ...update),
      );
    }),
  },
  "POST /v1/yjs/{bucket}/docs/{stream} ?awareness": PASSING,
  "PUT /__ds/subscriptions/{id}": {
    "settings": each(
      NAME + NAME,
      (user, n) => subscribe(user, n, { description: NAME, streams: [`kim/${NAME}`] }),
    ),
  },
  "PATCH /__ds/subscriptions/{id}": {
    "descriptions": each(NAME, async (user, n) => {
      for (let id = 0; n === 0 && id < 80; id++) await subscribe(user, id);
      await user.send(
        "PATCH",
        `${SUBSCRIPTIONS}/${n}`,
        JSON_TYPE,
        JSON.stringify({ description: NAME }),
      );
    }),
  },
  "POST /__ds/subscriptions/{id}/streams": {
    "links": each(NAME, async (user, n) => {
      if (n < 3) await subscribe(user, n);
      await user.send(
        "POST",
        `${SUBSCRIPTIONS}/${n % 3}/streams`,
        JSON_TYPE,
        JSON.stringify({ streams: [`kim/${NAME}${n}`] }),
      );
    }),
  },
  ...Object.fromEntries(
    ["claim", "ack", "release", "callback", "retry", "retry-one", "discard"].map((name) => [
      `POST /__ds/subscriptions/{id}/${name}`,
      "workers must get on in a full folder, so wakes and dead letters count, but are never refused",
    ]),
  ),
  "POST /v1/proxy": {
    "answers": each(DATA, async (user) => {
      user.unlisted.push(locationIn(await user.send("POST", "/v1/proxy", ASKING)));
      await user.node.endAnswers(DATA);
    }),
  },
  "PATCH /v1/proxy": {
    "marks of stopped attempts": each(payload(100), async (user, n) => {
      const streams = (): number =>
        user.node.given.groups.reduce((sum, { state }) => sum + state.streams.size, 0);
      await user.send("PATCH", "/v1/proxy?action=abort", {
        "stream-attempt": `an attempt to stop ${n}`,
      });
      // Without room, it succeeds and leaves no mark.
      if (streams() <= n) throw new Full();
    }),
  },
  "PATCH /v1/proxy/{id}": FIXED,
  "POST /__ursula/live": "only reads",
  "POST /__ursula/writes": {
    "names, all at once": {
      bytes: 200 * NAME.length,
      async step(user, n) {
        const items = Array.from(
          { length: 200 },
          (_, at) => ({ method: "PUT", path: own(`${NAME}${n}-${at}`), length: 0 }),
        );
        const { text } = await user.send(
          "POST",
          "/__ursula/writes",
          {},
          `${JSON.stringify(items)}\n`,
        );
        if (text.includes('"status":507')) throw new Full();
      },
    },
  },
};
