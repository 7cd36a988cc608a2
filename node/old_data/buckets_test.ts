import assert from "node:assert/strict";
import { manifestKey, readManifest, writeManifest } from "../../storage/backups/mod.ts";
import { MemoryColdStore } from "../../storage/cold/mod.ts";
import { storeBackup } from "../../tests/fixtures/stored_backup.ts";
import { EarlierClusters } from "./buckets.ts";

const [OLD, OWN] = ["a".repeat(16), "b".repeat(16)];
const [FIRST, SECOND] = ["2030-01-01t00-00-00-000z", "2030-01-02t00-00-00-000z"];
const PLACE = { bucket: "cold", root: "", region: undefined, endpoint: undefined };

for (const isReadable of [true, false]) {
  const backup = isReadable ? "a backup that refers to it" : "a backup that can't be read";
  Deno.test(`EarlierClusters doesn't advise removing a folder before ${backup}`, async () => {
    const store = new MemoryColdStore();
    await storeBackup(store, OLD, FIRST);
    await storeBackup(store, OWN, SECOND);
    const manifest = { ...await readManifest(store, OWN, SECOND), older_formations: [OLD] };
    if (isReadable) await writeManifest(store, FIRST, manifest);
    else await store.put(manifestKey(OWN, FIRST), 1, [new Uint8Array(1)]);
    const clusters = new EarlierClusters(store, PLACE, { clusterId: "main", formation: OWN });
    const advice = async () => (await clusters.describe(new AbortController().signal)).join();
    assert.doesNotMatch(await advice(), /aws s3 rm/);
    assert.ok((await advice()).includes(`still needs for the backup ${FIRST};`));
    await store.delete(manifestKey(OWN, FIRST));
    assert.ok((await advice()).endsWith(`aws s3 rm --recursive s3://cold/${OLD}/`));
  });
}
