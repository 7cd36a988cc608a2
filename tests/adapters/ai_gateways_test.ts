/** Which responses to a chat's message mean that the backend is unreachable. */

import assert from "node:assert/strict";
import type { Entry } from "../../adapters/ai/page/outbox.ts";
import { post } from "../../adapters/ai/page/post.ts";

const ENVELOPE = {} as Parameters<typeof post>[0];
const ENTRY: Entry = {
  change: { type: "question", id: "c", message: { id: "m", role: "user", parts: [] } },
};

function postWith(status: number): Promise<unknown> {
  const fetch = () => Promise.resolve(new Response("error", { status }));
  return post(ENVELOPE, ENTRY, { fetch }, new AbortController().signal);
}

Deno.test("a message waits after Cloudflare's statuses for an unreachable origin, as after 502", async () => {
  for (const status of [502, 520, 530]) assert.equal(await postWith(status), undefined);
  for (const status of [500, 531]) await assert.rejects(postWith(status), { status });
});
