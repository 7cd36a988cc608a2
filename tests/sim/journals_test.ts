/** A node gets more journals, and crashes or fails at each step of that. */

import assert from "node:assert/strict";
import { DataDirectory } from "../../node/recovery/data_directory.ts";
import { groupOf } from "../../shard/mod.ts";
import { readCopy, readIdentity, writeIdentity } from "../../storage/identity.ts";
import { bodyOf } from "../fixtures/commands.ts";
import { isLong } from "../long.ts";
import { ClusterStage } from "./cluster_stage.ts";
import type { SimDisk, SimDiskOperation } from "./disk.ts";
import { SimRandom } from "./random.ts";
import type { SimNode } from "./sim_node.ts";

const GROUPS = 6, PARKED = 600, DRAFT = "/data/journal/draft";
const CHANGES: readonly SimDiskOperation[] = ["write", "sync", "rename", "remove", "truncate"];

function changesOf({ counts }: SimDisk): number {
  return CHANGES.reduce((sum, operation) => sum + counts[operation], 0);
}

function storedIn(disk: SimDisk, name = "identity.json"): { format: number; journalCount: number } {
  return JSON.parse(new TextDecoder().decode(disk.content(`/data/${name}`)));
}

/** A single server with three journals that wants four, so that groups move between old ones. */
class Given extends ClusterStage {
  readonly texts = new Map<string, string>();
  readonly server = this.node(1);
  #saved: SimDisk | undefined;

  /** Its process was killed. It has RaftSnapshots, a log after them, and perhaps parked streams. */
  static async killed({ parks = false, fsync = true } = {}): Promise<Given> {
    const plan = { nodes: 1, groups: GROUPS, journals: 3, fsync };
    const given = new Given(1, plan), { server } = given;
    if (parks) server.options = { coldBackend: "fs", coldFlushMinHotBytes: 1 };
    await given.start();
    for (let n = 0; n < (parks ? PARKED : 0); n++) {
      await given.create(server, `idle/${n}`, { body: bodyOf(`${n}`), closed: true });
      if (n % 50 === 0) given.texts.set(`idle/${n}`, `${n}`);
    }
    if (parks) await given.clock.run(7 * 60_000);
    await given.write(server, 2);
    for (let group = 0; group < GROUPS; group++) {
      await given.do(
        server,
        ({ shard }) => shard.orders.run(given.group(server, group), { order: "snapshot" }),
      );
    }
    await given.write(server, 4);
    const has = (suffix: string) => server.disk.paths().some((path) => path.endsWith(suffix));
    assert.deepEqual([has(".snapshot"), has(".table")], [true, parks]);
    await (fsync ? server.kill() : given.clock.until(server.stop()));
    given.#saved = server.disk.copy();
    server.journals = 4;
    return given;
  }

  static async write(
    stage: ClusterStage,
    texts: Map<string, string>,
    node: SimNode,
    rounds: number,
  ) {
    for (let round = 0; round < rounds; round++) {
      for (let n = 0; n < 3 * GROUPS; n++) {
        const key = `demo/${n}`, text = `${n}.${round};`.repeat(80);
        if (!texts.has(key)) assert.ok("ok" in await stage.create(node, key));
        assert.ok("ok" in await stage.append(node, key, text));
        texts.set(key, (texts.get(key) ?? "") + text);
      }
    }
  }

  write(node: SimNode, rounds: number): Promise<void> {
    return Given.write(this, this.texts, node, rounds);
  }

  /** Goes back to the disk before the change. */
  reset(): void {
    if (this.server.running) this.server.kill();
    this.server.putBack(this.#saved?.copy() ?? assert.fail());
  }

  /** Starts a process, and lets it run until `holds`. Returns false if it was up before. */
  async startUntil(holds: (disk: SimDisk) => boolean): Promise<boolean> {
    const { server } = this;
    const starting = server.start();
    // A failure is thrown below.
    starting.catch(() => {});
    while (server.running && server.runtime === undefined) {
      if (holds(server.disk)) return true;
      await this.clock.step();
    }
    await starting;
    return false;
  }

  /** Starts the server, and checks its streams and files. */
  async verify(journals: number, what = ""): Promise<void> {
    const { server } = this;
    if (!server.running) await this.clock.until(server.start());
    for (const [key, text] of this.texts) assert.equal(await this.text(server, key), text, what);
    for (const name of ["identity.json", "identity.copy.json"]) {
      const { format, journalCount } = storedIn(server.disk, name);
      assert.deepEqual([format, journalCount], [1, journals], what);
    }
    assert.ok(!(await this.clock.until(server.disk.list("/data/journal"))).includes("draft"), what);
  }

  /** Opens the directory as `--recover` does. */
  async recover(): Promise<void> {
    const io = { disk: this.server.disk, random: new SimRandom(1), log() {} };
    (await this.clock.until(DataDirectory.open("/data", io)))?.close();
  }
}

const hasDraft = (disk: SimDisk) => disk.paths().some((path) => path.startsWith(`${DRAFT}/`));
const isCommitted = (disk: SimDisk) => storedIn(disk).format === 3;

/** Returns the lines that the server logs from now on. */
function linesOf(given: Given): string[] {
  const lines: string[] = [];
  given.onLine = (line) => void (line.includes("journals") && lines.push(line));
  return lines;
}

for (const fault of ["kill", "cutPower"] as const) {
  Deno.test(`a node that adds journals loses nothing at any step: ${fault}`, async () => {
    const given = await Given.killed({ parks: true }), { server } = given;
    const seen = new Set<string>();
    for (let step = 0, isOver = false; !isOver; step++) {
      given.reset();
      await given.startUntil((disk) => changesOf(disk) > step);
      isOver = storedIn(server.disk, "identity.copy.json").journalCount === 4 &&
        storedIn(server.disk, "identity.copy.json").format === 1;
      server[fault]();
      const { format, journalCount } = storedIn(server.disk);
      seen.add(`${format}/${journalCount}`);
      if (step % 2 === 1) {
        // What this process finds may not be durable yet.
        await given.startUntil((disk) => changesOf(disk) > step % 37);
        server.cutPower();
      }
      // A node with fewer cores opens what is there, as the previous release would.
      server.journals = 1;
      const count = storedIn(server.disk).journalCount;
      await given.verify(count, `step ${step}`);
      server.journals = 4;
    }
    assert.deepEqual([...seen], ["1/3", "3/4", "1/4"]);
  });
}

Deno.test("a node that adds journals loses nothing if any operation of its disk fails", async () => {
  const given = await Given.killed(), { server } = given, lines = linesOf(given);
  const outcomes = new Set<string>();
  for (const operation of ["open", "read", ...CHANGES] as const) {
    for (let nth = 1, isOver = false; !isOver; nth += isLong ? 1 : 3) {
      given.reset();
      lines.length = 0;
      const fault = server.disk.failAt(operation, nth, nth % 2 === 0 ? "full" : "failed");
      const isAdded = () => lines.some((line) => line.includes("now has"));
      const failure = await given.startUntil(isAdded).then(() => undefined, (reason) => reason);
      const what = `${operation} ${nth} of ${fault.path}`;
      isOver = fault.path === undefined;
      if (fault.path?.startsWith(`${DRAFT}/`) && !isCommitted(server.disk)) {
        assert.equal(failure, undefined, what);
      }
      outcomes.add(failure ? "refused" : isAdded() ? "added" : "kept");
      if (!failure && !isAdded()) {
        assert.match(
          lines.join("\n"),
          /cannot add journals, so this node keeps 3 instead of 4/,
          what,
        );
        await given.verify(3, what);
      }
      if (server.running) server.cutPower();
      await given.verify(4, what);
    }
  }
  assert.equal(outcomes.size, 3);
});

Deno.test("a draft is never resumed, because the old journals can get writes", async () => {
  const given = await Given.killed(), { server } = given;
  await given.startUntil(hasDraft);
  server.kill();
  await given.recover();
  server.journals = 3;
  await given.verify(3);
  await given.write(server, 1);
  server.kill();
  server.journals = 4;
  await given.verify(4);
});

Deno.test("a node stops adding journals after two crashes, and its advice works", async () => {
  const given = await Given.killed(), { server } = given, lines = linesOf(given);
  for (let crash = 0; crash < 2; crash++) {
    assert.ok(await given.startUntil(hasDraft));
    server.cutPower();
    server.disk.removeAll(DRAFT);
  }
  await given.verify(3);
  const [, path = ""] = /2 attempts have crashed.* delete (\S+),/.exec(lines.join("\n")) ?? [];
  server.kill();
  await given.clock.until(server.disk.remove(path));
  lines.length = 0;
  await given.verify(4);
  assert.deepEqual(lines, [
    "this node now has 4 journals instead of 3, so that more cores can run Raft groups",
  ]);
});

Deno.test("a node keeps its journals while the disk is short, however often it starts", async () => {
  const given = await Given.killed(), { server } = given, lines = linesOf(given);
  server.disk.setCapacity(server.disk.usedBytes() + (512 << 20) + 100_000);
  for (let start = 0; start < 3; start++) {
    await given.verify(3);
    server.kill();
  }
  assert.match(lines.at(-1) ?? "", /the disk would get short.*free some space/);
  server.disk.setCapacity(Infinity);
  await given.verify(4);
});

Deno.test("--recover refuses committed journals, and a start those that lack a file", async () => {
  const given = await Given.killed(), { server } = given;
  await given.startUntil(isCommitted);
  server.kill();
  await assert.rejects(given.recover(), /start the node once/);
  server.disk.moveAll(DRAFT, "/away");
  await assert.rejects(given.clock.until(server.start()), /is missing.*put the file back/);
  server.disk.moveAll("/away", DRAFT);
  await given.verify(4);
  server.kill();
  await given.recover();
});

Deno.test("a start and --recover refuse data in more journals than the identity names", async () => {
  const given = await Given.killed(), { server, clock } = given;
  const old = await clock.until(readIdentity(server.disk, "/data")) ?? assert.fail();
  await given.verify(4);
  server.kill();
  const current = await clock.until(readCopy(server.disk, "/data")) ?? assert.fail();
  const refusal =
    /has journal count 3, but the directory has data in at least 4 journals; put back/;
  await clock.until(writeIdentity(server.disk, "/data", old));
  await assert.rejects(clock.until(server.start()), refusal);
  await assert.rejects(given.recover(), refusal);
  await clock.until(writeIdentity(server.disk, "/data", current));
  await given.verify(4);
});

Deno.test("the journals of an interrupted first start are no data", async () => {
  for (const [first, second] of [[3, 1], [1, 2]]) {
    const given = new Given(1, { nodes: 1, groups: GROUPS }), { server, clock } = given;
    server.journals = first;
    await given.start();
    server.kill();
    const found = await clock.until(readIdentity(server.disk, "/data")) ?? assert.fail();
    await clock.until(writeIdentity(server.disk, "/data", { ...found, hasStarted: false }));
    for (const journals of [second, second, 4]) {
      server.journals = journals;
      await given.verify(journals ?? 0);
      await given.write(server, 1);
      server.kill();
    }
  }
});

Deno.test("a directory that fails a check, or lacks a RaftSnapshot, gets no journals", async () => {
  const given = await Given.killed(), { server, clock } = given;
  server.options = { clusterId: "other" };
  await assert.rejects(clock.until(server.start()), /has cluster id/);
  server.options = {};
  server.disk.removeAll(server.disk.paths().find((path) => path.endsWith(".snapshot")) ?? "");
  await assert.rejects(clock.until(server.start()), /Raft snapshot of group .* is missing/);
  assert.equal(storedIn(server.disk).journalCount, 3);
});

Deno.test("with --fsync never, a crash while adding journals leaves a clean stop clean", async () => {
  const given = await Given.killed({ fsync: false }), { server, clock } = given;
  for (const holds of [hasDraft, isCommitted]) {
    given.reset();
    await given.startUntil(holds);
    server.cutPower();
    assert.equal((await clock.until(readIdentity(server.disk, "/data")))?.clean, true);
    await given.verify(4);
  }
});

Deno.test("nodes add journals with uncommitted entries, and groups that have moved away", async () => {
  const placed = { zones: 1, replaceAfterMs: 600_000 }, texts = new Map<string, string>();
  const stage = new ClusterStage(1, { nodes: 5, groups: GROUPS }, { replicas: 3, placed });
  await stage.start();
  await Given.write(stage, texts, stage.node(1), 1);
  await stage.clock.run(60_000);
  const membersOf = () => stage.nodes.map(({ members }) => members.map(({ id }) => id).sort());
  const before = membersOf();
  assert.equal(before.flat().length, 3 * GROUPS);
  // A leader that is alone stores an entry, which no other node gets.
  const leader = stage.leader(groupOf("demo/0", GROUPS)) ?? assert.fail();
  const others = stage.nodes.filter((node) => node !== leader);
  for (const node of others) node.kill();
  assert.ok(!("ok" in await stage.append(leader, "demo/0", "never committed")));
  leader.kill();
  for (const node of stage.nodes) node.journals = 4;
  await stage.clock.until(Promise.all(others.map((node) => node.start())));
  await stage.clock.run(10_000);
  await stage.clock.until(leader.start());
  await stage.clock.run(10_000);
  await Given.write(stage, texts, leader, 1);
  assert.deepEqual(membersOf(), before);
  const stored = stage.nodes.map(({ disk }) => storedIn(disk));
  assert.deepEqual(stored.map(({ journalCount }) => journalCount), [4, 4, 4, 4, 4]);
  assert.ok(stored.some(({ format }) => format === 2));
  for (const node of stage.nodes) {
    for (const [key, text] of texts) assert.equal(await stage.text(node, key), text);
  }
});

Deno.test("an old copy of a node's disk is set aside with the journals that it has", async () => {
  const stage = new ClusterStage(1, { nodes: 3, groups: GROUPS }), node = stage.node(3);
  const texts = new Map<string, string>();
  await stage.start();
  const old = node.disk.copy();
  node.kill();
  await stage.clock.until(node.start());
  await stage.clock.run(5_000);
  await Given.write(stage, texts, node, 1);
  await stage.clock.run(5_000);
  node.kill();
  node.putBack(old);
  node.journals = 2;
  await stage.clock.until(node.start());
  const aside = node.disk.paths().find((path) => /lost-.*\/identity\.json$/.test(path));
  assert.equal(storedIn(node.disk, aside?.slice("/data/".length) ?? assert.fail()).journalCount, 1);
});
