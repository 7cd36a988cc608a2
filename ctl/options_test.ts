import { InvalidArgumentError } from "commander";
import assert from "node:assert/strict";
import {
  checkSince,
  parseCount,
  parseDuration,
  parseGroups,
  parseNodeId,
  parseNodeIds,
  translateOptions,
  unitNote,
} from "./options.ts";

Deno.test("parseDuration() accepts units, and seconds without one", () => {
  const rows: [text: string, ms: number][] = [
    ["30", 30_000],
    ["1.5", 1_500],
    ["500ms", 500],
    ["20s", 20_000],
    ["5m", 300_000],
    ["7d", 604_800_000],
    ["1h", 3_600_000],
    ["2 min", 120_000],
  ];
  for (const [text, ms] of rows) assert.equal(parseDuration(text), ms);
  for (const text of ["", "s", "-1", "1M", "1h30"]) {
    assert.throws(() => parseDuration(text), InvalidArgumentError, text);
  }
});

Deno.test("unitNote() explains a timeout without a unit", () => {
  const note = (line: string) => unitNote(line.split(" "));
  assert.equal(note("wait 2 --timeout 60 --json"), "--timeout 60 means 60s");
  assert.equal(note("wait 2 --timeout=1.5"), "--timeout 1.5 means 1.5s");
  for (const line of ["wait 60", "wait --timeout 60s", "wait --timeout=0", "wait --timeout"]) {
    assert.equal(note(line), undefined, line);
  }
});

Deno.test("parseNodeIds() and parseGroups() accept lists, also repeatedly", () => {
  assert.deepEqual(parseNodeIds("1,2,3"), [1, 2, 3]);
  assert.deepEqual(parseNodeIds("3", [1]), [1, 3]);
  assert.deepEqual(parseNodeIds("1, 2 3"), [1, 2, 3]);
  assert.deepEqual(parseGroups("0,7"), [0, 7]);
  for (const text of ["", "1,", "0", "a", "1.5", "-1"]) {
    assert.throws(() => parseNodeIds(text), InvalidArgumentError, text);
  }
});

Deno.test("parseNodeId() and parseCount() accept integers", () => {
  assert.equal(parseNodeId("12"), 12);
  assert.equal(parseCount("0"), 0);
  for (const text of ["", "x", "-1", "1e3", "0x1"]) {
    assert.throws(() => parseCount(text), InvalidArgumentError, text);
  }
});

Deno.test("translateOptions() accepts the options of the ursulactl written in Rust", () => {
  const translated = (line: string) => translateOptions(line.split(" ")).join(" ");
  assert.equal(
    translated("restart --restart-cmd --only --only 2,3 --drain-timeout-secs 9 --dry-run"),
    "restart --restart-cmd --only --nodes 2,3 --dry-run",
  );
  assert.equal(
    translated("restart --only=2 --drain-timeout-secs=9 --ready-timeout-secs=180"),
    "restart --nodes=2 --timeout=180s",
  );
  assert.equal(
    translated("wait-ready --timeout-secs 5 -- --only"),
    "wait-ready --timeout=5s -- --only",
  );
});

Deno.test("checkSince() accepts the times that ursulactl prints, and asks for a missing zone", () => {
  assert.equal(checkSince("2030-01-31 14:05:00 UTC"), "2030-01-31 14:05:00Z");
  assert.throws(() => checkSince("2030-01-31 14:05:00"), /zone/);
});
