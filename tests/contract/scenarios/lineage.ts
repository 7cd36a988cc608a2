/** In a restored or copied stream, events keep their ids, and those with results don't run again. */

import assert from "node:assert/strict";
import { editBody } from "../faults.ts";
import { allDone, createJobs, hasReported, startWorker, subscribe } from "../jobs.ts";
import { acknowledgements, claims } from "../network.ts";
import { type Context, forEach, numbered, type Scenario } from "../scenario.ts";
import { Payments, rejection } from "../services.ts";

/** Each is stored in 10 bytes, so they start at 0, 10, … 50. */
const ORDERS = numbered("order-", 6);
/** Stands for the stream's own incarnation. */
const OWN = "own";
/** A recovery raises offsets by a multiple of this. */
const ERA = 2 ** 40;

type Entry = readonly [incarnation: string, min: number, end: number, shift: number];

function offsetOf(position: number): string {
  return String(position).padStart(20, "0");
}

function injectLineage(context: Context, own: string, entries: readonly Entry[]): void {
  const lineage = entries.map(([incarnation, min, end, shift]) => ({
    incarnation: incarnation.replace(OWN, own),
    min_offset: offsetOf(min),
    end_offset: offsetOf(end),
    shift,
  }));
  addToClaims(context, { lineage });
}

/** Adds fields to each claimed stream, also within an acknowledgement. */
function addToClaims({ network }: Context, fields: object): void {
  network.inject(
    (request) => claims(request) || acknowledgements(request),
    editBody((text) => {
      const body = JSON.parse(text);
      for (const stream of (body.next ?? body).streams ?? []) Object.assign(stream, fields);
      return JSON.stringify(body);
    }),
  );
}

function injectHistory({ network }: Context, history: readonly object[], more?: object): void {
  network.inject(
    ({ path }) => path.endsWith("/copy-state"),
    editBody((text) =>
      JSON.stringify({ stream: { ...JSON.parse(text).stream, history, ...more } })
    ),
  );
}

const METHODS = { "consume()": {}, "work()": { batches: true, batchSize: 4 } };

const IDS = forEach(METHODS, (method, handler) => ({
  name: `${method} passes the ids that events had in their source`,
  async run(context) {
    await createJobs(context, ORDERS);
    const own = await context.server.incarnation(context.stream) ?? "";
    injectLineage(context, own, [
      ["empty", 0, 0, 7],
      ["a", 0, 20, 2 ** 40],
      [OWN, 20, 30, 1],
      ["empty", 30, 30, 7],
      ["a", 30, 40, -30],
      // Only positions depend on `min_offset`.
      ["b", 50, 50, 0],
    ]);
    const payments = new Payments(context.resources);
    await allDone(context, startWorker(context, payments, handler));
    const expected = ["a.e13wu1og", "a.e13wu1oq", `${own}.l`, "a.0", "b.14", `${own}.1e`];
    assert.deepEqual([...payments.ids], expected);
  },
}));

/** The output's position, the input's lineage, and how many events have results. */
const POSITIONS: Record<string, readonly [number, string, readonly Entry[], number]> = {
  "within an entry": [120, "a", [["a", 0, 40, 100]], 2],
  "with a negative shift": [10, "a", [["b", 0, 20, 0], ["a", 20, 40, -20]], 3],
  "beyond an entry": [900, "a", [["a", 0, 40, 100]], 4],
  "before an entry": [110, "a", [["b", 0, 20, 0], ["a", 20, 40, 100]], 0],
  "before the stream": [10, "a", [["a", 0, 40, 100]], 0],
  "at an empty entry": [120, "a", [["b", 0, 20, 0], ["a", 20, 20, 100]], 2],
  "with several entries": [130, "a", [["a", 0, 10, 0], ["a", 10, 40, 100], ["a", 0, 50, 110]], 3],
  "of an unknown incarnation, in a stream that isn't a copy,": [20, "b", [], 0],
  "of an incarnation older than the events": [20, "c.0.z", [["c.0.10", 0, 40, 0]], 0],
  "of the stream itself": [30, OWN, [[OWN, 0, 10, 0]], 3],
  "that a repair has moved": [ERA + 20, OWN, [[OWN, 0, 40, ERA]], 2],
  "beyond a repair": [ERA + 50, OWN, [[OWN, 0, 40, ERA]], 4],
  "from after a repair": [ERA + 20, "a", [["a", 0, 50, 0], ["a", 0, 50, ERA]], 2],
  "of an unknown recovery, before the waiting events,": [ERA, "a", [["a", 0, 50, 0]], 0],
};

const OUTPUTS = forEach(POSITIONS, (what, [offset, incarnation, entries, answered]) => ({
  name: `an output's position ${what} skips ${answered} events`,
  async run(context) {
    const { client, server, bucket, stream } = context, output = `${bucket}/output`;
    await createJobs(context, ORDERS);
    const own = await server.incarnation(stream) ?? "";
    injectLineage(context, own, entries);
    await server.create(output);
    const position = `${offsetOf(offset)}~${incarnation.replace(OWN, own)}`;
    await server.setFirstPosition(output, stream, position);
    await allDone(context, client.start({ op: "work", subscription: bucket, output }));
    assert.deepEqual(await server.messages(output), ORDERS.slice(answered));
    assert.equal(await server.position(output, stream), `${offsetOf(60)}~${own}`);
  },
}));

const UNKNOWN: Record<string, readonly [offset: number, incarnation: string]> = {
  "from an unknown recovery of its source": [ERA + 20, "c.0.5"],
  "from an unknown recovery of the input": [ERA + 20, OWN],
  "from an unknown copy in the same cluster": [20, "c.0.6"],
  "from an unknown copy in another cluster": [20, "d.0.4"],
  "from a recreated input, not after the waiting events,": [0, "c.0.6"],
  "beyond the end of the input": [70, OWN],
};

const AMBIGUOUS = forEach(UNKNOWN, (what, [offset, incarnation]) => ({
  name: `an output's position ${what} leaves the events waiting`,
  async run(context) {
    const { server, bucket, stream } = context, output = `${bucket}/output`;
    await createJobs(context, ORDERS);
    const own = await server.incarnation(stream) ?? "";
    injectLineage(context, own, [["c.0.5", 0, 50, 0]]);
    await server.create(output);
    const position = `${offsetOf(offset)}~${incarnation.replace(OWN, own)}`;
    await server.setFirstPosition(output, stream, position);
    const payments = new Payments(context.resources);
    const worker = startWorker(context, payments, { output });
    await worker.runsUntil("it reports the conflict", () => hasReported(worker, "output_in_use"));
    const { streams: [waiting] } = await server.subscription(bucket);
    assert.deepEqual([payments.requests, waiting?.acked_offset], [[], offsetOf(0)]);
  },
}));

const RECORDED: Scenario = {
  name: "an output's position is translated with a record that the claim leaves out",
  async run(context) {
    const { client, server, bucket, stream } = context, output = `${bucket}/output`;
    await createJobs(context, ORDERS);
    injectLineage(context, "", [["a", 0, 50, 0]]);
    injectHistory(context, [{ incarnation: "b", shift: ERA, to: 20 }]);
    await server.create(output);
    await server.setFirstPosition(output, stream, `${offsetOf(ERA + 40)}~b`);
    await allDone(context, client.start({ op: "work", subscription: bucket, output }));
    assert.deepEqual(await server.messages(output), ORDERS.slice(2));
  },
};

const CONTINUED: Scenario = {
  name: "results that follow those of an earlier incarnation leave no gap",
  async run(context) {
    const { client, server, bucket, stream } = context, output = `${bucket}/output`;
    await server.create(stream, ORDERS.slice(0, 2));
    await subscribe(context);
    await server.append(stream, ORDERS[2]);
    injectHistory(context, [{ incarnation: "b", shift: 0, to: 20 }]);
    await server.create(output);
    await server.setFirstPosition(output, stream, `${offsetOf(20)}~b`);
    await allDone(context, client.start({ op: "work", subscription: bucket, output }));
    assert.deepEqual(await server.messages(output), [ORDERS[2]]);
    assert.equal(await server.owner(output, stream), `/${bucket}`);
  },
};

/** The position's offset and recovery, and how many events have results, if that is known. */
const RECOVERIES: Record<string, readonly [number, string, number?]> = {
  "of the input's recovery skips its events": [40, "ours", 4],
  "that can be of either twin recovery leaves the events waiting": [40, "-"],
  "of a twin recovery only skips the shared events": [40, "twin", 2],
  "of a twin recovery can be at the end of the next event": [30, "twin", 2],
  "of a twin recovery can be beyond the input": [90, "twin", 2],
  "of an unknown twin recovery leaves the events waiting": [40, "other"],
};

const TWINS = forEach(RECOVERIES, (what, [offset, recovery, answered]) => ({
  name: `an output's position ${what}`,
  async run(context) {
    const { client, server, bucket, stream } = context, output = `${bucket}/output`;
    await createJobs(context, ORDERS);
    const incarnation = await server.incarnation(stream);
    const ours = { incarnation, shift: 0, to: 60, recovery: "ours" };
    addToClaims(context, { recovery: "ours" });
    // The claim is enough for a position of its own recovery.
    if (recovery !== "ours") {
      injectHistory(context, [{ ...ours, to: 20, recovery: "twin" }, ours], { offsets: [ours] });
    }
    await server.create(output);
    await server.setFirstPosition(output, stream, `${offsetOf(offset)}~${incarnation}`, recovery);
    const worker = answered
      ? client.start({ op: "work", subscription: bucket, output })
      : startWorker(context, new Payments(context.resources), { output });
    if (answered) await allDone(context, worker);
    else await worker.runsUntil("it reports that", () => hasReported(worker, "output_in_use"));
    assert.deepEqual(await server.messages(output), answered ? ORDERS.slice(answered) : []);
    assert.equal(await server.recovery(output, stream), answered ? "ours" : recovery);
  },
}));

const RETRIES = forEach({ original: ERA, present: 0 }, (which, start) => ({
  name: `a retry's position under its ${which} offset keeps it from running again`,
  async run(context) {
    const { client, server, bucket, stream } = context, output = `${bucket}/output`;
    await createJobs(context, ["order-0"], { deadLetterStream: `${bucket}/failed` });
    injectLineage(context, "", [["a", 0, 10, ERA]]);
    const payments = new Payments(context.resources);
    payments.inject("order-0", rejection);
    const worker = startWorker(context, payments, { output });
    await worker.runsUntil("it gives up", () => payments.requests.length > 0);
    await allDone(context, worker);
    await server.setFirstPosition(
      output,
      `${stream}/${offsetOf(start)}`,
      `${offsetOf(ERA + 10)}~a`,
    );
    assert.equal(await client.run({ op: "retry", subscription: bucket }), 1);
    await server.append(stream, "order-1");
    await allDone(context, worker);
    assert.deepEqual(await server.messages(output), ["order-1"]);
  },
}));

const STORED_LETTERS: Scenario = {
  name: "a stored dead letter keeps its id",
  async run(context) {
    const { client, server, bucket: subscription, stream } = context;
    const deadLetterStream = `${subscription}/failed`;
    const [id] = await createJobs(context, ORDERS, { deadLetterStream });
    const letter = {
      subscription,
      stream,
      incarnation: await server.incarnation(stream),
      offset: offsetOf(0),
      end_offset: offsetOf(10),
      attempts: 1,
      error: "broken",
    };
    await server.create(deadLetterStream, [{ ...letter, id: "a.7" }, letter]);
    assert.deepEqual(
      await client.run({ op: "failed", subscription }),
      ["a.7", id].map((id) => ({ id, status: "open", message: ORDERS[0] })),
    );
  },
};

export const LINEAGE: Scenario[] = [
  ...IDS,
  ...OUTPUTS,
  ...AMBIGUOUS,
  RECORDED,
  CONTINUED,
  ...TWINS,
  ...RETRIES,
  STORED_LETTERS,
]
  .map((scenario) => ({ ...scenario, needs: ["workers"] }));
