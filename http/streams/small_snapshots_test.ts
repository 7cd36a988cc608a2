/** Snapshots of up to 1 MiB, which are hot data until they are flushed with other data. */

import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import type { ColdSetup, ShardSetup } from "../../shard/mod.ts";
import { objectNameOf } from "../../storage/cold/mod.ts";
import { SMALL_OBJECT_BYTES_MAX } from "../../stream/mod.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { coldSetupOf } from "../../tests/fixtures/shard.ts";
import { contentOf } from "../../tests/fixtures/stored_object.ts";
import type { HttpSettings } from "../settings.ts";

const KIB = 1024, MIB = 1024 * KIB;
const TEXT = { "content-type": "text/plain" };
/** Hot data is flushed at this age. */
const FLUSHED_MS = 302_000;

interface Options {
  readonly isShared?: boolean;
  readonly cold?: Partial<ColdSetup>;
  readonly setup?: Partial<ShardSetup>;
  readonly settings?: Partial<HttpSettings>;
}

async function given({ isShared = true, cold, setup, settings }: Options = {}) {
  const store = new GivenStore(isShared);
  const backend = isShared ? { backend: { kind: "s3", bucket: "b", region: "r" } } as const : {};
  const all = { groupCount: 1, cold: coldSetupOf({ ...backend, ...cold }), ...setup };
  const plane = await givenPlane(settings, all, store), { clock } = plane;
  const group = plane.groups[0] ?? assert.fail();
  await plane.ask("PUT", "/docs");
  const status = async (method: string, path: string, body?: string, headers = {}) => {
    const response = await plane.begin(method, path, { body, headers: { ...TEXT, ...headers } });
    await response.body?.cancel();
    return response.status;
  };
  /** Appends a byte, and publishes a snapshot after it. */
  const publishing = async (name: string, state: string): Promise<number> => {
    await status("PUT", `/docs/${name}`);
    await status("POST", `/docs/${name}`, "x");
    const { tail } = group.state.streams.get(`docs/${name}`) ?? assert.fail();
    return await status("PUT", `/docs/${name}/snapshot/${tail}`, state);
  };
  const objects = async () => (await store.keys()).filter((key) => key.endsWith(".object"));
  return {
    ...{ plane, clock, store, group, status, publishing, objects },
    publish: (name: string, state: string) => clock.until(publishing(name, state)),
    async read(name: string): Promise<string> {
      const { offset } = group.state.snapshot(`docs/${name}`) ?? assert.fail();
      return await clock.until((await plane.ask("GET", `/docs/${name}/snapshot/${offset}`)).text());
    },
    /** Returns the content of the objects that are in use. */
    async stored(): Promise<string> {
      const used = [...group.state.cold.objects.all()].filter(({ references }) => references > 0);
      const keys = (await objects()).filter((key) =>
        used.some(({ number }) => objectNameOf(key)?.number === number)
      );
      const contents = await Promise.all(
        keys.map(async (key) =>
          contentOf(await store.get(key, 0, (await store.stat(key))?.size ?? 0))
        ),
      );
      return contents.map((bytes) => new TextDecoder().decode(bytes)).join();
    },
    [Symbol.asyncDispose]: () => plane.close(),
  };
}

for (const isShared of [true, false]) {
  const kind = isShared ? "a shared store" : "a node's own store";

  Deno.test(`a small snapshot takes one entry, and shares an object in ${kind}`, async () => {
    await using node = await given({ isShared });
    const { clock, group, store } = node, states = ["a", "b".repeat(2_000), "c".repeat(MIB)];
    assert.equal(await node.publish("0", "superseded"), 204);
    for (const [at, state] of states.entries()) {
      await clock.until(node.status("PUT", `/docs/${at}`));
      const before = group.state.index;
      assert.equal(await node.publish(`${at}`, state), 204);
      assert.equal(group.state.index - before, 3, "the create, the append and the snapshot");
    }
    assert.deepEqual(store.asked.filter((asked) => asked.endsWith(".object")), []);
    for (const waitMs of [0, FLUSHED_MS]) {
      await clock.run(waitMs);
      for (const [at, state] of states.entries()) assert.ok(await node.read(`${at}`) === state);
    }
    assert.deepEqual([(await node.objects()).length, group.state.hotFootprint], [1, 0]);
    assert.doesNotMatch(await node.stored(), /superseded/);
  });

  Deno.test(`erasure removes a replaced snapshot from ${kind}, unless a fork has it`, async () => {
    await using node = await given({ isShared, cold: { eraseMs: 60_000 } });
    const { clock } = node;
    for (const name of ["secret", "shared", "kept"]) await node.publish(name, `${name} state`);
    await node.plane.ask("PUT", "/docs/fork", undefined, { "stream-forked-from": "/docs/shared" });
    await clock.run(FLUSHED_MS);
    assert.match(await node.stored(), /secret state/);
    for (const name of ["secret", "shared"]) await node.publish(name, "new");
    await clock.run(130_000);
    assert.doesNotMatch(await node.stored(), /secret state/);
    assert.deepEqual(
      [await node.read("fork"), await node.read("kept")],
      ["shared state", "kept state"],
    );
  });

  Deno.test(`snapshots leave appends half of the memory while ${kind} is down`, async () => {
    await using node = await given({ isShared, setup: { hotBytesMax: 8 * MIB } });
    const { clock, store, group } = node, state = "s".repeat(100 * KIB);
    store.fail("put", "unavailable");
    const beganMs = clock.monotonicMs();
    const all = Array.from({ length: 200 }, (_, at) => node.publishing(`${at}`, state));
    const statuses = await clock.until(Promise.all(all));
    assert.deepEqual(new Set(statuses), new Set([204, 503]));
    assert.ok(clock.monotonicMs() - beganMs >= 5_000, "they wait first");
    assert.ok(group.state.hotFootprint < 4.2 * MIB, `${group.state.hotFootprint} bytes are hot`);
    for (let count = 0; count < 30; count++) {
      assert.equal(await clock.until(node.status("POST", "/docs/0", state)), 204);
    }
    const waiting = node.publishing("late", state);
    await clock.run(500);
    store.recover();
    await clock.until(waiting);
    await clock.run(40_000);
    assert.equal(await node.publish("late", state), 204);
  });
}

Deno.test("a snapshot waits for room in its group, and gets it from a flush", async () => {
  await using node = await given({ cold: { hotBytesPerGroupMax: 4 * MIB, flushMinHotBytes: MIB } });
  const { clock, group } = node, state = "s".repeat(100 * KIB);
  const { release } = node.store.hold("put");
  const all = Array.from({ length: 35 }, (_, at) => node.publishing(`${at}`, state));
  await clock.run(2_000);
  assert.ok(group.state.hotBytes < 2.2 * MIB, `${group.state.hotBytes} bytes are hot`);
  release();
  assert.deepEqual(new Set(await clock.until(Promise.all(all))), new Set([204]));
});

Deno.test("at the hot limit, a snapshot passes if it frees as much as it adds", async () => {
  await using node = await given({ setup: { hotBytesMax: 2 * MIB } });
  const { clock, group } = node, state = "s".repeat(100 * KIB);
  node.store.fail("put", "unavailable");
  const put = (name: string, offset: number, text: string) =>
    clock.until(node.status("PUT", `/docs/${name}/snapshot/${offset}`, text));
  for (const name of ["same", "larger"]) {
    await clock.until(node.status("PUT", `/docs/${name}`, "x"));
  }
  for (const name of ["same", "larger"]) assert.equal(await put(name, 0, state), 204);
  await clock.until(node.status("PUT", "/docs/long"));
  while (await clock.until(node.status("POST", "/docs/long", state)) === 204) await clock.run(50);
  assert.equal(await put("larger", 1, `${state}more`), 503);
  assert.equal(await put("same", 0, state), 204, "a repetition");
  assert.equal(await put("same", 1, state), 204);
  assert.equal(await put("long", group.state.streams.get("docs/long")?.tail ?? 0, state), 204);
});

Deno.test("a larger snapshot is an object of its own", async () => {
  await using node = await given();
  assert.equal(await node.publish("large", "l".repeat(SMALL_OBJECT_BYTES_MAX + 1)), 204);
  assert.equal((await node.objects()).length, 1);
});

Deno.test("a small snapshot that is refused takes no entry, and one at a cold offset only one", async () => {
  await using node = await given();
  const { clock, group } = node;
  await clock.until(node.status("PUT", "/docs/a"));
  for (const message of ["ab", "cd", "ef"]) {
    await clock.until(node.status("POST", "/docs/a", message));
  }
  await clock.run(FLUSHED_MS);
  const before = group.state.index;
  const put = (path: string) => clock.until(node.status("PUT", `/docs/${path}`, "state"));
  const refused = [
    await put("none/snapshot/0"),
    await put("a/snapshot/3"),
    await put("a/snapshot/7"),
  ];
  assert.deepEqual(refused, [404, 400, 409]);
  assert.equal(await put("a/snapshot/2"), 204);
  assert.deepEqual([group.state.index - before, await node.read("a")], [1, "state"]);
});

Deno.test("an unknown outcome of a small snapshot is never reported as a refusal", async () => {
  await using node = await given();
  const { access, clock } = node.plane, submit = access.submit.bind(access);
  access.submit = async (group, command) => {
    const result = await submit(group, command);
    return command.type === "publish" ? { unavailable: "outcome_unknown" } : result;
  };
  assert.equal(await clock.until(node.publishing("a", "state")), 424);
  assert.equal(await node.read("a"), "state");
});

Deno.test("flushing a stream includes its snapshot, and no other", async () => {
  await using node = await given();
  for (const name of ["a", "b"]) await node.publish(name, `state of ${name}`);
  await node.clock.until(
    node.plane.runtime.shard.cold?.flush(node.group, "docs/a") ?? assert.fail(),
  );
  assert.equal(await node.stored(), "state of a");
});

for (const path of ["bootstrap", "snapshot/1", "copy-base/1"]) {
  Deno.test(`GET …/${path} looks again if the snapshot is replaced before its first piece`, async () => {
    await using node = await given();
    const { access, clock } = node.plane, ask = access.ask.bind(access);
    await node.publish("a", "first");
    access.ask = async (group, question, fields) => {
      if (question === "fetch") {
        access.ask = ask;
        await node.publishing("a", "second");
      }
      return await ask(group, question, fields);
    };
    const response = await node.plane.ask("GET", `/docs/a/${path}`);
    const text = await clock.until(response.text());
    assert.match(text, path === "bootstrap" ? /\r\nsecond\r\n/ : /snapshot_not_found/);
  });
}

for (const isAmple of [true, false]) {
  const name = isAmple ? "gets all of it if memory is ample" : "is cut off if memory is short";
  Deno.test(`a slow reader of a snapshot that is replaced ${name}`, async () => {
    await using node = await given({ settings: isAmple ? {} : { outgoingBytesMax: MIB } });
    const { clock } = node, state = "1".repeat(MIB);
    await node.publish("a", state);
    const responses = [
      await node.plane.ask("GET", "/docs/a/snapshot/1"),
      await node.plane.ask("GET", "/docs/a/bootstrap"),
    ];
    await node.publish("a", "2".repeat(MIB));
    await clock.until(pause(clock, 1_000));
    for (const response of responses) {
      assert.equal(response.status, 200);
      const text = clock.until(response.text());
      if (isAmple) assert.ok((await text).includes(state));
      else await assert.rejects(text, /cannot read the snapshot/);
    }
  });
}
