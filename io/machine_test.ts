import assert from "node:assert/strict";
import { needing } from "../tests/platform.ts";
import { availableCores, availableMemoryBytes, handleUse, threadCoreTime } from "./machine.ts";

const GiB = 2 ** 30;

/** Result on a machine with 8 GiB and these files. */
function bytesWith(files: Record<string, string>): number {
  return availableMemoryBytes((path) => files[path], 8 * GiB);
}

Deno.test("availableMemoryBytes() is the machine's memory without a limit", () => {
  assert.equal(bytesWith({}), 8 * GiB);
  assert.equal(
    bytesWith({ "/proc/self/cgroup": "0::/\n", "/sys/fs/cgroup/memory.max": "max\n" }),
    8 * GiB,
  );
  // This is how v1 says that there is no limit.
  assert.equal(
    bytesWith({ "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n" }),
    8 * GiB,
  );
});

Deno.test("availableMemoryBytes() is the limit of the container", () => {
  const max = `${GiB}\n`;
  assert.equal(
    bytesWith({ "/proc/self/cgroup": "0::/\n", "/sys/fs/cgroup/memory.max": max }),
    GiB,
  );
  assert.equal(bytesWith({ "/sys/fs/cgroup/memory/memory.limit_in_bytes": max }), GiB);
  // A container can get its path on the machine, which doesn't exist inside.
  assert.equal(
    bytesWith({
      "/proc/self/cgroup": "4:cpu,memory:/docker/0a1b\n1:name=systemd:/docker/0a1b\n",
      "/sys/fs/cgroup/memory/memory.limit_in_bytes": max,
    }),
    GiB,
  );
});

Deno.test("availableMemoryBytes() is the limit of the service or of its slice", () => {
  const files = {
    "/proc/self/cgroup": "0::/system.slice/ursula.service\n",
    "/sys/fs/cgroup/memory.max": "max\n",
    "/sys/fs/cgroup/system.slice/memory.max": `${4 * GiB}\n`,
    "/sys/fs/cgroup/system.slice/ursula.service/memory.max": `${2 * GiB}\n`,
  };
  assert.equal(bytesWith(files), 2 * GiB);
  assert.equal(
    bytesWith({ ...files, "/sys/fs/cgroup/system.slice/memory.max": `${GiB}\n` }),
    GiB,
  );
  assert.equal(
    bytesWith({
      "/proc/self/cgroup": "11:memory:/system.slice/ursula.service\n10:cpu:/\n",
      "/sys/fs/cgroup/memory/system.slice/ursula.service/memory.limit_in_bytes": `${GiB}\n`,
    }),
    GiB,
  );
});

Deno.test("threadCoreTime() reads the statistics of Linux, in milliseconds", () => {
  const files: Record<string, string> = {
    "/proc/thread-self/schedstat": "1002408994 999684665 251\n",
  };
  assert.deepEqual(threadCoreTime((path) => files[path]), {
    ranMs: 1002.408994,
    waitedMs: 999.684665,
  });
});

Deno.test("threadCoreTime() is undefined without statistics, or in another format", () => {
  assert.equal(threadCoreTime(() => undefined), undefined);
  assert.equal(threadCoreTime(() => ""), undefined);
  assert.equal(threadCoreTime(() => "cpu: 12\n"), undefined);
});

/** How many more handles are in use while this number of files is open. */
function growthWith(count: number): number {
  const before = handleUse();
  assert.ok(before !== undefined && before.open > 0 && before.open < before.max);
  const files = Array.from({ length: count }, () => Deno.openSync(import.meta.filename ?? ""));
  const after = handleUse();
  for (const file of files) file.close();
  assert.equal(after?.max, before.max);
  return (after?.open ?? 0) - before.open;
}

Deno.test({
  ...needing("/proc", "handleUse() counts what is open, up to the bound of the process"),
  fn() {
    // Other tests in this process also open and close files, so try several times.
    const differences: number[] = [];
    do {
      differences.push(growthWith(40));
    } while (differences.at(-1) !== 40 && differences.length < 200);
    assert.equal(differences.at(-1), 40, `always others: ${differences}`);
  },
});

Deno.test("handleUse() is undefined if the limit is unknown or missing", () => {
  assert.equal(handleUse(() => undefined), undefined);
  assert.equal(
    handleUse(() => "Max open files            unlimited            unlimited            files\n"),
    undefined,
  );
});

Deno.test("availableCores() is the limit of the cgroup, if the machine has more", () => {
  const coresWith = (files: Record<string, string>) => availableCores((path) => files[path], 32);
  assert.equal(coresWith({}), 32);
  const v2 = { "/proc/self/cgroup": "0::/\n" };
  assert.equal(coresWith({ ...v2, "/sys/fs/cgroup/cpu.max": "max 100000\n" }), 32);
  assert.equal(coresWith({ ...v2, "/sys/fs/cgroup/cpu.max": "200000 100000\n" }), 2);
  assert.equal(coresWith({ ...v2, "/sys/fs/cgroup/cpu.max": "150000 100000\n" }), 2);
  assert.equal(coresWith({ ...v2, "/sys/fs/cgroup/cpu.max": "10000 100000\n" }), 1);
  const slice = {
    "/proc/self/cgroup": "0::/system.slice/ursula.service\n",
    "/sys/fs/cgroup/system.slice/cpu.max": "400000 100000\n",
    "/sys/fs/cgroup/system.slice/ursula.service/cpu.max": "max 100000\n",
  };
  assert.equal(coresWith(slice), 4);
  const v1 = {
    "/proc/self/cgroup": "4:cpu,cpuacct:/docker/0a1b\n",
    "/sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
  };
  assert.equal(coresWith({ ...v1, "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n" }), 32);
  assert.equal(coresWith({ ...v1, "/sys/fs/cgroup/cpu/cpu.cfs_quota_us": "300000\n" }), 3);
});

Deno.test("availableMemoryBytes() obeys the limit of a parent that the container can't see", () => {
  const stat = `cache 4096\nhierarchical_memory_limit ${GiB}\nhierarchical_memsw_limit ${
    2 * GiB
  }\n`;
  assert.equal(
    bytesWith({
      "/proc/self/cgroup": "9:memory:/ecs/task/container\n",
      "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
      "/sys/fs/cgroup/memory/memory.stat": stat,
    }),
    GiB,
  );
});

Deno.test("availableMemoryBytes() obeys memory.high of the service or of its slice", () => {
  for (const cgroup of ["system.slice", "system.slice/ursula.service"]) {
    const files = {
      "/proc/self/cgroup": "0::/system.slice/ursula.service\n",
      "/sys/fs/cgroup/memory.high": "max\n",
      "/sys/fs/cgroup/system.slice/ursula.service/memory.max": `${2 * GiB}\n`,
      [`/sys/fs/cgroup/${cgroup}/memory.high`]: `${GiB}\n`,
    };
    assert.equal(bytesWith(files), GiB);
  }
});
