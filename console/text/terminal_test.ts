import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isTerminalOutput, terminalLines } from "./terminal.ts";

function shown(output: string): string {
  return terminalLines(output).map((line) => line.map(({ text }) => text).join("")).join("\n");
}

Deno.test("terminalLines() overwrites as a terminal does", () => {
  for (
    const [output, expected] of [
      ["10%\r50%\r100%\ndone", "100%\ndone"],
      ["loading\rok", "okading"],
      ["loading\r\x1b[Kok", "ok"],
      ["loading\x1b[2K\x1b[1Gok", "ok"],
      ["abcd\x1b[2D\x1b[1K", "   d"],
      ["a\r\nb\r\r\nc\r", "a\nb\nc"],
      ["wait |\b/\b-", "wait -"],
      ["a 1%\nb 1%\n\x1b[2Aa 9%\x1b[1Eb 8%\n", "a 9%\nb 8%\n"],
      ["log\na\nb\n\x1b[2F\x1b[Jend", "log\nend"],
      ["a\x1b[2Cb", "a  b"],
      ["😀😀\rx", "x😀"],
      ["a\tb\n12345678\tc\t", "a       b\n12345678        c"],
      ["name     10%\r\t100%", "name    100%"],
      ["\x1b[2Ia\x1b[2Zb\x1b[3`c\x1b[2ad", "  c  d  b       a"],
      ["get \x1b710%\x1b850%\x1b8100%", "get 100%"],
      ["get \x1b[s10%\nlog\x1b[u\x1b[K100%\x1b[1e!", "get 100%\nlog     !"],
      ["10%\x1b8\x1b[?u 50%", "10% 50%"],
      ["abcdef\x1b[2G\x1b[2X", "a  def"],
      ["abcdef\x1b[2G\x1b[2Px", "axef"],
      ["abc\x1b[2G\x1b[2@x", "ax bc"],
      ["a\nb\nc\x1b[A\x1b[Lx", "a\nx\nb\nc"],
      ["a\nbbb\nc\x1b[A\x1b[M\x1b[2Cx", "a\nc x"],
      ["a\x1bDb\x1bEc\x0f", "a\n b\nc"],
      ["\x1b[?25l\x1b]0;title\x07\x1b]8;;https://a.test\x1b\\link\x1b]8;;\x1b\\\x1b(B", "link"],
    ] as const
  ) assert.equal(shown(output), expected, JSON.stringify(output));
});

Deno.test("terminalLines() keeps text that is cleared, concealed or in a broken sequence", () => {
  for (const clear of ["\x1b[H\x1b[2J\x1b[3J", "\x1b[H\x1b[J", "\x1bc", "\x1b[2J\x1b[9A\x1b[J"]) {
    assert.equal(shown(`a\nb${clear}c`), "a\nb\nc");
  }
  assert.equal(shown("\x1b[8msecret"), "secret");
  assert.equal(shown("\x1b]0;a\nb\x07\x1b[\nc\x1bPd"), "\x1b]0;a\nb\x1b[\nc\x1bPd");
  assert.equal(shown(`${"a\n".repeat(300)}\x1b[999A\x1b[J`), "a\n".repeat(200));
});

Deno.test("terminalLines() keeps the latest status lines below the log", () => {
  const status = (row: number, text: string) => `\x1b7\x1b[${row};0f${text}\x1b8`;
  const log = `a\n${status(24, "10%")}b\n${status(24, "100%")}c${status(25, "1 s")}d`;
  assert.equal(shown(log), "a\nb\ncd\n100%\n1 s");
  assert.equal(shown(`${log}\x1b[J`), "a\nb\ncd");
});

Deno.test("terminalLines() keeps styles across lines and below overwritten text", () => {
  const styles = (output: string) =>
    terminalLines(output).flat().map((
      { text, style },
    ) => [text, style.color, ...style.decorations]);
  assert.deepEqual(styles("\x1b[1;31ma\nbc\x1b[m\rd"), [
    ["a", "187, 0, 0", "bold"],
    ["d", undefined],
    ["c", "187, 0, 0", "bold"],
  ]);
  assert.deepEqual(styles("\x1b[31m\x1b7\x1b[1;32m\x1b8a\x1b[4mb"), [
    ["a", "187, 0, 0"],
    ["b", "187, 0, 0", "underline"],
  ]);
  assert.deepEqual(styles("\x1b[38;5;196ma\x1b[38:2::1:2:3;4:3mb\x1b[4:0mc"), [
    ["a", "255, 0, 0"],
    ["b", "1, 2, 3", "underline"],
    ["c", "1, 2, 3"],
  ]);
});

Deno.test("terminalLines() shows nothing of a command whose end hasn't arrived", () => {
  const command = "\x1b[38;5;196m";
  for (let end = 1; end <= command.length; end++) {
    assert.equal(shown(`a${command.slice(0, end)}`), "a");
  }
});

Deno.test("terminalLines() shows what was written last, whatever came before", async () => {
  const part = fc.constantFrom(
    ..."\x1b\r\n\b\t[];?:012789@ABCDEFGHIJKLMPXZdmsu😀",
    "\x1b[",
    "999999999999",
    "\x1b7",
    "\x1b8",
    "\x1b[H",
  );
  await fc.assert(fc.property(fc.array(part, { size: "large" }), (parts) => {
    const text = shown(`${parts.join("")}\nthe end`);
    assert.ok(text.includes("the end") && text.isWellFormed());
  }));
});

Deno.test("isTerminalOutput() doesn't count the line breaks of Windows", () => {
  assert.deepEqual(["a\r\nb\r", "a\rb", "\x1b[1m"].map(isTerminalOutput), [false, true, true]);
});
