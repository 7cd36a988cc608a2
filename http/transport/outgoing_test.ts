import assert from "node:assert/strict";
import { sliceOf } from "../../stream/mod.ts";
import { patterned } from "../../tests/cold/expectations.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { LargeReplies, Outgoing, REPLY_BYTES_MIN } from "./outgoing.ts";
import { StalledClients } from "./stalled_clients.ts";

const MIB = 1024 * 1024;

function given(bytesMax = 64 * MIB) {
  const clock = new SimClock();
  return { clock, outgoing: new Outgoing(clock, bytesMax) };
}

Deno.test("body() sends pieces, and counts its bytes until the last one is taken", async () => {
  const { clock, outgoing } = given();
  const bytes = patterned(MIB + 7);
  const reader = outgoing.body(bytes).getReader();
  let taken = 0;
  for (;;) {
    assert.equal(outgoing.bytes, taken === bytes.length ? 0 : bytes.length);
    const { done, value } = await reader.read();
    if (done) break;
    assert.ok(value.length <= MIB / 4);
    assert.deepEqual(value, bytes.subarray(taken, taken + value.length));
    taken += value.length;
  }
  assert.equal(taken, bytes.length);
  await clock.run(200_000);
  assert.equal(await clock.step(), false, "nobody looks after answers that are over");
});

Deno.test("replyBytesMax depends on the data that clients haven't taken yet", async () => {
  const { clock, outgoing } = given();
  assert.equal(outgoing.replyBytesMax, 8 * MIB);
  const streams = Array.from({ length: 15 }, () => outgoing.body(new Uint8Array(4 * MIB)));
  assert.equal(outgoing.replyBytesMax, MIB / 2);
  streams.push(outgoing.body(new Uint8Array(4 * MIB)), outgoing.body(new Uint8Array(4 * MIB)));
  assert.equal(outgoing.replyBytesMax, REPLY_BYTES_MIN);
  for (const stream of streams.slice(0, 9)) await stream.cancel();
  for (const stream of streams.slice(9)) await clock.until(new Response(stream).bytes());
  assert.equal(outgoing.replyBytesMax, 8 * MIB);
});

Deno.test("shared bytes count once, until the last response has ended", async () => {
  const { outgoing } = given();
  const bytes = new Uint8Array(MIB);
  const streams = [outgoing.body(bytes), outgoing.body(bytes)];
  const letGo = outgoing.reserveShared(bytes);
  assert.equal(outgoing.bytes, MIB);
  for (const stream of streams) await stream.cancel();
  assert.equal(outgoing.bytes, MIB);
  letGo();
  assert.equal(outgoing.bytes, 0);
});

Deno.test("a large view counts as the whole buffer that it keeps in memory", async () => {
  const { outgoing } = given();
  const bytes = new Uint8Array(4 * MIB);
  const streams = [outgoing.body(bytes.subarray(0, MIB)), outgoing.body(bytes.subarray(3 * MIB))];
  assert.equal(outgoing.bytes, 4 * MIB);
  for (const stream of streams) await stream.cancel();
  assert.equal(outgoing.bytes, 0);
});

Deno.test("admits() doesn't count responses that are still being prepared", () => {
  const { outgoing } = given(MIB);
  const state = { name: "a", bytes: new Uint8Array(MIB) }, others = outgoing.holding();
  outgoing.reserve(9 * MIB);
  others.set(3 * MIB - 1);
  assert.ok(outgoing.admits(state));
  others.set(3 * MIB);
  assert.ok(!outgoing.admits(state));
});

Deno.test("pieces for many clients are sent over several turns, in order", async () => {
  const { clock, outgoing } = given();
  let taken = 0;
  const readers = Array.from({ length: 30 }, () => outgoing.body(new Uint8Array(MIB)).getReader());
  const reading = Promise.all(readers.map((reader) => reader.read().then(() => taken++)));
  await new Promise((resolve) => setTimeout(resolve, 0));
  assert.equal(taken, 12, "3 MiB");
  await clock.step();
  assert.equal(taken, 24);
  await clock.until(reading);
  for (const reader of readers) await reader.cancel();
});

Deno.test("a client is disconnected after two minutes without progress, but not if it is only slow", async () => {
  const { clock, outgoing } = given();
  const slow = outgoing.body(new Uint8Array(MIB)).getReader();
  const silent = outgoing.body(new Uint8Array(MIB)).getReader();
  await silent.read();
  for (let piece = 0; piece < 4; piece++) {
    await slow.read();
    await clock.run(115_000);
  }
  assert.equal((await slow.read()).done, true);
  await assert.rejects(silent.read(), /client stopped reading/);
  assert.equal(outgoing.bytes, 0);
});

Deno.test("stream() doesn't disconnect a client while the next piece is being read", async () => {
  const { clock, outgoing } = given();
  const bytes = Promise.withResolvers<Uint8Array>();
  const stream = outgoing.stream(1, () => bytes.promise.then((piece) => ({ piece, isLast: true })));
  const whole = new Response(stream).bytes();
  await clock.run(300_000);
  bytes.resolve(new Uint8Array(3));
  assert.equal((await whole).length, 3);
  assert.equal(outgoing.bytes, 0);
});

Deno.test("stream() ends if a piece can't be read, and releases its bytes once", async () => {
  const { outgoing } = given();
  const broken = outgoing.stream(5, () => Promise.reject(new Error("gone")));
  await assert.rejects(new Response(broken).bytes(), /gone/);
  assert.equal(outgoing.bytes, 0);
  const piece = Promise.withResolvers<Uint8Array>();
  const left = outgoing.stream(5, () => piece.promise.then((piece) => ({ piece, isLast: true })));
  const reader = left.getReader();
  const reading = reader.read();
  await reader.cancel();
  piece.resolve(new Uint8Array(1));
  assert.equal((await reading).done, true);
  assert.equal(outgoing.bytes, 0);
});

const KIB = 1024;

function givenTurns() {
  const clock = new SimClock();
  clock.afterIo = clock.defer;
  const replies = new LargeReplies(clock);
  let gone = 0;
  const ask = (bytes: number, times = 1) => {
    for (let i = 0; i < times; i++) {
      const turn = replies.turn(bytes);
      if (turn === undefined) gone++;
      else turn.then(() => gone++);
    }
    return gone;
  };
  const step = async () => {
    await clock.step();
    return gone;
  };
  return { clock, ask, step };
}

Deno.test("turn() limits the large responses per turn, and keeps the order", async () => {
  const { ask, step } = givenTurns();
  assert.equal(ask(1024 * KIB, 10), 3);
  assert.equal(await step(), 6);
  assert.equal(ask(64 * KIB), 6, "whoever comes later waits behind them");
  assert.equal(await step(), 9);
  assert.equal(await step(), 11);
});

Deno.test("turn() allows a response that is larger than the limit", async () => {
  const { ask, step } = givenTurns();
  assert.equal(ask(4096 * KIB, 2), 1);
  assert.equal(await step(), 2);
});

Deno.test("turn() never delays short responses", async () => {
  const { clock, ask, step } = givenTurns();
  ask(1024 * KIB, 4);
  assert.equal(ask(63 * KIB, 1000), 1003);
  assert.equal(await step(), 1004);
  while (await clock.step());
  assert.equal(ask(1024 * KIB, 4), 1007);
});

Deno.test("turn() lets the event loop check for I/O while responses wait", async () => {
  const clock = new SimClock();
  let polls = 0;
  clock.afterIo = (callback) => (polls++, clock.defer(callback));
  const turns = new LargeReplies(clock);
  await clock.until(Promise.all(Array.from({ length: 20 }, () => turns.turn(4 * 1024 ** 2))));
  assert.equal(polls, 19);
});

/** A body of each kind that Deno has taken completely, but not sent. */
async function takenByDeno(headers: HeadersInit = { host: "node" }) {
  const clock = new SimClock(), socket = { untaken: 500, isClosed: false };
  const stalled = new StalledClients(clock, {
    close: () => void (socket.isClosed = true),
    untaken: (remotes) => new Map(remotes.map((remote) => [remote, socket.untaken])),
  });
  const outgoing = new Outgoing(clock, 64 * MIB, stalled);
  const sending = Promise.withResolvers<void>();
  const bodies = [
    outgoing.body(new Uint8Array(MIB)),
    outgoing.slicesBody([sliceOf(new Uint8Array(MIB))]),
    outgoing.stream(MIB, () => ({ piece: new Uint8Array(MIB), isLast: true })),
  ];
  for (const [port, body] of bodies.entries()) {
    const arrival = { remoteAddr: { hostname: "10.0.0.1", port }, completed: sending.promise };
    stalled.note(body, new Request("http://node/", { headers }), arrival);
    await clock.until(Array.fromAsync(body));
  }
  return { clock, outgoing, sending, socket };
}

Deno.test("on Deno, a body counts until it is sent, or its client has left", async () => {
  for (const end of ["resolve", "reject"] as const) {
    const { clock, outgoing, sending, socket } = await takenByDeno();
    await clock.run(60_000);
    assert.equal(outgoing.bytes, 3 * MIB);
    socket.untaken = 0;
    sending[end]();
    await clock.run(0);
    assert.equal(outgoing.bytes, 0);
    await clock.run(200_000);
    assert.deepEqual([outgoing.bytes, socket.isClosed, await clock.step()], [0, false, false]);
  }
});

Deno.test("on Deno, a body counts while its client is slow, but not once it has stalled", async () => {
  const { clock, outgoing, sending, socket } = await takenByDeno();
  for (let minute = 0; minute < 20; minute++) {
    socket.untaken--;
    await clock.run(60_000);
  }
  assert.deepEqual([outgoing.bytes, socket.isClosed], [3 * MIB, false]);
  await clock.run(120_000);
  assert.deepEqual([outgoing.bytes, socket.isClosed], [0, true]);
  sending.resolve();
  await clock.run(0);
  assert.equal(outgoing.bytes, 0);
});

Deno.test("with HTTP/2, a body only counts until Deno has taken it", async () => {
  assert.equal((await takenByDeno({})).outgoing.bytes, 0);
});

Deno.test("close() fails a body that waits for a part, but not one in memory", async () => {
  const outgoing = new Outgoing(new SimClock(), 1 << 30), bytes = new Uint8Array(8 << 20);
  const never = () => outgoing.stream(0, () => new Promise(() => {}), 0);
  const [waiting, later, held] = [never().getReader().read(), never(), outgoing.body(bytes)];
  await new Promise((resolve) => setTimeout(resolve));
  outgoing.close();
  await assert.rejects(waiting, /the server stops/);
  await assert.rejects(later.getReader().read(), /the server stops/);
  assert.equal((await new Response(held).bytes()).length, bytes.length);
  assert.equal(outgoing.bytes, 0);
});
