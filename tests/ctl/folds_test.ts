/** `ursulactl folds` with a simulated node and a real cluster. */

import assert from "node:assert/strict";
import type { FoldList, FoldStatus } from "../../protocol/mod.ts";
import { GivenCluster } from "../fixtures/ctl_cluster.ts";
import { GivenPlanes } from "../fixtures/ctl_planes.ts";
import { moduleWith } from "../folds/modules.ts";
import { eventually } from "../http/expect.ts";
import { ctl, ctlJson } from "./ctl.ts";
import { simCtlTest } from "./ctl_case.ts";

/** An instruction that stops a module with an error. */
const UNREACHABLE = 0x00;

const FAILED: FoldStatus = {
  bucket: "demo",
  stream: "a\x1b[2J",
  of: "stream",
  builtin: null,
  module: "0123456789abcdef".repeat(4),
  snapshot_every: 1_048_576,
  trim: false,
  state: "failed",
  lag_bytes: 2_048,
  error: { offset: "00000000000000000007", reason: "timeout", message: "" },
};

const OF_BUCKET: FoldStatus = {
  ...FAILED,
  stream: null,
  of: "bucket",
  builtin: "yjs",
  module: null,
  state: null,
  lag_bytes: null,
  error: null,
};

const UNUSED: FoldStatus = {
  ...OF_BUCKET,
  stream: "photo",
  trim: true,
  state: "unused",
  lag_bytes: 0,
};

Deno.test("folds lists all folds, without control characters of clients", async () => {
  await using planes = new GivenPlanes(new GivenCluster(1));
  const list: FoldList = { folds: [FAILED, UNUSED, OF_BUCKET], has_more: true };
  planes.intercept = (order) =>
    order.endsWith("GET /__ursula/folds") ? Response.json(list) : undefined;
  const run = (...args: string[]) =>
    ctl(["folds", ...args, "--config", "-"], { stdin: planes.manifest });
  assert.equal(
    (await run()).stdout,
    [
      "STREAMS         FOLD                 STATE       LAG  FAILED AT             REASON",
      "/demo/a\\x1b[2J  module 0123456789ab  failed  2.0 KiB  00000000000000000007  timeout",
      "/demo/photo     yjs                  unused  0 bytes  -                     " +
      "the fold has skipped all messages, so none are trimmed",
      "/demo/*         yjs                  -             -  -                     -",
      "there are more than these 3",
      "",
    ].join("\n"),
  );
  assert.deepEqual(JSON.parse((await run("--json")).stdout), list);
});

simCtlTest(
  "folds and status show through any node which messages can't be folded",
  { memory: true, groups: 4 },
  async ({ nodes }, _, config) => {
    const put = async (path: string, type: string, body: BodyInit) => {
      const headers = { "content-type": type };
      const response = await fetch(`${nodes[0]?.url}${path}`, { method: "PUT", headers, body });
      assert.equal((await response.body?.cancel(), response.status), 201, path);
    };
    await put("/demo", "text/plain", "");
    await put("/demo/streams/fold", "application/wasm", moduleWith({ fold: UNREACHABLE }));
    await put("/demo/note", "text/plain", "message");
    const state = await fetch(`${nodes[1]?.url}/demo/note/state`);
    assert.match(state.headers.get("stream-fold-error") ?? "", /^trapped: /);
    assert.deepEqual([state.status, (await state.json()).error.code], [409, "fold_failed"]);
    // Each run starts with another node.
    for (let run = 0; run < 3; run++) {
      const { folds } = await ctlJson<FoldList>(["folds", "--config", config]);
      const found = folds.map(({ stream, state, error }) => [stream, state, error?.reason]);
      assert.deepEqual(found, [["note", "failed", "trapped"], [null, null, undefined]]);
    }
    // Only the leader reports this, and the group may be moving to another node.
    await eventually(async () => {
      const { stdout } = await ctl(["status", "--config", config]);
      return /^node \d: can't fold messages of 1 stream; .* ursulactl folds$/m.test(stdout);
    }, "status shows that a message can't be folded");
  },
);
