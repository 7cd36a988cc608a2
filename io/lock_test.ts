import assert from "node:assert/strict";
import { needing } from "../tests/platform.ts";
import { lockedFile } from "./lock.ts";

/** Starts programs. Each of them has a copy of all open files for a moment. */
const SPAWNING = `for (let n = 0; n < 100; n++) new Deno.Command("true").outputSync();
  postMessage("done");`;

Deno.test(
  needing(
    "a POSIX shell",
    "a lock is free after release(), also while another thread starts programs",
  ),
  async () => {
    const path = await Deno.makeTempFile();
    const worker = new Worker(`data:text/javascript,${encodeURIComponent(SPAWNING)}`, {
      type: "module",
    });
    let isSpawning = true;
    worker.onmessage = () => isSpawning = false;
    try {
      while (isSpawning) {
        const lock = await lockedFile(path, false);
        assert.ok(lock, "it is still locked");
        lock.release();
      }
    } finally {
      worker.terminate();
      await Deno.remove(path);
    }
  },
);
