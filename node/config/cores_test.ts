import assert from "node:assert/strict";
import { configFromInput } from "./resolve.ts";

const MiB = 2 ** 20;
const HOST = { cores: 64, memoryBytes: 65_536 * MiB, canSharePort: true };

Deno.test("a node with enough memory uses all cores, without a notice", () => {
  const { cores, coresNotice } = configFromInput({}, HOST);
  assert.deepEqual([cores, coresNotice], [64, undefined]);
});

Deno.test("a node uses one core per 512 MiB of its container or of --max-memory", () => {
  const rows = [
    [256, 1, "256 MiB"],
    [1_023, 1, "1023 MiB"],
    [1_024, 2, "1.0 GiB"],
    [2_048, 4, "2.0 GiB"],
  ] as const;
  for (const [limit, cores, size] of rows) {
    const container = { ...HOST, memoryBytes: limit * MiB };
    const configs = [
      configFromInput({}, container),
      configFromInput({ maxMemoryBytes: HOST.memoryBytes }, container),
      configFromInput({ maxMemoryBytes: limit * MiB }, HOST),
    ];
    for (const config of configs) {
      assert.equal(config.cores, cores);
      assert.match(config.coresNotice ?? "", new RegExp(`^using ${cores} of 64 .* has ${size} `));
    }
  }
});

Deno.test("a node uses one core if its threads can't share a port", () => {
  const { cores, coresNotice = "" } = configFromInput({}, { ...HOST, canSharePort: false });
  assert.equal(cores, 1);
  assert.match(coresNotice, /^using 1 of 64 CPU cores, because threads can't share a port/);
  assert.doesNotMatch(coresNotice, /--unstable-net/);
  const withoutFlag = { ...HOST, canSharePort: false, needsUnstableNet: true };
  assert.match(configFromInput({}, withoutFlag).coresNotice ?? "", /runs with --unstable-net$/);
});

Deno.test("an option or a profile overrides the default number of cores", () => {
  const laptop = { cores: 8, memoryBytes: 512 * MiB, canSharePort: false };
  const { cores, coresNotice } = configFromInput({ cores: 16 }, laptop);
  assert.deepEqual([cores, coresNotice], [16, undefined]);
  assert.equal(configFromInput({ profile: "small" }, HOST).cores, 1);
});
