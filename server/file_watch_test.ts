import assert from "node:assert/strict";
import type { Clock } from "../io/mod.ts";
import { SimClock } from "../tests/sim/clock.ts";
import { FileWatch } from "./file_watch.ts";

/** Watches a file that must contain a number. */
async function withFile(run: (given: Given) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "ursula-watch-" });
  try {
    const given = new Given(`${folder}/number`);
    await run(given);
    given.watch.close();
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

class Given {
  readonly path: string;
  /** The numbers that were put to use. */
  readonly used: number[] = [];
  readonly lines: string[] = [];
  readonly watch: FileWatch<number>;
  #next: () => unknown = () => {};
  #onChecked: () => void = () => {};

  constructor(path: string) {
    this.path = path;
    // Files are read in real time, so the test has to wait for the end of each check.
    const clock: Clock = Object.assign(new SimClock(), {
      setTimer: (_delayMs: number, callback: () => void) => {
        this.#next = callback;
        this.#onChecked();
        return { cancel: () => this.#next = () => {} };
      },
    });
    const files = {
      loaded: "using the new number",
      content: 1,
      read: async () => {
        const text = await Deno.readTextFile(path);
        if (!/^\d+$/.test(text)) throw new Error(`${text} is no number`);
        return Number(text);
      },
      paths: () => [path],
      isSame: (one: number, other: number) => one === other,
      use: (content: number) => Promise.resolve(void this.used.push(content)),
    };
    this.watch = new FileWatch(files, clock, (level, line) => this.lines.push(`${level}: ${line}`));
  }

  write(text: string): Promise<void> {
    return Deno.writeTextFile(this.path, text);
  }

  /** Lets the next check happen. It has ended once the one after it is scheduled. */
  look(): Promise<void> {
    return new Promise((resolve) => {
      this.#onChecked = resolve;
      this.#next();
    });
  }
}

Deno.test("FileWatch uses a new version once", () =>
  withFile(async (given) => {
    await given.write("1");
    await given.look();
    assert.deepEqual(given.used, []);
    await given.write("22");
    await given.look();
    await given.look();
    assert.deepEqual(given.used, [22]);
    assert.deepEqual(given.lines, ["info: using the new number"]);
  }));

Deno.test("FileWatch says nothing about a file that is being written", () =>
  withFile(async (given) => {
    await given.write("22 and");
    await given.look();
    await given.write("333");
    await given.look();
    assert.deepEqual(given.used, [333]);
    assert.deepEqual(given.lines, ["info: using the new number"]);
  }));

Deno.test("FileWatch reports a file that stays wrong, and keeps the previous version", () =>
  withFile(async (given) => {
    await given.write("wrong");
    for (let looks = 0; looks < 4; looks++) await given.look();
    assert.equal(given.watch.problem, "wrong is no number");
    assert.equal(given.lines.length, 1, `${given.lines}`);
    assert.match(given.lines[0] ?? "", /^error: wrong is no number; .* the previous version$/);
    assert.deepEqual(given.used, []);
    await given.write("22");
    await given.look();
    assert.equal(given.watch.problem, undefined);
    assert.deepEqual(given.used, [22]);
  }));
