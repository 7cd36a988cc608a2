import assert from "node:assert/strict";
import { eventually } from "../../tests/eventually.ts";
import { messagesIn } from "../encoding/content.ts";
import { connect } from "../transport/connection.ts";
import { type SharedReader, sharedReaderOf, type Update } from "./pools.ts";

/** Loops that share a response, whose events the test sends. */
function given() {
  const asked: string[] = [];
  let events: ReadableStreamDefaultController<Uint8Array> | undefined;
  const fetch: typeof globalThis.fetch = (url, { body, signal } = {}) => {
    asked.push(`${new URL(`${url}`).pathname} ${body}`);
    const stream = new ReadableStream<Uint8Array>({
      start(control) {
        events = control;
        signal?.addEventListener("abort", () => control.error(signal.reason));
      },
    });
    return Promise.resolve(new Response(stream));
  };
  const connection = connect("http://one", { fetch, collect: true });
  const followers: SharedReader[] = [];
  const follow = (name: string, offset: string, incarnation = "i") => {
    const follower = sharedReaderOf(connection, name);
    followers.push(follower);
    return { follower, next: follower.next(offset, incarnation) };
  };
  return {
    asked,
    follow,
    /** Starts two loops that send their own requests, as the first ones always do. */
    async fill() {
      for (const name of ["x", "y"]) assert.equal(await follow(name, "0").next, undefined);
    },
    async tell(event: object) {
      const open = await eventually(() => events, "a response is open");
      open.enqueue(new TextEncoder().encode(`event: data\ndata:${JSON.stringify(event)}\n\n`));
    },
    /** Ends all loops, and with them the response. */
    async leave() {
      for (const { leave } of followers) leave();
      await new Promise((resolve) => setTimeout(resolve, 0));
    },
  };
}

function messagesOf(update: Update | undefined): unknown[] | undefined {
  return update && messagesIn(update.payload);
}

/** An event with a JSON message. */
function message(stream: string, offset: string, data: unknown) {
  return { stream, offset, encoding: "json", data: [data] };
}

Deno.test("many loops get the messages of their streams from one response", async () => {
  const { asked, follow, fill, tell, leave } = given();
  await fill();
  const [a, b] = [follow("a", "0"), follow("b", "4")];
  await tell(message("b", "6~i", "for b"));
  await tell(message("a", "2~i", "for a"));
  assert.deepEqual(messagesOf(await a.next), ["for a"]);
  const response = await b.next;
  assert.equal(response?.offset, "6");
  assert.deepEqual(messagesOf(response), ["for b"]);
  assert.deepEqual(asked, ["/__ursula/live stream=a&from=0%7Ei&stream=b&from=4%7Ei"]);
  await leave();
});

Deno.test("a loop gets no message of a new stream at the same path", async () => {
  const { follow, fill, tell, leave } = given();
  await fill();
  const [old, present] = [follow("a", "2", "old"), follow("a", "2", "new")];
  await tell(message("a", "4~new", "news"));
  assert.deepEqual(messagesOf(await present.next), ["news"]);
  assert.equal(await old.next, undefined, "it finds out by itself");
  await leave();
});

Deno.test("a loop that has missed a message reads it by itself", async () => {
  const { follow, fill, tell, leave } = given();
  await fill();
  const { follower, next } = follow("a", "0");
  await tell(message("a", "2~i", 1));
  assert.deepEqual(messagesOf(await next), [1]);
  const later = follower.next("2", "i");
  // The server hasn't sent this one's data.
  await tell({ stream: "a", offset: "4~i" });
  assert.equal(await later, undefined);
  await leave();
});

Deno.test("a loop that asks for the same offset again doesn't get the messages after it", async () => {
  const { follow, fill, tell, leave, asked } = given();
  await fill();
  const { follower, next } = follow("a", "0");
  await tell(message("a", "2~i", 1));
  await tell(message("a", "4~i", 2));
  await next;
  // For example, the request for the times of the first message has failed.
  const again = follower.next("0", "i");
  await eventually(() => asked.length >= 2, "it asks again");
  assert.equal(asked[1], "/__ursula/live stream=a&from=0%7Ei");
  await tell(message("a", "2~i", 1));
  assert.equal((await again)?.offset, "2");
  await leave();
});
