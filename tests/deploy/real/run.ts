/**
 * Runs the image, and the systemd unit in a virtual machine. This is `npm run test:deploy`, and its
 * arguments select parts. It needs root on Debian for x86-64.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import { testImage } from "./image.ts";
import { testMemoryLimit } from "./memory.ts";
import { testPowerCuts, testWithoutFsync } from "./power.ts";
import { testUnit } from "./unit.ts";

/** The parts share a temporary folder. */
const PARTS: Readonly<Record<string, (folder: string) => Promise<void>>> = {
  image: testImage,
  unit: testUnit,
  power: testPowerCuts,
  "no-fsync": testWithoutFsync,
  memory: testMemoryLimit,
};

/** Debian's packages, with a program of each. */
const PACKAGES = {
  buildah: "buildah",
  e2fsprogs: "mkfs.ext4",
  iproute2: "ip",
  mmdebstrap: "mmdebstrap",
  procps: "pgrep",
  "qemu-system-x86": "qemu-system-x86_64",
};

function refuse(message: string): never {
  console.error(message);
  Deno.exit(2);
}

if (Deno.args.some((name) => !Object.hasOwn(PARTS, name))) {
  refuse(`The parts are: ${Object.keys(PARTS).join(", ")}`);
}
if (Deno.build.target !== "x86_64-unknown-linux-gnu" || Deno.uid() !== 0) {
  refuse("These tests need root on Debian for x86-64.");
}
const missing = Object.entries(PACKAGES)
  .filter(([, program]) => spawnSync("sh", ["-c", `command -v ${program}`]).status !== 0)
  .map(([name]) => name);
if (missing.length > 0) refuse(`Packages are missing: apt-get install ${missing.join(" ")}`);

const folder = await Deno.makeTempDir({ prefix: "ursula-deploy-" });
addEventListener("unload", () => Deno.removeSync(folder, { recursive: true }));
for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, () => Deno.exit(1));
}
let passed = 0, failed = 0;
for (const [name, test] of Object.entries(PARTS)) {
  if (Deno.args.length > 0 && !Deno.args.includes(name)) continue;
  console.log(`=== ${name}`);
  const startMs = performance.now();
  try {
    await test(folder);
    passed++;
  } catch (error) {
    console.error(`${name} failed:`, error);
    failed++;
  }
  console.log(`${name} took ${Math.round((performance.now() - startMs) / 1000)} s`);
}
console.log(`${passed} passed, ${failed} failed`);
Deno.exit(failed === 0 ? 0 : 1);
