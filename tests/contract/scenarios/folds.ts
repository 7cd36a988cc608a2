/** A client never gives up a fold's state, or takes an old one for the current, unless asked to. */

import assert from "node:assert/strict";
import { dropResponse } from "../faults.ts";
import { anyRequest } from "../network.ts";
import type { Scenario } from "../scenario.ts";

export const FOLDS: Scenario[] = [{
  name: "a fold is only replaced, and its state only discarded, on request",
  async run({ client, network, server, stream }) {
    await server.create(stream, [{ key: "tea", value: 1 }]);
    await server.put(`${stream}/fold`, { builtin: "json-merge-patch", snapshot_every: 1 });
    await server.expire(stream);
    await client.start({ op: "setFold", stream }).fails({ code: "fold_exists" });
    await client.run({ op: "setFold", stream, replace: true });
    assert.deepEqual(await client.run({ op: "state", stream }), { key: "tea", value: 1 });
    const other = { op: "setFold", stream, builtin: "latest-by-key", replace: true } as const;
    await client.start(other).fails({ code: "fold_state_needed", maybeApplied: false });
    network.inject(anyRequest, dropResponse, 1);
    await client.run({ ...other, discardState: true });
    assert.deepEqual(await client.run({ op: "state", stream }), {});
  },
}, {
  name: "a fold with the only copy of messages is only deleted together with its state",
  needs: ["fold removal"],
  async run({ client, server, stream }) {
    await server.create(stream, [{ a: 1 }]);
    await client.run({ op: "setFold", stream });
    await server.expire(stream);
    await client.start({ op: "deleteFold", stream }).fails({ code: "fold_state_needed" });
    await client.run({ op: "deleteFold", stream, discardState: true });
    await client.start({ op: "state", stream }).fails({ code: "fold_not_found" });
  },
}, {
  name: "a failed fold has no state, except for readers and those who want the last good one",
  async run({ client, server, stream }) {
    const [offset] = await server.create(stream, [1, 2]);
    // This is no state of the fold, which therefore fails.
    await server.put(`${stream}/snapshot/${offset}`, ["other"]);
    await server.put(`${stream}/fold`, { builtin: "latest-by-key" });
    await client.start({ op: "state", stream }).fails({ code: "fold_failed" });
    assert.deepEqual(await client.run({ op: "state", stream, lenient: true }), ["other"]);
    await client.start({ op: "read", stream, from: "state", snapshots: true, live: false })
      .completes([2]);
  },
}, {
  name: "a state that names a failure, as that of a Yjs document can, is an error, too",
  async run({ client, network, server, stream }) {
    await server.create(stream, [{ a: 1 }]);
    await client.run({ op: "setFold", stream });
    network.inject(anyRequest, async (request, forward) => {
      const response = await forward(request);
      return { ...response, headers: { ...response.headers, "stream-fold-error": "too_large" } };
    });
    await client.start({ op: "state", stream }).fails({ code: "fold_failed" });
    assert.deepEqual(await client.run({ op: "state", stream, lenient: true }), { a: 1 });
  },
}];
