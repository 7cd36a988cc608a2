/** Names stay text in the commands that `ursulactl` suggests. */

import assert from "node:assert/strict";
import { type CommonOptions, Context } from "../../ctl/context.ts";
import { ownMachine } from "../../ctl/own_machine.ts";
import { NodeWithin } from "../http/node.ts";
import { needing } from "../platform.ts";
import { JSON_TYPE, must, operating } from "./copies.ts";
import { ctl } from "./ctl.ts";

const BUCKET = "a $(b)";
const PATH = `/v1/stream/${encodeURIComponent(BUCKET)}/in/box`;

function assertHas({ stdout, stderr }: { stdout: string; stderr: string }, text: string): void {
  assert.ok((stdout + stderr).includes(text), `no ${text} in ${stdout}${stderr}`);
}

Deno.test(needing("a POSIX shell", "suggestions quote buckets, streams and folders"), async () => {
  await using node = await NodeWithin.start({ args: ["--raft-group-count", "2"] });
  const { run, json } = operating(node), folder = `${node.dataDir}/../backups`;
  await must(node, "PUT", PATH, JSON_TYPE, "1");
  await must(node, "POST", PATH, { ...JSON_TYPE, "stream-delay": "3600" }, "2");
  assertHas(await run("rm", `/${BUCKET}/`), `use '/${BUCKET}'`);
  assertHas(await run("rm", `/${BUCKET}/in`), `use '/${BUCKET}/in/'`);
  assertHas(await ctl(["backup", "./my backups"]), "--to './my backups'");

  await json("backup", "--to", folder);
  await must(node, "DELETE", PATH);
  const restore = (...more: string[]) => run("restore", ...more, "--from", folder, "--yes");
  assertHas(await restore(`/${BUCKET}/in`), `use '/${BUCKET}/in/'`);
  assertHas(await restore(`/${BUCKET}`), `resume --bucket '${BUCKET}'`);
  assertHas(await run("subscriptions", "resume", "--bucket", BUCKET), "scheduled message");
});

Deno.test("suggestions quote the options that name the nodes, for the shell of this machine", () => {
  const optionsOf = (options: CommonOptions, usesCmd: boolean) =>
    new Context({ ...ownMachine, usesCmd }, options).nodeOptions;
  assert.equal(optionsOf({ config: "my nodes.json" }, false), "--config 'my nodes.json'");
  assert.equal(optionsOf({ config: "C:\\my nodes.json" }, true), '--config "C:\\my nodes.json"');
  assert.equal(optionsOf({ url: ["http://[::1]:4437"] }, false), "--url 'http://[::1]:4437'");
});
