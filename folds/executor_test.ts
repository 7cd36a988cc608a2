import assert from "node:assert/strict";
import { Worker } from "node:worker_threads";
import * as Y from "yjs";
import { SystemClock } from "../io/clock.ts";
import {
  type Bytes,
  exampleModule,
  type ModuleParts,
  moduleWith,
  number,
  RETURN_MESSAGE,
} from "../tests/folds/modules.ts";
import { framed } from "../tests/http/documents.ts";
import { needing } from "../tests/platform.ts";
import { runStarved } from "../tests/starved.ts";
import { ExecutorClosed, FoldExecutor, type FoldExecutorOptions } from "./executor.ts";
import { foldMemoryOf } from "./memory.ts";
import { ModuleRefusal } from "./module_reader.ts";
import type { Fold, FoldModule, FoldResult } from "./types.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const EMPTY = new Uint8Array();

/** A result with its state as text. */
function readable({ state, failure, ...rest }: FoldResult) {
  return { ...rest, state: new TextDecoder().decode(state), failure: failure?.reason };
}

async function withFolder(
  test: (executor: FoldExecutor) => Promise<void>,
  options: Omit<FoldExecutorOptions, "clock"> = {},
): Promise<void> {
  const clock = new SystemClock();
  const executor = new FoldExecutor({ clock, ...options });
  try {
    await test(executor);
  } finally {
    executor.close();
    clock.close();
  }
}

const foldTexts = async (executor: FoldExecutor, fold: Fold, messages: string[], state = "") =>
  readable(await executor.fold({ fold, state: bytes(state), messages: messages.map(bytes) }));

async function moduleOf(executor: FoldExecutor, parts: ModuleParts): Promise<FoldModule> {
  return (await executor.check(moduleWith(parts))).module;
}

Deno.test("FoldExecutor folds with the folds of the server", async () => {
  await withFolder(async (executor) => {
    const patches = [`{"a":1,"b":{"c":2}}`, `{"b":{"c":null}}`];
    const [patched, latest, yjs] = await Promise.all([
      foldTexts(executor, "json-merge-patch", patches),
      foldTexts(executor, "latest-by-key", [`{"key":"a","value":1}`, `{}`], `{"b":2}`),
      executor.fold({ fold: "yjs", state: EMPTY, messages: [] }),
    ]);
    assert.deepEqual(patched, {
      state: `{"a":1,"b":{}}`,
      folded: 2,
      skipped: 0,
      failure: undefined,
    });
    assert.deepEqual(latest, { state: `{"b":2,"a":1}`, folded: 2, skipped: 1, failure: undefined });
    assert.deepEqual(yjs, { state: Uint8Array.of(0, 0), folded: 0, skipped: 0 });
  });
});

Deno.test("FoldExecutor folds with the example modules", async () => {
  await withFolder(async (executor) => {
    const balance = await executor.check(await exampleModule("balance"));
    assert.equal(balance.contentType, "application/json");
    const amounts = ["250", "-30", "-1000", `"no number"`];
    const result = await foldTexts(executor, balance.module, amounts);
    assert.deepEqual(result, { state: "-780", folded: 4, skipped: 0, failure: undefined });

    const last = await executor.check(await exampleModule("last_messages"));
    assert.equal(last.contentType, "application/x-ndjson");
    const messages = Array.from({ length: 5_000 }, (_, at) => `{"at":${at}}`);
    const { state, folded } = await foldTexts(executor, last.module, messages);
    assert.equal(folded, 5_000);
    assert.equal(state, messages.slice(-100).map((message) => `${message}\n`).join(""));
  });
});

Deno.test("FoldExecutor refuses modules, also those that fail when they start", async () => {
  await withFolder(async (executor) => {
    await assert.rejects(executor.check(bytes("text")), ModuleRefusal);
    const start = (code: readonly number[]): ModuleParts => ({
      functions: [[0, code]],
      sections: [[7, [8, 1, 3]]],
    });
    await assert.rejects(executor.check(moduleWith(start([0x00]))), /it fails: unreachable/);
    await assert.rejects(
      executor.check(moduleWith(start([0x03, 0x40, 0x0c, 0, 0x0b]))),
      /it fails: it took longer than 1000 ms/,
    );
    // 4 GiB at the end of the address space, and an empty name.
    for (const contentType of [[0x42, 0x7f], [0x42, 0]]) {
      await assert.rejects(executor.check(moduleWith({ contentType })), ModuleRefusal);
    }
  });
});

/** What `fold` does with messages that begin with `x`. It returns all others as the state. */
const HARMFUL: readonly (readonly [string, Bytes])[] = [
  ["trapped", [0x00]],
  // Calls itself for ever.
  ["trapped", [0x20, 0, 0x20, 1, 0x20, 2, 0x20, 3, 0x10, 1, 0x0f]],
  // Writes outside of its memory.
  ["trapped", [0x41, 0x7f, 0x41, 1, 0x36, 2, 0]],
  ["timeout", [0x03, 0x40, 0x0c, 0, 0x0b]],
  // Address and length of the result are -1; only the length is; the result ends after the memory.
  ["invalid_result", [0x42, 0x7f, 0x0f]],
  ["invalid_result", [0x42, ...number(0xffff_ffff), 0x0f]],
  ["invalid_result", [0x42, 1, 0x42, 32, 0x86, 0x42, ...number(131_072), 0x84, 0x0f]],
  // Takes all the memory it can get, then returns 17 MiB of it.
  [
    "too_large",
    [
      0x03,
      0x40,
      0x41,
      1,
      0x40,
      0,
      0x41,
      0x7f,
      0x47,
      0x0d,
      0,
      0x0b,
      0x42,
      ...number(17 << 20),
      0x0f,
    ],
  ],
];

Deno.test("FoldExecutor stops a harmful module, and other folds go on", async () => {
  await withFolder(async (executor) => {
    for (const [reason, code] of HARMFUL) {
      const whenX = [0x20, 2, 0x2d, 0, 0, 0x41, ...[0xf8, 0], 0x46, 0x04, 0x40, code, 0x0b];
      const fold = [whenX, 0x20, 2, 0xad, 0x42, 32, 0x86, 0x20, 3, 0xad, 0x84];
      const module = await moduleOf(executor, { fold });
      const [harmful, other] = await Promise.all([
        foldTexts(executor, module, ["a", "b", "x", "c"]),
        foldTexts(executor, "latest-by-key", [`{"key":"a","value":1}`]),
      ]);
      assert.deepEqual(harmful, { state: "b", folded: 2, skipped: 0, failure: reason });
      assert.equal(other.state, `{"a":1}`);
    }
  });
});

Deno.test("FoldExecutor finds out that alloc returns nonsense", async () => {
  await withFolder(async (executor) => {
    for (const alloc of [[0x41, 0x7f], [0x41, ...number(131_071)]]) {
      const module = await moduleOf(executor, { alloc });
      assert.equal((await foldTexts(executor, module, ["ab"])).failure, "invalid_result");
    }
  });
});

Deno.test("FoldExecutor gives a module a new instance when it has too much memory", async () => {
  await withFolder(async (executor) => {
    // Each message takes 1 MiB more, and never gives it back.
    const grow = [0x41, 16, 0x40, 0, 0x41, 0x7f, 0x46, 0x04, 0x40, 0x00, 0x0b];
    const fold = [grow, 0x20, 2, 0xad, 0x42, 32, 0x86, 0x20, 3, 0xad, 0x84];
    const module = await moduleOf(executor, { fold });
    const messages = Array.from({ length: 500 }, (_, at) => String(at));
    assert.deepEqual(await foldTexts(executor, module, messages), {
      state: "499",
      folded: 500,
      skipped: 0,
      failure: undefined,
    });
  });
});

Deno.test("FoldExecutor starts each fold with a new instance", async () => {
  await withFolder(async (executor) => {
    // The state is the number of messages that this instance has seen.
    const count = [0x41, 0, 0x41, 0, 0x28, 2, 0, 0x41, 1, 0x6a, 0x36, 2, 0];
    const module = await moduleOf(executor, { fold: [count, 0x42, 1] });
    for (let round = 0; round < 3; round++) {
      assert.equal((await foldTexts(executor, module, ["a", "b"])).state, "\u0002");
    }
  });
});

Deno.test("FoldExecutor lets short folds overtake a long one", async () => {
  await withFolder(async (executor) => {
    const { module } = await executor.check(await exampleModule("last_messages"));
    const ended: string[] = [];
    // At least three turns, because a short fold can need two on a busy machine.
    const many = Array.from({ length: 33_000 }, () => "message");
    const few = Array.from({ length: 10 }, () => "message");
    await Promise.all([
      foldTexts(executor, module, many).then(() => ended.push("long")),
      ...few.map(() => foldTexts(executor, module, few).then(() => ended.push("short"))),
    ]);
    assert.equal(ended.at(-1), "long");
  });
});

/** A worker that never ends the turn of the message `x`, unless it may give up. */
const ENDLESS = `
  const { parentPort } = require("node:worker_threads");
  parentPort.on("message", ({ messages, isQuick }) => {
    const state = new Uint8Array(messages), result = { state, folded: 1, skipped: 0 };
    if (!state.includes(0x78)) parentPort.postMessage({ type: "folded", result });
    else if (isQuick) parentPort.postMessage({ type: "given_up" });
  });
  parentPort.postMessage({ type: "ready" });
`;

Deno.test("FoldExecutor folds for others during a long turn, and ends work with its stream", async () => {
  await withFolder(async (executor) => {
    let isDeleted = false;
    const slow = Array.from({ length: 20 }, (_, at) =>
      executor.fold({
        fold: "yjs",
        state: EMPTY,
        messages: [bytes("x")],
        key: `users/kim/${at}`,
        isAbandoned: () => isDeleted,
      }));
    assert.equal((await foldTexts(executor, "yjs", ["a"])).state, "a");
    isDeleted = true;
    for (const result of await Promise.all(slow)) {
      assert.deepEqual(result, { state: EMPTY, folded: 0, skipped: 0 });
    }
  }, { spawn: () => new Worker(ENDLESS, { eval: true }) });
});

Deno.test("FoldExecutor returns what it has when the time is up", async () => {
  await withFolder(async (executor) => {
    const messages = Array.from({ length: 20_000 }, () => bytes("{}"));
    const request = { fold: "json-merge-patch", state: EMPTY, messages } as const;
    const { folded, failure } = await executor.fold({ ...request, isTimeUp: () => true });
    assert.ok(folded > 0 && folded < messages.length && failure === undefined);
  });
});

/** The heap has 20 MiB, and a module 10 MiB. */
const SMALL = { memoryBytes: 32 << 20 };

Deno.test("FoldExecutor fails a fold that doesn't fit into its memory, and no other", async () => {
  const rows = (client: number, length: number) => {
    const doc = new Y.Doc();
    doc.clientID = client;
    doc.getArray("rows").push(Array.from({ length }, () => new Y.Map()));
    return Y.encodeStateAsUpdate(doc);
  };
  const first = rows(1, 3);
  const messages = [framed(first), framed(rows(2, 80_000))];
  await withFolder(async (executor) => {
    const { state, folded, failure } = await executor.fold({ fold: "yjs", state: EMPTY, messages });
    assert.deepEqual([state, folded, failure?.reason], [first, 1, "out_of_memory"]);
    assert.match(failure?.detail ?? "", /more than the 32 MiB/);
    const patches = [`{"a":1}`, `{"b":"${"x".repeat(8 << 20)}"}`];
    assert.deepEqual(await foldTexts(executor, "json-merge-patch", patches), {
      state: `{"a":1}`,
      folded: 1,
      skipped: 0,
      failure: "out_of_memory",
    });
  }, SMALL);
});

Deno.test("FoldExecutor never lets a module notice that it has less memory", async () => {
  // Asks for as many times 256 KiB as the message has bytes, and ignores whether it gets them.
  const fold = [0x20, 3, 0x41, 4, 0x6c, 0x40, 0, 0x1a, RETURN_MESSAGE];
  await withFolder(async (executor) => {
    const module = await moduleOf(executor, { fold });
    const fitting = Array(20).fill("a".repeat(16));
    assert.deepEqual(await foldTexts(executor, module, [...fitting, "b".repeat(60), "c"]), {
      state: fitting[0],
      folded: 20,
      skipped: 0,
      failure: "out_of_memory",
    });
    const large = moduleWith({ memory: [0, ...number(1_000)] });
    await assert.rejects(executor.check(large), /more than the 10 MiB that this node has/);
  }, SMALL);
});

/** A worker that ends when it gets the message `x`, and otherwise returns the last message. */
const FRAGILE = `
  const { parentPort } = require("node:worker_threads");
  parentPort.on("message", (order) => {
    const messages = new Uint8Array(order.messages), ends = new Uint32Array(order.ends);
    if (messages.includes(0x78)) throw new Error("gone");
    const result = { state: messages.slice(ends.at(-2) ?? 0), folded: ends.length, skipped: 0 };
    parentPort.postMessage({ type: "folded", result });
  });
  parentPort.postMessage({ type: "ready" });
`;

Deno.test("FoldExecutor replaces a worker that crashes, and names the message", async () => {
  let workers = 0;
  const spawn = (heapBytes: number) => {
    // On a busy machine, the second worker can start, too.
    if (heapBytes > foldMemoryOf(Infinity).quickHeapBytes) workers++;
    return new Worker(FRAGILE, { eval: true });
  };
  await withFolder(async (executor) => {
    const [harmful, other] = await Promise.all([
      foldTexts(executor, "yjs", ["a", "b", "x", "c"]),
      foldTexts(executor, "yjs", ["d"]),
    ]);
    assert.deepEqual(harmful, { state: "b", folded: 2, skipped: 0, failure: "crashed" });
    assert.equal(other.state, "d");
    assert.equal(workers, 3);
  }, { spawn });
});

/** A worker that starts, and never answers. */
const SILENT = `
  const { parentPort } = require("node:worker_threads");
  parentPort.on("message", () => {});
  parentPort.postMessage({ type: "ready" });
`;

/** A clock whose timers only run when told to. */
class HandClock {
  readonly #timers = new Map<object, { readonly delayMs: number; readonly callback: () => void }>();

  setTimer(delayMs: number, callback: () => void) {
    const timer = { cancel: () => void this.#timers.delete(timer) };
    this.#timers.set(timer, { delayMs, callback });
    return timer;
  }

  monotonicMs(): number {
    return 0;
  }

  get count(): number {
    return this.#timers.size;
  }

  ring(): void {
    const timers = [...this.#timers.values()];
    this.#timers.clear();
    for (const { callback } of timers) callback();
  }
}

Deno.test("FoldExecutor replaces a worker that doesn't respond, and ends one without work", async () => {
  const clock = new HandClock();
  let workers = 0;
  let ready = Promise.withResolvers<void>();
  const spawn = () => {
    const isSilent = ++workers <= 2;
    const worker = new Worker(isSilent ? SILENT : FRAGILE, { eval: true });
    ready = Promise.withResolvers();
    worker.on("message", () => ready.resolve());
    return worker;
  };
  const executor = new FoldExecutor({ clock, spawn });
  const request = { fold: "yjs", state: EMPTY, messages: [bytes("a")] } as const;
  const silent = executor.fold(request);
  await ready.promise;
  clock.ring();
  await ready.promise;
  clock.ring();
  assert.equal((await silent).failure?.reason, "crashed");
  assert.equal((await executor.fold(request)).failure, undefined);
  assert.equal(workers, 3);
  clock.ring();
  await executor.fold(request);
  assert.equal(workers, 4);
  executor.close();
  assert.equal(clock.count, 0);
});

Deno.test("FoldExecutor blames no fold if the worker can't start", async () => {
  const spawn = () => new Worker("this is no program", { eval: true });
  await withFolder(async (executor) => {
    const request = { fold: "yjs", state: EMPTY, messages: [] } as const;
    for (const call of [executor.fold(request), executor.fold(request), executor.check(EMPTY)]) {
      await assert.rejects(call, (error: Error) => {
        assert.ok(!(error instanceof ModuleRefusal));
        assert.match(error.message, /^the worker for folds doesn't start: /);
        return true;
      });
    }
  }, { spawn });
});

Deno.test(
  needing("ulimit", "FoldExecutor fails without file descriptors, and works again afterwards"),
  async () => {
    const output = await runStarved(`
    import { SystemClock } from ${JSON.stringify(import.meta.resolve("../io/clock.ts"))};
    import { FoldExecutor } from ${JSON.stringify(import.meta.resolve("./executor.ts"))};
    const executor = new FoldExecutor({ clock: new SystemClock() });
    const fold = () => executor.fold({ fold: "yjs", state: new Uint8Array(), messages: [] });
    await fold().catch((error) => console.log(error.message));
    release();
    console.log((await fold()).failure);
    executor.close();`);
    assert.match(output, /^the worker for folds doesn't start: .*open files.*\nundefined\n$/);
  },
);

Deno.test("FoldExecutor.close() ends all calls", async () => {
  const executor = new FoldExecutor({ clock: new HandClock() });
  const request = { fold: "yjs", state: EMPTY, messages: [] } as const;
  const calls = [executor.fold(request), executor.fold(request), executor.check(EMPTY)];
  executor.close();
  for (const call of [...calls, executor.fold(request)]) {
    await assert.rejects(call, /the server stops/);
    await assert.rejects(call, ExecutorClosed);
  }
});
