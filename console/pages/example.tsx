import { useState } from "preact/hooks";
import { createStream } from "../../client/writing/create.ts";
import { appendBody, refOf, type StreamName } from "../api/streams.ts";
import { goTo } from "../route.ts";
import { explainError, isTransient, Problem } from "../ui/problem.tsx";

const STREAM = "clock";
const CONTENT_TYPE = "application/json";
const TICK_MS = 1000;
const TICKS_MAX = 600;
/** The stream expires when nobody uses it any more. */
const TTL_S = 3600;

/** Creates a stream and appends a message per second while this page is open. */
export function ExampleButton({ bucket }: { bucket: string }) {
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState("");
  const create = async () => {
    if (isBusy) return;
    const name = { bucket, stream: STREAM };
    setBusy(true);
    try {
      await createStream(refOf(name), { contentType: CONTENT_TYPE, ttlSeconds: TTL_S });
      tick(name);
      goTo({ page: "stream", ...name, from: "newest" });
    } catch (reason) {
      setError(explainError(reason));
      setBusy(false);
    }
  };
  return (
    <>
      <button type="button" aria-busy={isBusy} onClick={create}>Create an example stream</button>
      <Problem text={error} />
    </>
  );
}

async function tick(name: StreamName): Promise<void> {
  for (let count = 1; count <= TICKS_MAX; count++) {
    const text = JSON.stringify({ tick: count, time: new Date().toISOString() });
    try {
      await appendBody(name, CONTENT_TYPE, text);
    } catch (reason) {
      // Somebody has closed or deleted it.
      if (!(reason instanceof Error) || !isTransient(reason)) return;
    }
    await new Promise((resolve) => setTimeout(resolve, TICK_MS));
  }
}
