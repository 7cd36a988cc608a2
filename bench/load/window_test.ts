import assert from "node:assert/strict";
import { familyCpuMs } from "./window.ts";

/** The child works until it has used 200 ms. Then the parent says so, and waits for its input. */
const PARENT = `sh -c 'until [ $(cut -d" " -f14 /proc/$$/stat) -ge 20 ]; do
  i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done
done'; echo; read -r line`;

Deno.test("familyCpuMs() counts a child that has ended", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const parent = new Deno.Command("sh", { args: ["-c", PARENT], stdin: "piped", stdout: "piped" })
    .spawn();
  const output = parent.stdout.getReader();
  await output.read();
  const ms = familyCpuMs(parent.pid);
  await Promise.all([output.cancel(), parent.stdin.close(), parent.status]);
  assert.ok(ms >= 200, `${ms} ms`);
});
