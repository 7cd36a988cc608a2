import assert from "node:assert/strict";
import * as fc from "fast-check";
import { failure } from "../../tests/client/answers.ts";
import { VirtualTime } from "../../tests/client/virtual_time.ts";
import { anyCharacter } from "../../tests/fixtures/characters.ts";
import { type ConnectOptions, type FollowOptions, Ursula } from "../mod.ts";

const TYPE = { "content-type": "text/event-stream" };
const encoder = new TextEncoder();

/** An event of the server. */
type Event = Readonly<Record<string, unknown>>;

/** An event with JSON messages. */
function news(stream: string, offset: string, ...data: unknown[]): Event {
  return { stream, offset, encoding: "json", data };
}

/** A client, and the fields of the requests to a server that answers like this. */
function given(
  respond: (fields: URLSearchParams, path: string) => Response,
  options: ConnectOptions = {},
) {
  const asked: URLSearchParams[] = [];
  const ursula = new Ursula("http://one", {
    ...options,
    fetch(input, init) {
      const fields = new URLSearchParams(`${init?.body ?? ""}`);
      asked.push(fields);
      return Promise.resolve(respond(fields, new URL(`${input}`).pathname));
    },
  });
  return { ursula, asked };
}

/** A response with all events after an `id`, which is `~` and a number. */
function eventsAfter(id: string | null, events: readonly Event[]): Uint8Array<ArrayBuffer> {
  const from = Number(id?.slice(1) ?? 0);
  const text = events.slice(from).map((event, at) => {
    const kind = "data" in event ? "data" : "control";
    return `id:~${from + at + 1}\nevent:${kind}\ndata:${JSON.stringify(event)}\n\n`;
  });
  return encoder.encode(`:   \nretry:100\n${text.join("")}`);
}

/** A response that breaks after so many bytes, and comes in pieces. */
function broken(bytes: Uint8Array, length: number, piece: number): Response {
  let at = 0;
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      const end = Math.min(at + piece, length);
      if (at >= Math.min(bytes.length, length)) controller.error(new TypeError("it broke"));
      else controller.enqueue(bytes.subarray(at, end));
      at = end;
    },
  });
  return new Response(body, { headers: TYPE });
}

/** Everything that comes from these events, until there is an error or so many results. */
async function take(events: readonly Event[], count: number, options: FollowOptions = {}) {
  using time = new VirtualTime();
  const { ursula } = given(() => new Response(eventsAfter(null, events), { headers: TYPE }));
  const results: unknown[] = [];
  const reading = async () => {
    for await (const batch of ursula.follow("a/*", options).batches()) {
      results.push(batch);
      if (results.length === count) return;
    }
  };
  await time.until(reading());
  return results as Event[];
}

Deno.test("follow() returns each message once and in order, whatever byte a connection breaks at", async () => {
  const message = fc.tuple(fc.constantFrom("a/1", "a/2", "a/é"), fc.string({ unit: anyCharacter }));
  const cut = fc.integer({ min: 1, max: 600 });
  const property = fc.property(
    fc.array(message, { minLength: 1, maxLength: 20 }),
    fc.array(cut, { minLength: 1, maxLength: 10 }),
    fc.integer({ min: 1, max: 300 }),
    async (messages, cuts, piece) => {
      using time = new VirtualTime();
      const events = messages.map(([stream, text], at) => news(stream, `${at}~i`, text));
      let turn = 0;
      const { ursula } = given((fields) => {
        assert.equal(fields.get("pattern"), "a/*");
        // In the end, all get through.
        const length = cuts[turn++] ?? Infinity;
        return broken(eventsAfter(fields.get("id"), events), length, piece);
      });
      const got: unknown[] = [];
      const reading = async () => {
        for await (const { stream, message } of ursula.follow("a/*")) {
          got.push([stream, message]);
          if (got.length === messages.length) return;
        }
      };
      await time.until(reading());
      assert.deepEqual(got, messages);
    },
  );
  await fc.assert(property, { numRuns: 40 });
});

Deno.test("follow() begins with all messages if it is asked to", async () => {
  const { ursula, asked } = given(() => {
    return new Response(eventsAfter(null, [news("a/1", "2~i", 1)]), { headers: TYPE });
  });
  for (const from of ["-1", "now", undefined] as const) {
    for await (const { message } of ursula.follow("a/*", { from })) {
      assert.equal(message, 1);
      break;
    }
  }
  assert.deepEqual(asked.map((fields) => fields.get("id")), ["~", null, null]);
  const wrong = ursula.follow("a/*", { from: "10m" as "now" })[Symbol.asyncIterator]();
  await assert.rejects(wrong.next(), TypeError);
});

Deno.test("follow() decodes messages as other readers do", async () => {
  const events = [
    news("a/1", "2~i", 1.5, { b: [2] }),
    { stream: "a/2", offset: "3~i", encoding: "text", data: "é" },
    { stream: "a/3", offset: "1~i", encoding: "base64", data: "/w==" },
  ];
  const messagesOf = async (options: FollowOptions) =>
    (await take(events, 3, options)).map(({ messages }) => messages);
  const bytes = [[encoder.encode("é")], [new Uint8Array([255])]];
  assert.deepEqual(await messagesOf({}), [[1.5, { b: [2] }], ...bytes]);
  assert.deepEqual(await messagesOf({ json: "text" }), [["1.5", '{"b":[2]}'], ...bytes]);
});

Deno.test("follow() tells what happens to streams, and goes on", async () => {
  const events = [
    { stream: "a/1", error: { status: 503, code: "no_leader", message: "soon" } },
    { stream: "a/1", error: { status: 404, code: "stream_not_found", message: "none" } },
    { stream: "a/1", offset: "0~j", recreated: true },
    { stream: "a/2", offset: "4~i", truncatedOffset: "2" },
    { upToDate: true },
    { stream: "a/2", offset: "4~i", closed: true },
  ];
  const found = await take(events, 4);
  assert.deepEqual(found.map(({ stream, deleted }) => [stream, deleted]), [
    ["a/1", true],
    ["a/1", false],
    ["a/2", false],
    ["a/2", false],
  ]);
  const [, recreated, truncated, closed] = found;
  assert.deepEqual([recreated?.offset, recreated?.incarnation], ["0", "j"]);
  assert.deepEqual([truncated?.truncatedOffset, closed?.closed], ["2", true]);
});

Deno.test("follow() fails if it can't return all messages", async () => {
  for (
    const [event, code] of [
      [{ pattern: "a/*", more: true }, "too_many_streams"],
      [{ stream: "a/1", offset: "4~i", truncatedOffset: "2" }, "stream_truncated"],
      [
        { stream: "a/1", error: { status: 400, code: "offset_beyond_tail", message: "why" } },
        "offset_beyond_tail",
      ],
    ] as const
  ) {
    const { ursula } = given(() => new Response(eventsAfter(null, [event]), { headers: TYPE }));
    const next = ursula.follow("a/*")[Symbol.asyncIterator]().next();
    await assert.rejects(next, { name: "UrsulaError", code, message: /a\/[1*]/ });
  }
  const { ursula } = given(() => Response.json({}));
  const next = ursula.follow("a/*")[Symbol.asyncIterator]().next();
  await assert.rejects(next, { code: "unexpected_response" });
});

Deno.test("follow() reads a snapshot that has replaced messages, and continues after it", async () => {
  using time = new VirtualTime();
  const trimmed = { status: 410, code: "offset_trimmed", message: "gone" };
  const { ursula, asked } = given((fields, path) => {
    if (path.endsWith("/bootstrap")) {
      const parts = ['"state"', '"after"'].map((body) =>
        `--x\r\ncontent-type: application/json\r\n\r\n${body}\r\n`
      );
      return new Response(`${parts.join("")}--x--\r\n`, {
        headers: {
          "content-type": "multipart/mixed; boundary=x",
          "stream-snapshot-offset": "8",
          "stream-next-offset": "16",
          "stream-incarnation": "i",
        },
      });
    }
    const events = fields.has("stream")
      ? [news("a/1", "20~i", "new")]
      : [{ stream: "a/1", error: trimmed }, news("a/2", "2~i", "other"), { upToDate: true }];
    return new Response(eventsAfter(null, events), { headers: TYPE });
  });
  const found: unknown[] = [];
  const reading = async (onSnapshot?: FollowOptions["onSnapshot"]) => {
    for await (const { stream, message } of ursula.follow("a/*", { onSnapshot })) {
      found.push([stream, message]);
      if (message === "new") return;
    }
  };
  await time.until(reading((state, stream) => found.push([stream, state])));
  assert.deepEqual(found, [["a/1", "state"], ["a/1", "after"], ["a/2", "other"], ["a/1", "new"]]);
  assert.equal(
    `${asked.at(-1)}`,
    "stream=a%2F1&from=16%7Ei&stream=a%2F2&from=2%7Ei&pattern=a%2F*&ids=first&trimmed=true&id=%7E3&lasting=true",
  );
  await assert.rejects(time.until(reading()), { code: "snapshot_ignored" });
});

Deno.test("follow() asks for the token each time, and ends with its signal", async () => {
  using time = new VirtualTime();
  let tokens = 0;
  const stop = new AbortController();
  const { ursula, asked } = given(() => new Response(eventsAfter(null, []), { headers: TYPE }), {
    token: () => {
      if (++tokens === 5) stop.abort(new Error("enough"));
      return "secret";
    },
  });
  const next = ursula.follow("a/*", { signal: stop.signal })[Symbol.asyncIterator]().next();
  await assert.rejects(time.until(next), /enough/);
  assert.ok(asked.length >= 4);
  assert.equal(time.pending, 0);
});

Deno.test("follow() says that a proxy may hold back the response", async () => {
  using time = new VirtualTime();
  const held = (_: unknown, init?: RequestInit) =>
    new Promise<Response>((_, reject) => {
      init?.signal?.addEventListener("abort", () => reject(init.signal?.reason));
    });
  const ursula = new Ursula("http://one", { fetch: held });
  const first = ursula.follow("chats/*")[Symbol.asyncIterator]().next();
  await time.until(assert.rejects(first, /no response; maybe a proxy holds it back/));
});

Deno.test("follow() goes on if a stream ends before its snapshot is read", async () => {
  using time = new VirtualTime();
  const trimmed = { status: 410, code: "offset_trimmed", message: "gone" };
  const events = [{ stream: "a/1", error: trimmed }, news("a/2", "2~i", "other")];
  // The second one is for a stream that still has forks.
  for (const [status, code] of [[404, "stream_not_found"], [410, "stream_gone"]] as const) {
    const { ursula } = given((_, path) =>
      path.endsWith("/bootstrap")
        ? failure(status, code)
        : new Response(eventsAfter(null, events), { headers: TYPE })
    );
    const found: unknown[] = [];
    const reading = async () => {
      for await (const { stream, deleted } of ursula.follow("a/*").batches()) {
        if (found.push([stream, deleted]) === 2) return;
      }
    };
    await time.until(reading());
    assert.deepEqual(found, [["a/1", true], ["a/2", false]], code);
  }
});

Deno.test("follow() gives up if malformed events keep it from catching up", async () => {
  using time = new VirtualTime();
  const { ursula } = given(() => new Response("event:data\ndata:{\n\n", { headers: TYPE }));
  const stop = new AbortController();
  setTimeout(() => stop.abort(), 60_000);
  const all = Array.fromAsync(ursula.follow("a/*", { live: false, signal: stop.signal }));
  await assert.rejects(time.until(all), { code: "unexpected_response" });
});

Deno.test("follow() from the beginning reports a gap in a stream that was empty", async () => {
  const events = [{ upToDate: true }, { trimmed: true, ...news("a/1", "90~i", 1) }];
  const { ursula } = given(() => new Response(eventsAfter(null, events), { headers: TYPE }));
  const batches = ursula.follow("a/*", { from: "beginning" }).batches();
  const { value } = await batches.next();
  await batches.return();
  assert.deepEqual([value?.messages, value?.skipped], [[1], true]);
});

Deno.test("follow() from the beginning has no gap in an old stream that is unavailable at first", async () => {
  const events = [
    { stream: "a/old", error: { status: 503, code: "no_leader", message: "no leader" } },
    { upToDate: true },
    { trimmed: true, ...news("a/old", "6~i", 1) },
    { trimmed: true, ...news("a/new", "6~i", 1) },
  ];
  const batches = await take(events, 2, { from: "beginning" });
  assert.deepEqual(batches.map(({ skipped }) => skipped), [false, true]);
});

Deno.test("a plain loop of follow() names the stream of a gap, and waits for onGap", async () => {
  const events = [{ upToDate: true }, { trimmed: true, ...news("a/1", "90~i", 1) }];
  const { ursula } = given(() => new Response(eventsAfter(null, events), { headers: TYPE }));
  const error = { code: "messages_skipped", message: /a\/1 .*onGap/ };
  await assert.rejects(Array.fromAsync(ursula.follow("a/*")), error);
  const seen: unknown[] = [];
  const onGap = async (stream: string) => seen.push(await Promise.resolve(stream));
  for await (const { message } of ursula.follow("a/*", { onGap })) {
    seen.push(message);
    break;
  }
  assert.deepEqual(seen, ["a/1", 1]);
});
