import assert from "node:assert/strict";
import { SINCE } from "../codec/codec.ts";
import { newSlab } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { TERM_STARTS_MAX } from "./term_starts.ts";

const GROUP = { group: 0, formation: "f", allocate: newSlab };
const ANY = { type: "touch", keys: [] } as const;

Deno.test("a group remembers the first command of each term since its command version", async () => {
  const state = new GroupState(GROUP);
  state.apply(ANY, 2, 10, 1);
  state.apply({ type: "use_version", version: SINCE.termStarts }, 3, 20, 1);
  state.apply(ANY, 4, 30, 1);
  state.apply(ANY, 7, 90, 3);
  const starts = [
    { term: 1, index: 3, stampMs: 20, previousMs: 10 },
    { term: 3, index: 7, stampMs: 90, previousMs: 30 },
  ];
  assert.deepEqual(state.termStarts, starts);
  assert.deepEqual((await GroupState.import(state.export(), GROUP)).termStarts, starts);
  const recovery = { ...GROUP, formation: "g", recoveredFrom: "f" };
  const recovered = await GroupState.import(state.export(), recovery);
  recovered.apply(ANY, 8, 500, 3);
  assert.deepEqual(recovered.termStarts.map(({ stampMs }) => stampMs), [20, 90, 500]);

  for (let term = 4; term < 4 + TERM_STARTS_MAX; term++) state.apply(ANY, 10 + term, 90, term);
  assert.deepEqual([state.termStarts.length, state.termStarts[0]?.term], [TERM_STARTS_MAX, 4]);
});
