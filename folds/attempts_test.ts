import assert from "node:assert/strict";
import { type AttemptDeps, foldQuickly, foldSome } from "./attempts.ts";
import { STATE_BYTES_MAX } from "./bounds.ts";
import { OutOfMemory } from "./module_reducer.ts";
import { FoldError, type Reducer, UnreadableMessage } from "./reducer.ts";

/** Adds each message to the state. What a message does is in `effects`, by its text. */
class Letters implements Reducer {
  readonly effects: Record<string, (isFirst: boolean) => unknown>;
  readonly isReusable = true;
  #text: string;
  #isFirst = true;

  constructor(state: Uint8Array, effects: Record<string, (isFirst: boolean) => unknown>) {
    this.effects = effects;
    this.#text = new TextDecoder().decode(state);
  }

  fold(message: Uint8Array): boolean {
    const letter = new TextDecoder().decode(message);
    const result = this.effects[letter]?.(this.#isFirst);
    this.#isFirst = false;
    if (result === false) return false;
    this.#text += letter;
    return true;
  }

  state(): Uint8Array {
    return new TextEncoder().encode(this.#text);
  }
}

const throws = (error: unknown) => () => {
  throw error;
};

/** Folds the letters of a text, until nothing is left or one fails. */
function run(
  text: string,
  effects: Letters["effects"] = {},
  more: Partial<AttemptDeps> = {},
) {
  const steps: string[] = [];
  const surroundings: AttemptDeps = {
    open: (state) => new Letters(state, effects),
    keep: () => {},
    now: () => 0,
    ranMs: () => undefined,
    ...more,
  };
  let state: Uint8Array = new Uint8Array(), folded = 0, skipped = 0;
  for (;;) {
    const messages = Array.from(text.slice(folded), (letter) => new TextEncoder().encode(letter));
    const result = foldSome(state, messages, surroundings);
    state = result.state;
    folded += result.folded;
    skipped += result.skipped;
    steps.push(new TextDecoder().decode(state));
    if (result.failure !== undefined || folded >= text.length) {
      return { steps, folded, skipped, failure: result.failure?.reason };
    }
  }
}

Deno.test("foldSome() folds all messages at once if there is time", () => {
  assert.deepEqual(run("abc"), { steps: ["abc"], folded: 3, skipped: 0, failure: undefined });
  assert.deepEqual(run(""), { steps: [""], folded: 0, skipped: 0, failure: undefined });
});

Deno.test("foldSome() ends when its turn is over, but folds at least one message", () => {
  let time = 0;
  const now = () => time += 30;
  assert.deepEqual(run("abcdef", {}, { now }).steps, ["abc", "abcdef"]);
  assert.deepEqual(run("abc", {}, { now: () => time += 300 }).steps, ["abc"]);
  assert.deepEqual(run("ab", { a: () => time += 1e6, b: () => time += 1e6 }, { now }).steps, [
    "a",
    "ab",
  ]);
});

Deno.test("foldSome() returns the state before a message that fails", () => {
  const effects = { c: throws(new FoldError("invalid_result", "wrong")) };
  assert.deepEqual(run("abcd", effects), {
    steps: ["ab", "ab"],
    folded: 2,
    skipped: 0,
    failure: "invalid_result",
  });
  assert.equal(
    run("abcd", { a: throws(new WebAssembly.RuntimeError("unreachable")) }).failure,
    "trapped",
  );
});

Deno.test("foldSome() tries a message again that only fails after others", () => {
  const c = (isFirst: boolean) => isFirst || throws(new Error("no memory left"))();
  assert.deepEqual(run("abcd", { c }), {
    steps: ["ab", "abcd"],
    folded: 4,
    skipped: 0,
    failure: undefined,
  });
});

Deno.test("foldSome() counts skipped messages, also those that were noticed late", () => {
  const effects = { b: () => false, c: throws(new UnreadableMessage()) };
  assert.deepEqual(run("abcd", effects), {
    steps: ["a", "a", "ad"],
    folded: 4,
    skipped: 2,
    failure: undefined,
  });
});

Deno.test("foldSome() finds the message that makes the state too large", () => {
  class Large extends Letters {
    override state(): Uint8Array {
      const state = super.state();
      return state.includes(0x66) ? new Uint8Array(STATE_BYTES_MAX + 1) : state;
    }
  }
  const result = run("abcdefghi", {}, { open: (state) => new Large(state, {}) });
  assert.equal(result.steps.at(-1), "abcde");
  assert.equal(result.folded, 5);
  assert.equal(result.failure, "too_large");
});

Deno.test("foldSome() skips the message after which there is no state", () => {
  class Broken extends Letters {
    override state(): Uint8Array {
      const state = super.state();
      if (state.includes(0x66)) throw new UnreadableMessage();
      return state;
    }
  }
  const result = run("abcdefghi", {}, { open: (state) => new Broken(state, {}) });
  assert.equal(result.steps.at(-1), "abcdeghi");
  assert.equal(result.skipped, 1);
});

Deno.test("foldSome() tries a message that timed out once more", () => {
  let tries = 0;
  const timeout = new FoldError("timeout", "slow");
  const b = () => ++tries < 3 && throws(timeout)();
  assert.equal(run("abc", { b: () => b() || undefined }).failure, undefined);
  tries = -1000;
  assert.deepEqual(run("abc", { b }), {
    steps: ["a", "a"],
    folded: 1,
    skipped: 0,
    failure: "timeout",
  });
  assert.equal(tries, -997);
});

Deno.test("foldSome() tries again more often while the thread gets no core", () => {
  let tries = 0;
  const a = () => ++tries < 5 && throws(new FoldError("timeout", "slow"))() || undefined;
  assert.equal(run("a", { a }, { ranMs: () => tries * 100 }).failure, undefined);
  tries = -1000;
  assert.equal(run("a", { a }, { ranMs: () => tries * 100 }).failure, "timeout");
  assert.equal(tries, -995);
});

Deno.test("foldSome() blames a large message once it has had the CPU time of its fold", () => {
  for (
    const [isBuiltin, ranMs, expected, limitMs] of [
      [true, 7_000, 5, 8_000],
      [true, 8_000, 2, 8_000],
      [false, 1_000, 2, 1_000],
    ] as const
  ) {
    let tries = 0;
    const state = new Uint8Array();
    const fold = () => {
      tries++;
      throw new FoldError("timeout", "slow");
    };
    const { failure } = foldSome(state, [new Uint8Array(16 << 20)], {
      open: () => ({ isReusable: false, state: () => state, fold }),
      keep: () => {},
      now: () => 0,
      ranMs: () => tries * ranMs,
      isBuiltin,
    });
    assert.equal(tries, expected);
    assert.deepEqual(failure, { reason: "timeout", detail: `it took longer than ${limitMs} ms` });
  }
});

Deno.test("foldSome() throws if the machine has no memory", () => {
  assert.throws(() => run("ab", { b: throws(new OutOfMemory()) }), OutOfMemory);
});

Deno.test("foldSome() keeps reducers that are reusable", () => {
  const kept: string[] = [];
  run(
    "ab",
    { b: throws(new FoldError("trapped", "")) },
    { keep: (state) => kept.push(new TextDecoder().decode(state)) },
  );
  assert.deepEqual(kept, ["a"]);
});

Deno.test("foldQuickly() gives up on whatever is slow or fails, also on reading the state", () => {
  const forever = (): never => {
    for (;;);
  };
  const quickly = (open: AttemptDeps["open"]) =>
    foldQuickly(new Uint8Array(), [Uint8Array.of(97)], {
      open,
      keep: () => assert.fail("it keeps a reducer"),
      now: () => 0,
      ranMs: () => undefined,
    });
  assert.equal(quickly(forever), undefined);
  assert.equal(quickly((state) => new Letters(state, { a: forever })), undefined);
  assert.equal(quickly((state) => new Letters(state, { a: throws(new Error()) })), undefined);
});

Deno.test("foldSome() blames the memory if a message times out in a full heap", () => {
  const effects = { b: throws(new FoldError("timeout", "slow")) };
  assert.equal(run("ab", effects, { isHeapFull: () => true }).failure, "out_of_memory");
});
