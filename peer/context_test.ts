import assert from "node:assert/strict";
import { Problems } from "./context.ts";

Deno.test("Problems logs each kind of problem once, until the node works again", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const log = (line: string, level = "info") => void lines.push(`${level} ${line}`);
  const problems = new Problems(log, () => nowMs);
  problems.report("node 2", "cluster", "belongs elsewhere");
  problems.report("node 2", "cluster", "belongs elsewhere");
  problems.report("node 2", "version", "node 2 is old", "is old");
  assert.equal(problems.current("node 2")?.problem, "is old");
  problems.clear("node 2");
  assert.equal(problems.current("node 2"), undefined);
  problems.report("node 2", "cluster", "belongs elsewhere");
  nowMs = 10_000;
  assert.equal(problems.current("node 2"), undefined, "it was not repeated");
  assert.deepEqual(lines, [
    "warn belongs elsewhere",
    "warn node 2 is old",
    "warn belongs elsewhere",
  ]);
});

Deno.test("Problems doesn't log that nodes don't know each other yet while one joins", () => {
  const lines: string[] = [];
  let nowMs = 0;
  const problems = new Problems((line) => void lines.push(line), () => nowMs);
  const report = (forMs: number) => {
    for (const untilMs = nowMs + forMs; nowMs < untilMs; nowMs += 1_000) {
      problems.report("unknown", "stranger", "it is node 4");
      problems.report("unknown", "secret", "it has another secret");
    }
  };
  report(10_000);
  assert.deepEqual(lines, ["it has another secret"]);
  nowMs += 60_000;
  report(10_000);
  assert.equal(lines.length, 1);
  report(10_000);
  assert.deepEqual(lines, ["it has another secret", "it is node 4"]);
});

Deno.test("Problems marks a stranger as early until it has been refused for 15 seconds", () => {
  let nowMs = 0;
  const problems = new Problems(() => {}, () => nowMs);
  for (; nowMs <= 16_000; nowMs += 1_000) {
    problems.report("unknown", "stranger", "it is node 4");
    assert.equal(problems.current("unknown")?.isEarly, nowMs < 15_000 || undefined);
  }
});
