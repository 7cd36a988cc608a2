/** The settings of a bucket apply or fail, and a full folder only refuses what doesn't fit. */

import assert from "node:assert/strict";
import { EXEMPT } from "../../../protocol/mod.ts";
import { dropResponse, editBody, refuse } from "../faults.ts";
import { anyRequest, writes } from "../network.ts";
import { numbered, type Scenario } from "../scenario.ts";

const LARGE = "x".repeat(6_000);

export const BUCKETS: Scenario[] = [{
  name: "a default TTL stays until it is removed",
  async run({ client, server, bucket, stream }) {
    await client.run({ op: "configure", bucket, defaultTtlSeconds: 600 });
    await client.run({ op: "configure", bucket, folderQuota: 10_000 });
    await client.run({ op: "create", stream });
    await client.run({ op: "configure", bucket, defaultTtlSeconds: 0 });
    for (const name of [stream, `${stream}2`]) await client.run({ op: "create", stream: name });
    assert.deepEqual([await server.ttl(stream), await server.ttl(`${stream}2`)], ["600", null]);
  },
}, {
  name: "a limit of 0 never lowers a stream's retention, unlike inherit",
  async run({ client, server, bucket, stream }) {
    await server.create(stream);
    const limits = [
      ["maxAgeSeconds", "stream-max-age", EXEMPT.max_age],
      ["maxBytes", "stream-max-bytes", EXEMPT.max_bytes],
    ] as const;
    for (const [name, header, largest] of limits) {
      await server.createBucket(bucket, { [header]: "5000" });
      await client.run({ op: "retain", stream, [name]: "unlimited" });
      await client.start({ op: "retain", stream, [name]: 0 })
        .fails({ code: "invalid_retention", maybeApplied: false });
      assert.equal(await server.limit(stream, header), largest);
      for (const [limit, result] of [["inherit", 5000], [4000, 4000], [0, 5000]] as const) {
        await client.run({ op: "retain", stream, [name]: limit });
        assert.equal(await server.limit(stream, header), result);
      }
    }
  },
}, {
  name: "a full folder confirms a retry, refuses more, and takes it with a higher quota",
  async run({ client, network, server, bucket }) {
    const folder = "kim", stream = `${bucket}/${folder}/a`;
    const append = { op: "append", stream, message: LARGE } as const;
    await client.run({ op: "configure", bucket, folderQuota: 10_000 });
    await client.run({ op: "create", stream });
    network.inject(writes, dropResponse, 1);
    await client.run(append);
    await client.start(append).fails({ code: "bucket_full", maybeApplied: false });
    await client.run({ op: "setQuota", bucket, folder, quota: 20_000 });
    await client.run(append);
    assert.deepEqual(await server.messages(`v1/stream/${stream}`), [LARGE, LARGE]);
    await client.run({ op: "setQuota", bucket, folder, quota: 0 });
    const usage = await client.run({ op: "usage", bucket, folder });
    assert.deepEqual(usage, { bytes: 2 * `"${LARGE}",`.length, quota: 10_000 });
  },
}, {
  name: "a bulk delete tries all streams, and then fails for a refused one",
  needs: ["bulk deletes"],
  async run({ client, network, server, bucket }) {
    const names = numbered(`${bucket}/s`, 20), [held = ""] = names;
    for (const name of names) await server.create(name);
    const refusal = network.inject(
      ({ method, path }) => method === "DELETE" && path.endsWith(held),
      refuse(403, "forbidden"),
    );
    await client.start({ op: "deleteStreams", bucket })
      .fails({ code: "forbidden", maybeApplied: true, deletion: { deleted: 19, left: [held] } });
    await client.start({ op: "deleteStreams", bucket })
      .fails({ code: "forbidden", maybeApplied: false, deletion: { deleted: 0, left: [held] } });
    refusal.end();
    await client.run({ op: "deleteStreams", bucket });
    assert.deepEqual(await client.run({ op: "list", bucket }), []);
  },
}, {
  name: "the usage of a whole bucket doesn't pass for that of a folder",
  async run({ client, network, bucket }) {
    await client.run({ op: "configure", bucket, folderQuota: 10_000 });
    const ofBucket = editBody((text) => JSON.stringify({ ...JSON.parse(text), folder: undefined }));
    network.inject(anyRequest, ofBucket);
    await client.start({ op: "usage", bucket, folder: "kim" }).fails({
      code: "unexpected_response",
    });
  },
}];
