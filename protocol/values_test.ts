import assert from "node:assert/strict";
import * as fc from "fast-check";
import { duration } from "./admin/duration.ts";
import {
  formatSize,
  parseDuration,
  parseSize,
  parseSwitch,
  sizeHint,
  splitList,
} from "./values.ts";

Deno.test("parseDuration() reads units, fractions, spaces and sums", () => {
  const rows: [string, number][] = [
    ["500ms", 500],
    ["1.1s", 1_100],
    ["20 S", 20_000],
    ["5m", 300_000],
    ["5 min", 300_000],
    ["5\u00a0Minutes", 300_000],
    ["1.5h", 5_400_000],
    ["1h30m", 5_400_000],
    [" 1 hour 30 minutes ", 5_400_000],
    ["7d", 604_800_000],
    ["2 weeks", 1_209_600_000],
    ["0s", 0],
  ];
  for (const [text, ms] of rows) assert.equal(parseDuration(text), ms, text);
});

Deno.test("parseDuration() refuses what is unclear, or would become 0", () => {
  const unclear = ["", "5", "s", "5M", "1mo", "1y", "1,5h", "-1s", "1e3s", "1h30", "30m1h", "1m1m"];
  for (const text of [...unclear, "0.1ms", "1constructor", "9999999999999999w", "1 000 ms"]) {
    assert.equal(parseDuration(text), undefined, text);
  }
});

Deno.test("parseDuration() reads the durations that the server prints", async () => {
  await fc.assert(fc.property(fc.nat(400 * 86_400_000), (ms) => {
    assert.ok(Math.abs(parseDuration(duration(ms)) as number - ms) <= ms / 20);
  }));
});

Deno.test("parseSize() tells powers of 1,000 from those of 1,024", () => {
  const rows: [string, number][] = [
    ["12B", 12],
    ["12 bytes", 12],
    ["1kB", 1_000],
    ["1KB", 1_000],
    ["1kib", 1_024],
    ["10MB", 10_000_000],
    ["10mb", 10_000_000],
    ["10 MiB", 10_485_760],
    ["10Mi", 10_485_760],
    ["1.5GiB", 1_610_612_736],
    ["1.1 GB", 1_100_000_000],
    ["2TiB", 2 ** 41],
  ];
  for (const [text, bytes] of rows) assert.equal(parseSize(text), bytes, text);
  for (const text of ["", "12", "1.5B", "1,5GB", "-1MB", "MB", "1 MB 2 kB", "9PiB", "0.0001kB"]) {
    assert.equal(parseSize(text), undefined, text);
  }
});

Deno.test("parseSize() refuses units that mean two things, and sizeHint() has the spelling", () => {
  for (const text of ["512m", "512M", "512Mb", "512 Mbit"]) {
    assert.equal(parseSize(text), undefined, text);
    assert.match(sizeHint(text) ?? "", /write 512MB or 512MiB$/, text);
  }
  assert.equal(sizeHint("512MB"), undefined);
});

Deno.test("parseSwitch() reads the usual words in any case", () => {
  for (const text of ["on", "TRUE", "True", "yes", "1"]) {
    assert.equal(parseSwitch(text), true, text);
  }
  for (const text of ["OFF", "False", "no", "0"]) assert.equal(parseSwitch(text), false, text);
  for (const text of ["", "2", "none", "true1"]) assert.equal(parseSwitch(text), undefined, text);
});

Deno.test("splitList() splits at commas and white space", () => {
  assert.deepEqual(splitList(" a, b ,c\n d,"), ["a", "b", "c", "d", ""]);
  assert.deepEqual(splitList(" "), []);
});

Deno.test("formatSize() uses the largest unit that fits, and parseSize() reads the result", () => {
  const rows: [bytes: number, text: string][] = [
    [0, "0 bytes"],
    [1, "1 byte"],
    [12.4, "12 bytes"],
    [1_023, "1023 bytes"],
    [1_023.6, "1.0 KiB"],
    [2_000_000, "1.9 MiB"],
    [2 ** 20 - 1, "1.0 MiB"],
    [35_756_000, "34.1 MiB"],
    [2 ** 28, "256 MiB"],
    [2 ** 62, "4096 PiB"],
  ];
  for (const [bytes, text] of rows) assert.equal(formatSize(bytes), text);
  for (const bytes of [1, 512, 2 ** 11, 3 * 2 ** 29]) {
    assert.equal(parseSize(formatSize(bytes)), bytes);
  }
});
