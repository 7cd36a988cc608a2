import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimDisk } from "../../tests/sim/disk.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { Gate } from "./gate.ts";
import { TokenDays } from "./token_days.ts";

const DAY_MS = 86_400_000;
const PERMISSIONS = { scopes: ["read"], buckets: ["*"] };

Deno.test("TokenDays remembers the day of each token's last use, also after a restart", async () => {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(1) });
  await disk.makeDirectory("/data");
  const textOf = (...names: string[]) =>
    authFileOf(Object.fromEntries(names.map((name) => [name, PERMISSIONS])));
  const onError = (reason: unknown) => assert.fail(String(reason));
  const start = async () => {
    const gate = new Gate({ text: textOf("a", "b"), keyFiles: new Map() }, clock, assert.fail);
    const planes = () => {
      const tokensUsed = gate.usedSince(clock.wallMs() - 60_000);
      return Promise.resolve([{ tokensUsed } as never]); // the only used part
    };
    const options = { gate, clock, disk, directory: "/data", planes, onError };
    return { gate, days: await clock.until(TokenDays.open(options)) };
  };
  const shown = async (days: TokenDays) =>
    (await clock.until(days.list())).tokens.map(({ name, since, last_used }) => {
      return [name, since, last_used];
    });
  const first = new Date(clock.wallMs()).toISOString().slice(0, 10);
  const { gate, days } = await start();
  assert.deepEqual(await shown(days), [["a", first, null], ["b", first, null]]);
  clock.wallOffsetMs += 2 * DAY_MS;
  await gate.identify(new Headers(bearer("b")));
  const third = new Date(clock.wallMs()).toISOString().slice(0, 10);
  await clock.until(pause(clock, 40_000));
  clock.wallOffsetMs += DAY_MS;
  const used = [["a", first, null], ["b", first, third]];
  assert.deepEqual(await shown(days), used);
  const again = await start();
  assert.deepEqual(await shown(again.days), used);
  again.gate.reload({ text: textOf("b", "c"), keyFiles: new Map() });
  const fourth = new Date(clock.wallMs()).toISOString().slice(0, 10);
  assert.deepEqual(await shown(again.days), [["b", first, third], ["c", fourth, null]]);
});
