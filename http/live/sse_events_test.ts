import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { formatEventId } from "../../protocol/mod.ts";
import { joinBytes } from "../../stream/mod.ts";
import { patterned } from "../../tests/cold/expectations.ts";
import { anyCharacter } from "../../tests/fixtures/characters.ts";
import { textOf } from "../../tests/fixtures/commands.ts";
import {
  controlEvent,
  DataEvent,
  dataEvent,
  type DataForm,
  dataFormOf,
  shortEvents,
} from "./sse_events.ts";

const encoder = new TextEncoder();

/** Parses the data of an event like the HTML standard. */
function dataOf(event: Uint8Array): string {
  const lines = textOf(event).split(/\r\n|\n|\r/);
  assert.equal(lines.shift(), "id:7");
  assert.equal(lines.shift(), "event: data");
  assert.deepEqual(lines.splice(-2), ["", ""]);
  return lines.map((line) => {
    assert.ok(line.startsWith("data:"), line);
    return line.slice("data:".length).replace(/^ /, "");
  }).join("\n");
}

function textEvent(text: string): string {
  return textOf(dataEvent(encoder.encode(text), "text", "7"));
}

Deno.test("dataEvent() writes a line of text per line", () => {
  assert.equal(textEvent("one"), "id:7\nevent: data\ndata:one\n\n");
  assert.equal(textEvent("one\ntwo"), "id:7\nevent: data\ndata:one\ndata:two\n\n");
  assert.equal(textEvent("one\n"), "id:7\nevent: data\ndata:one\ndata:\n\n");
  assert.equal(textEvent("\n\n"), "id:7\nevent: data\ndata:\ndata:\ndata:\n\n");
  assert.equal(textEvent(""), "id:7\nevent: data\ndata:\n\n");
});

Deno.test("dataEvent() prevents text from adding fields", () => {
  assert.equal(
    textEvent("a\revent: control\r\ndata: {}\n\n"),
    "id:7\nevent: data\ndata:a\ndata:event: control\ndata:data: {}\ndata:\ndata:\n\n",
  );
});

Deno.test("dataEvent() keeps a space at the start of a line", () => {
  assert.equal(
    textEvent(" a\n  b\n \nc "),
    "id:7\nevent: data\ndata:  a\ndata:   b\ndata:  \ndata:c \n\n",
  );
});

Deno.test("dataEvent() preserves text except for the type of line breaks", async () => {
  const texts = fc.string({
    unit: fc.constantFrom("a", " ", "\n", "\r", ":", "é", "😀", "\u2028"),
  });
  await fc.assert(fc.property(texts, (text) => {
    const event = dataEvent(encoder.encode(text), "text", "7");
    assert.equal(dataOf(event), text.replace(/\r\n|\r/g, "\n"));
  }));
});

Deno.test("dataEvent() writes stored JSON as an array in one line", () => {
  const json = (text: string) => textOf(dataEvent(encoder.encode(text), "json", "7"));
  assert.equal(json(`{"a":1},`), `id:7\nevent: data\ndata:[{"a":1}]\n\n`);
  assert.equal(json(`1,"b\\n",null,`), `id:7\nevent: data\ndata:[1,"b\\n",null]\n\n`);
  assert.equal(json(""), "id:7\nevent: data\ndata:[]\n\n");
});

Deno.test("dataEvent() writes other bytes as base64 with padding", () => {
  for (const [bytes, text] of [[[], ""], [[255], "/w=="], [[0, 16], "ABA="], [[1, 2, 3], "AQID"]]) {
    const event = dataEvent(new Uint8Array(bytes as number[]), "base64", "7");
    assert.equal(textOf(event), `id:7\nevent: data\ndata:${text}\n\n`);
  }
  const view = new Uint8Array([9, 1, 2, 3, 9]).subarray(1, 4);
  assert.equal(textOf(dataEvent(view, "base64", "7")), "id:7\nevent: data\ndata:AQID\n\n");
});

Deno.test("dataEvent() begins a new line of base64 after every 30,000 bytes", () => {
  const bytes = patterned(80_000);
  const whole = textOf(dataEvent(bytes, "base64", "7"));
  const lines = dataOf(encoder.encode(whole)).split("\n");
  assert.deepEqual(lines.map((line) => line.length), [40_000, 40_000, 26_668]);
  assert.ok(Buffer.from(lines.join(""), "base64").equals(bytes));
  const event = new DataEvent("base64", "7");
  let pieces = "";
  for (let at = 0; at < bytes.length; at += 7_000) {
    const piece = bytes.subarray(at, at + 7_000);
    pieces += textOf(event.write(piece, at + piece.length === bytes.length));
  }
  assert.ok(pieces === whole, "the same event");
});

Deno.test("controlEvent() contains the next offset, and no cursor if the stream is closed", () => {
  const control = {
    nextOffset: "007",
    incarnation: "f.0.1",
    cursor: 42,
    upToDate: false,
    closed: false,
  };
  const said = (more: Partial<typeof control>) => {
    const text = textOf(controlEvent({ ...control, ...more }));
    const [, mark, data = ""] =
      /^id:007~f\.0\.1(!?)\nevent: control\ndata:(\{.*\})\n\n$/.exec(text) ?? [];
    assert.equal(mark, more.closed ? "!" : "");
    return JSON.parse(data);
  };
  assert.deepEqual(said({}), { streamNextOffset: "007", streamCursor: "42" });
  assert.deepEqual(said({ upToDate: true }), {
    streamNextOffset: "007",
    streamCursor: "42",
    upToDate: true,
  });
  assert.deepEqual(said({ upToDate: true, closed: true }), {
    streamNextOffset: "007",
    upToDate: true,
    streamClosed: true,
  });
});

Deno.test("dataFormOf() selects base64 for everything except text and JSON", () => {
  const forms = [
    ["text/plain", "text"],
    ["Text/HTML; charset=utf-8", "text"],
    ["application/octet-stream", "base64"],
    ["application/x-ndjson", "base64"],
    ["context/plain", "base64"],
  ] as const;
  for (const [type, form] of forms) assert.equal(dataFormOf(type, false), form, type);
  assert.equal(dataFormOf("application/json", true), "json");
});

Deno.test("DataEvent writes the same event for all pieces", async () => {
  const bytes = fc.uint8Array({ maxLength: 40 }).map((all) => all.map((byte) => byte % 64));
  const forms = fc.constantFrom<DataForm>("text", "base64", "json");
  await fc.assert(fc.property(bytes, forms, fc.nat(40), fc.nat(40), (all, form, one, other) => {
    const cuts = [Math.min(one, other, all.length), Math.min(Math.max(one, other), all.length)];
    // The caller never splits text between CR and LF.
    if (form === "text" && cuts.some((cut) => all[cut - 1] === 13 && all[cut] === 10)) return;
    // Stored JSON ends with a comma, which belongs to the last piece.
    if (form === "json" && cuts[1] === all.length && all.length > 0) return;
    const event = new DataEvent(form, "7");
    const pieces = [
      event.write(all.subarray(0, cuts[0]), false),
      event.write(all.subarray(cuts[0], cuts[1]), false),
      event.write(all.subarray(cuts[1]), true),
    ];
    assert.equal(pieces.map(textOf).join(""), textOf(dataEvent(all, form, "7")));
  }));
});

Deno.test("joinBytes([]) joins two arrays", () => {
  assert.equal(textOf(joinBytes([encoder.encode("ab"), encoder.encode("c")])), "abc");
});

Deno.test("shortEvents() gives the same bytes as the two events", async () => {
  const values = fc.array(fc.jsonValue({ stringUnit: anyCharacter }), { minLength: 1 });
  await fc.assert(fc.property(values, fc.boolean(), (messages, closed) => {
    const stored = encoder.encode(messages.map((value) => `${JSON.stringify(value)},`).join(""));
    const control = { nextOffset: "7", incarnation: "a1", cursor: 3, upToDate: true, closed };
    for (const form of ["json", "text", "base64"] as const) {
      const events = [dataEvent(stored, form, formatEventId("7", "a1")), controlEvent(control)];
      assert.deepEqual(shortEvents(stored, form, control), joinBytes(events));
    }
  }));
});

Deno.test("shortEvents() declines text that needs further lines or a space", () => {
  const control = { nextOffset: "7", incarnation: "a1", cursor: 3, upToDate: true, closed: false };
  for (const text of [" a", "a\nb", "a\r"]) {
    assert.equal(shortEvents(encoder.encode(text), "text", control), undefined);
  }
});
