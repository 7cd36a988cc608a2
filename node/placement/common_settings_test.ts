import assert from "node:assert/strict";
import { configFromInput } from "../config/mod.ts";
import { type CommonSettings, commonSettingsOf, withCommonSettings } from "./common_settings.ts";

Deno.test("withCommonSettings() gives a new node the cluster's bucket", () => {
  const machine = { cores: 1 };
  const access = { coldS3AccessKeyId: "who", coldS3SecretAccessKey: "hush" };
  const bucket = { coldBackend: "s3", coldS3Bucket: "objects", coldS3Region: "here" } as const;
  const founder = configFromInput({ ...bucket, ...access, raftGroupCount: 7 }, machine);
  // As a message or a file. A root that isn't set gets lost there.
  const settings: CommonSettings = JSON.parse(JSON.stringify(commonSettingsOf(founder)));
  const given = configFromInput(
    { ...access, join: ["node-1:14437"], coldS3Region: "there" },
    machine,
  );
  const config = withCommonSettings(given, settings);
  const { coldBackend, coldS3Bucket, coldS3Region, coldRoot, raftGroupCount } = config;
  assert.deepEqual([coldBackend, coldS3Bucket, raftGroupCount], ["s3", "objects", 7]);
  assert.equal(coldS3Region, "there", "nodes can reach the store in different ways");
  assert.equal(coldRoot, undefined, "the objects are at the top of the bucket");
});

Deno.test("a node that has joined uses the cluster's cold store, unless it has moved to another one", () => {
  const settings = { coldBackend: "s3", coldS3Bucket: "old", coldRoot: "prod" } as const;
  const placeOf = (coldS3Bucket: string, hasData: boolean, coldRoot?: string) => {
    const given = configFromInput({ coldBackend: "s3", coldS3Bucket, coldRoot }, { cores: 1 });
    const config = withCommonSettings(given, settings, hasData);
    return `${config.coldS3Bucket}/${config.coldRoot ?? ""}`;
  };
  assert.equal(placeOf("new", false), "old/prod");
  assert.equal(placeOf("old", true), "old/prod");
  assert.equal(placeOf("new", true), "new/");
  assert.equal(placeOf("old", true, "next"), "old/next");
});
