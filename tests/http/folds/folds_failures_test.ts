/** If a module fails, only its own folds stop. */

import assert from "node:assert/strict";
import { type Bytes, moduleWith, RETURN_MESSAGE } from "../../folds/modules.ts";
import { isLong } from "../../long.ts";
import { Api, offset, start } from "../client.ts";
import { assertStatus } from "../expect.ts";
import { TestFile } from "../test_file.ts";

const file = new TestFile();
// A request for a state waits as long as a long-poll. On a busy machine, a module gets up to 17 s.
const api = new Api(file.use(() =>
  start({
    args: ["--raft-group-count", "4", "--core-count", "1", "--long-poll-timeout", "55s"],
  })
));

const TYPE = "application/octet-stream";
const WASM = { "content-type": "application/wasm" };
const LENIENT = { prefer: "handling=lenient" };
/** Number of modules that hang at once. Each takes at least 2 s to fail. */
const HANGING = 20;
/** Much longer than appends take on a busy machine, and much shorter than all those modules. */
const APPEND_MS_MAX = 15_000;

const ENDLESS_LOOP = [0x03, 0x40, 0x0c, 0, 0x0b];

/**
 * What a module does with a message that starts with an exclamation mark. Other messages become the
 * new state.
 */
const FAILURES: Record<string, { readonly reason: string; readonly instructions: Bytes }> = {
  "stops with an error": { reason: "trapped", instructions: [0x00] },
  "never ends": { reason: "timeout", instructions: ENDLESS_LOOP },
  "takes all memory and never ends": {
    reason: "timeout",
    instructions: [0x03, 0x40, 0x41, 1, 0x40, 0, 0x1a, 0x0c, 0, 0x0b],
  },
  "returns an address outside of its memory": {
    reason: "invalid_result",
    instructions: [0x42, 0x7f, 0x0f],
  },
  "returns a state of 32 MiB": {
    reason: "too_large",
    instructions: [0x41, 0x80, 0x04, 0x40, 0, 0x1a, 0x42, 0x80, 0x80, 0x80, 0x10, 0x0f],
  },
};

function moduleThat(instructions: Bytes): Uint8Array<ArrayBuffer> {
  const isMarked = [0x20, 2, 0x2d, 0, 0, 0x41, 0x21, 0x46];
  return moduleWith({ fold: [isMarked, 0x04, 0x40, instructions, 0x0b, RETURN_MESSAGE] });
}

/** Returns `/{bucket}/{stream}/{name}` for a path. */
function below(path: string, name: string): string {
  return `${path.replace("/v1/stream", "")}/${name}`;
}

async function append(path: string, message: string): Promise<void> {
  const began = performance.now();
  await api.append(path, TYPE, message);
  const tookMs = performance.now() - began;
  assert.ok(tookMs < APPEND_MS_MAX, `an append took ${tookMs} ms`);
}

for (const [name, { reason, instructions }] of Object.entries(FAILURES)) {
  // A timeout takes seconds, and the last test has one.
  const ignore = reason === "timeout" && !isLong;
  file.test(
    `a module that ${name} is marked as failed, and everything else continues`,
    { ignore },
    async () => {
      const path = await api.create(TYPE);
      const other = await api.create(TYPE);
      const body = moduleThat(instructions);
      const bind = "fold?snapshot_every=1&trim=true";
      assertStatus(await api.send("PUT", below(path, bind), { headers: WASM, body }), 201);
      const good = { headers: WASM, body: moduleWith() };
      assertStatus(await api.send("PUT", below(other, bind), good), 201);
      for (const message of ["one", "two", "!", "three"]) await append(path, message);

      // The server is already folding them.
      const state = api.get(below(path, "state"), LENIENT);
      for (let at = 0; at < 10; at++) {
        await append(path, "more");
        await append(other, `${at}`);
      }
      assert.equal((await api.get(below(other, "state"))).text, "9");

      const { status, text, headers } = await state;
      assert.deepEqual([status, text], [200, "two"]);
      assert.equal(headers.get("stream-next-offset"), offset(6));
      assert.equal(headers.get("stream-up-to-date"), null);
      assert.match(headers.get("stream-fold-error") ?? "", new RegExp(`^${reason}: `));
      const refused = await api.get(below(path, "state"), {
        "if-none-match": headers.get("etag") ?? "",
      });
      assert.deepEqual([refused.status, JSON.parse(refused.text).error.code], [409, "fold_failed"]);
      for (const other of [refused, await api.head(below(path, "state"))]) {
        assert.equal(other.headers.get("stream-fold-error"), headers.get("stream-fold-error"));
      }
      assertStatus(await api.head(below(path, "state")), 200);
      const fold = JSON.parse((await api.get(below(path, "fold"))).text);
      assert.deepEqual([fold.offset, fold.lag_bytes], [offset(6), 46]);
      assert.deepEqual([fold.error.offset, fold.error.reason], [offset(6), reason]);

      // A script that has saved this error instead of the state can't replace the state with it.
      const skip = await api.send("PUT", below(path, `snapshot/${offset(7)}`), {
        headers: { "content-type": TYPE },
        body: refused.text,
      });
      assert.deepEqual([skip.status, /is an error response/.test(skip.text)], [400, true]);
      assert.equal((await api.get(below(path, "state"), LENIENT)).text, "two");

      // The message that has failed and all later ones are still there.
      assert.equal(
        (await api.get(`${path}?offset=${offset(6)}`)).text,
        `!three${"more".repeat(10)}`,
      );

      // Another module continues.
      assertStatus(await api.delete(below(path, "fold")), 204);
      assertStatus(await api.send("PUT", below(path, bind), good), 201);
      assert.equal((await api.get(below(path, "state"))).text, "more");
    },
  );
}

file.test("appends don't wait for modules that never end", async () => {
  const paths = await Promise.all(Array.from({ length: HANGING }, () => api.create(TYPE)));
  const module = { headers: WASM, body: moduleThat(ENDLESS_LOOP) };
  for (const path of paths) assertStatus(await api.send("PUT", below(path, "fold"), module), 201);

  const began = performance.now();
  const states = [];
  for (const path of paths) {
    await append(path, "!");
    states.push(api.get(below(path, "state")));
    await append(path, "more");
  }
  const tookMs = performance.now() - began;

  const { headers } = await Promise.race(states);
  for (const path of paths) await api.delete(path);
  await Promise.all(states);
  assert.match(headers.get("stream-fold-error") ?? "", /^timeout: /);
  assert.ok(tookMs < APPEND_MS_MAX, `the appends took ${tookMs} ms`);
});
