import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { Ursula } from "../../client/mod.ts";
import { type Edit, SharedDocument } from "../../docs/examples/shared_document.ts";
import { createNode } from "../../server/launch.ts";
import { blocksOf } from "./page.ts";

const NAME = "documents/minutes";

async function withNode(test: (url: string) => Promise<void>): Promise<void> {
  const node = await createNode({ raftMemory: true, cores: 1, logLevel: "error" });
  try {
    await test((await node.listen({ hostname: "127.0.0.1", port: 0 })).url);
  } finally {
    await node.close();
  }
}

/** Follows a document until a field has a value. */
async function readUntil(document: SharedDocument, { field, value }: Edit): Promise<void> {
  for await (const _ of document.follow()) {
    if (document.fields.get(field) === value) return;
  }
}

Deno.test("an edit whose response is lost is stored once", () =>
  withNode(async (url) => {
    let lost = 0;
    const ursula = new Ursula(url, {
      fetch: async (input, init) => {
        const response = await fetch(input, init);
        if (init?.method !== "POST" || lost++ > 0) return response;
        await response.body?.cancel();
        throw new TypeError("connection reset");
      },
    });
    await ursula.stream(NAME).create();
    const document = new SharedDocument(ursula, NAME);
    const edits = ["a", "b"].map((value) => ({ field: "x", value }));
    await Promise.all(edits.map((edit) => document.edit(edit)));
    const stored = await Array.fromAsync(ursula.stream(NAME).open({ live: false }));
    assert.deepEqual(stored, edits);
    assert.ok(lost > 1);
  }));

Deno.test("the shared document of docs/folds.md opens from its snapshot", () =>
  withNode(async (url) => {
    const ursula = new Ursula(url);
    const stream = ursula.stream<Edit>(NAME);
    await stream.create();
    const writer = new SharedDocument(ursula, NAME);
    const edits = Array.from({ length: 2_500 }, (_, at) => ({
      field: `line ${at % 50}`,
      value: `as of edit ${at}`,
    }));
    const last = edits.at(-1)!;
    const reading = readUntil(writer, last);
    for (let at = 0; at < edits.length; at += 100) {
      await Promise.all(edits.slice(at, at + 100).map((edit) => writer.edit(edit)));
    }
    await reading;
    assert.equal(writer.fields.size, 50);
    assert.notEqual((await stream.info())?.snapshotOffset, undefined);
    await assert.rejects(Array.fromAsync(stream.open({ live: false })), {
      code: "snapshot_ignored",
    });

    const reader = new SharedDocument(ursula, NAME);
    await readUntil(reader, last);
    assert.deepEqual([...reader.fields].sort(), [...writer.fields].sort());
  }));

Deno.test("the repair of a fold publishes nothing if a request fails, or the fold works", async () => {
  const page = await Deno.readTextFile(new URL("../../docs/folds.md", import.meta.url));
  const recipe = blocksOf(page).find(({ code }) => code.includes("/snapshot/")) ?? assert.fail();
  const cwd = await Deno.makeTempDir();
  const publishes = (failing: number, header: string): boolean => {
    // Like the real one, this only fails for an error response if it has the flag `-f`.
    const curl = `curl() {
      echo "$@"; printf 'stream-next-offset: 1\\r\\n${header}: x\\r\\n' > headers.txt
      [[ $((++calls)) != ${failing} || $1 != -f* ]]
    }`;
    return spawnSync("bash", ["-c", `${curl}\n${recipe.code}`], { cwd }).stdout.includes("PUT");
  };
  try {
    assert.deepEqual([0, 1, 2].map((n) => publishes(n, "stream-fold-error")), [true, false, false]);
    assert.equal(publishes(0, "etag"), false);
  } finally {
    await Deno.remove(cwd, { recursive: true });
  }
});
