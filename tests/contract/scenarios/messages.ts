/** A message is stored as the program has given it, or not at all. */

import assert from "node:assert/strict";
import { refuse } from "../faults.ts";
import { containing } from "../network.ts";
import type { Scenario } from "../scenario.ts";
import { TEXT_TYPE } from "../server.ts";

export const MESSAGES: Scenario[] = [{
  name: "data that is too large isn't split",
  async run({ client, network, server, stream }) {
    await server.create(stream, [], TEXT_TYPE);
    network.inject(containing("too large"), refuse(413, "payload_too_large"));
    await client.start({ op: "append", stream, bytes: true, message: "too large" })
      .fails({ code: "payload_too_large", maybeApplied: false });
    assert.equal(await server.text(stream), "");
  },
}, {
  name: "NaN and infinity are refused with the name of their field",
  everyRuntime: true,
  async run({ client, server, stream }) {
    const [end] = await server.create(stream, ["a"]);
    for (const number of ["NaN", "Infinity", "-Infinity"]) {
      for (const offset of [undefined, end]) {
        const { error } = await client.start({ op: "storeNumber", stream, number, offset }).ended();
        assert.match(error?.message ?? "stored", /order\W+total/);
      }
    }
    await client.run({ op: "storeNumber", stream, number: "1e308" });
    assert.deepEqual(await server.messages(stream), ["a", { order: { total: [1, 1e308] } }]);
  },
}];
