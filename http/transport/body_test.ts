import assert from "node:assert/strict";
import { SimClock } from "../../tests/sim/clock.ts";
import { BodyReader } from "./body.ts";
import { BodyBudget } from "./body_budget.ts";

const LIMIT = 100_000;
const IN_FLIGHT_MAX = 150_000;

/** A body that the test sends in pieces. */
class Upload {
  controller!: ReadableStreamDefaultController<Uint8Array>;
  cancelled = false;
  readonly request: Request;

  /** @param announced `Content-Length`, left out for a chunked body */
  constructor(announced?: number | string) {
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        this.controller = controller;
      },
      cancel: () => {
        this.cancelled = true;
      },
    });
    const headers = new Headers();
    if (announced !== undefined) headers.set("content-length", String(announced));
    this.request = new Request("http://node/", { method: "POST", body, headers });
  }

  send(length: number): this {
    this.controller.enqueue(new Uint8Array(length).fill(7));
    return this;
  }

  end(): this {
    this.controller.close();
    return this;
  }
}

function given() {
  const clock = new SimClock();
  const reader = new BodyReader(clock, new BodyBudget({ bytesMax: IN_FLIGHT_MAX }));
  const read = async (upload: Upload, limit = LIMIT) => {
    const result = await reader.read(upload.request, limit);
    return typeof result === "string" ? result : result.length;
  };
  return { clock, reader, read };
}

/** Short bodies with a length are read at once, and all others in pieces. */
const KINDS: [name: string, announced: (length: number) => number | undefined, length: number][] = [
  ["short", (length) => length, 1_000],
  ["long", (length) => length, 70_000],
  ["chunked", () => undefined, 80_000],
];

for (const [name, announced, length] of KINDS) {
  Deno.test(`read() returns a ${name} body, and then releases it`, async () => {
    const { reader, read } = given();
    const upload = new Upload(announced(length)).send(length / 2);
    const reading = read(upload);
    await new Promise((resolve) => setTimeout(resolve, 0));
    assert.equal(reader.budget.bytes, name === "short" ? 0 : length / 2, "what has come");
    upload.send(length / 2).end();
    assert.equal(await reading, length);
    assert.equal(reader.budget.bytes, 0);
  });

  Deno.test(`read() gives up a ${name} body without progress`, async () => {
    const { clock, reader, read } = given();
    const upload = new Upload(announced(length)).send(1);
    const reading = read(upload);
    await clock.run(29_000);
    let over = false;
    reading.then(() => over = true);
    await clock.run(0);
    assert.equal(over, false);
    await clock.run(8_000);
    assert.equal(over, true);
    assert.equal(await reading, "request_timeout");
    assert.equal(reader.budget.bytes, 0);
    await clock.run(60_000);
    assert.equal(await clock.step(), false, "nobody looks after bodies that are over");
  });

  Deno.test(`read() reports that a ${name} body has ended too early`, async () => {
    const { reader, read } = given();
    const upload = new Upload(announced(length)).send(1);
    const reading = read(upload);
    await new Promise((resolve) => setTimeout(resolve, 0));
    upload.controller.error(new Error("connection reset"));
    assert.equal(await reading, "body_broken_off");
    assert.equal(reader.budget.bytes, 0);
  });

  Deno.test(`settle() only waits for a ${name} body that has already begun`, async () => {
    const { clock, reader, read } = given();
    const upload = new Upload(announced(length)).send(1);
    const reading = read(upload);
    let settled = false;
    reader.settle().then(() => settled = true);
    const later = new Upload(announced(length)).send(1);
    const readingLater = read(later);
    await clock.run(2_000);
    assert.equal(settled, false);
    upload.send(length - 1).end();
    assert.equal(await reading, length);
    await clock.run(100);
    assert.equal(settled, true);
    later.controller.error(new Error("closed"));
    assert.equal(await readingLater, "shutting_down");
  });

  Deno.test(`settle() waits three seconds for a ${name} body, and then doesn't blame the client`, async () => {
    const { clock, reader, read } = given();
    const upload = new Upload(announced(length)).send(1);
    const reading = read(upload);
    const settling = reader.settle();
    await clock.run(3_100);
    await settling;
    upload.controller.error(new Error("closed"));
    assert.equal(await reading, "shutting_down");
    await clock.run(5_000);
    const next = new Upload(announced(length)).send(1);
    const readingNext = read(next);
    await clock.run(0);
    next.controller.error(new Error("connection reset"));
    assert.equal(await readingNext, "body_broken_off");
    reader.close();
  });

  Deno.test(`close() ends a ${name} body`, async () => {
    const { clock, reader, read } = given();
    const reading = read(new Upload(announced(length)).send(1));
    await clock.run(0);
    reader.close();
    assert.equal(await reading, "request_timeout");
    assert.equal(reader.budget.bytes, 0);
    assert.equal(await clock.step(), false);
  });
}

Deno.test("read() accepts empty bodies", async () => {
  const { reader, read } = given();
  assert.equal(await read(new Upload(0)), 0);
  assert.equal(await read(new Upload().end()), 0);
  const none = await reader.read(new Request("http://node/", { method: "POST" }), LIMIT);
  assert.equal(none.length, 0);
});

Deno.test("read() refuses a body that is too large, if possible before reading it", async () => {
  const { reader, read } = given();
  const announced = new Upload(LIMIT + 1);
  assert.equal(await read(announced), "payload_too_large");
  const chunked = new Upload().send(LIMIT).send(1);
  assert.equal(await read(chunked), "payload_too_large");
  assert.equal(chunked.cancelled, true);
  assert.equal(await read(new Upload(LIMIT).send(LIMIT).end()), LIMIT);
  assert.equal(await read(new Upload().send(LIMIT).end()), LIMIT);
  assert.equal(reader.budget.bytes, 0);
});

Deno.test("read() doesn't trust the announced length", async () => {
  const { reader, read } = given();
  assert.equal(await read(new Upload(5).send(LIMIT).send(LIMIT).end()), "payload_too_large");
  for (const text of ["five", "-5", "5, 5", "1e9", "0x10", " "]) {
    assert.equal(await read(new Upload(text).send(8).end()), 8, text);
    assert.equal(await read(new Upload(text).send(LIMIT).send(1).end()), "payload_too_large", text);
    assert.equal(reader.budget.bytes, 0, text);
  }
});

Deno.test("read() refuses bodies while the others take too much memory", async () => {
  const { reader, read } = given();
  const first = new Upload(90_000).send(89_999);
  const reading = read(first);
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(await read(new Upload(60_002)), "overloaded", "before it has come");
  const chunked = new Upload().send(30_000);
  const piecewise = read(chunked);
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(reader.budget.bytes, 119_999);
  chunked.send(30_002);
  assert.equal(await piecewise, "overloaded");
  assert.equal(chunked.cancelled, true);
  assert.equal(reader.budget.bytes, 89_999);
  first.send(1).end();
  assert.equal(await reading, 90_000);
  assert.equal(await read(new Upload(60_001).send(60_001).end()), 60_001);
});

for (const announced of [50_000, 90_000]) {
  Deno.test(`read() still has room if slow bodies have announced ${announced} bytes each`, async () => {
    const { clock, reader, read } = given();
    const slow = Array.from({ length: 100 }, () => new Upload(announced).send(1));
    const reading = slow.map((upload) => read(upload));
    await clock.run(0);
    assert.equal(await read(new Upload(90_000).send(90_000).end()), 90_000);
    assert.equal(await read(new Upload(9_000).send(9_000).end()), 9_000);
    reader.budget.add(IN_FLIGHT_MAX - 10_000);
    // Once the data has arrived, it is refused if there is no room.
    for (const upload of slow) upload.send(announced - 1).end();
    assert.deepEqual(new Set(await Promise.all(reading)), new Set(["overloaded"]));
    assert.equal(reader.budget.bytes, IN_FLIGHT_MAX - 10_000);
  });
}

Deno.test("read() waits while a body makes progress", async () => {
  const { clock, read } = given();
  const upload = new Upload();
  const reading = read(upload);
  for (let minute = 0; minute < 10; minute++) {
    await clock.run(25_000);
    upload.send(1);
  }
  await clock.run(1);
  upload.end();
  assert.equal(await reading, 10);
});
