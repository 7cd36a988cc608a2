/**
 * A node whose clients use up all file handles. It can reject clients, but must not crash.
 *
 * @module
 */

import assert from "node:assert/strict";
import { variants } from "../../long.ts";
import { needing } from "../../platform.ts";
import { type ServerProcess, SMALL, startServer } from "../../server.ts";
import { send } from "../client.ts";
import { eventually, pause } from "../expect.ts";
import { RawConnection } from "../raw.ts";
import { EventReader } from "../sse.ts";

const HANDLES_MAX = 160;
/** How long a rejected client tries again. */
const PATIENCE_MS = 60_000;
/** Some connections end without a response, more of them on a busy machine. */
const REFUSED_MIN = 3;
/** A few appends of this size need new files for the journal. */
const APPEND_BYTES = 4 * 2 ** 20;

for (const cores of variants(["2", "1"])) {
  Deno.test(
    needing("/proc", `idle connections don't use up all handles, ${cores} shards`),
    async () => {
      await using server = await startServer({
        handlesMax: HANDLES_MAX,
        env: SMALL,
        // The reader has to outlast the appends, which can be refused for a long time.
        args: ["--core-count", cores, "--sse-max-age", "1h"],
      });
      const url = `${server.url}/v1/stream/a`;
      await send(url, "PUT", { headers: { "content-type": "text/plain" } });
      await using reader = await EventReader.open(`${url}?offset=-1&live=sse`);
      await using _idle = new IdleConnections(server, 2 * HANDLES_MAX);
      await eventually(
        async () => /handles|open files/.test(await server.stderr()),
        "handles are scarce",
        PATIENCE_MS,
      );
      for (let seq = 0; seq < 40; seq++) {
        await append(url, seq, String(seq % 10).repeat(seq < 20 ? 1 : APPEND_BYTES));
        while (seq < 20) {
          const event = await reader.next();
          if (event?.event === "data") {
            assert.equal(event.data, String(seq % 10));
            break;
          }
        }
      }
      assert.equal(server.alive, true, await server.stderr());
    },
  );
}

Deno.test(
  needing("/proc", "live readers don't use up all handles, and additional ones get 503"),
  async () => {
    await using server = await startServer({ handlesMax: HANDLES_MAX, memory: true, env: SMALL });
    const url = `${server.url}/v1/stream/a`;
    await send(url, "PUT", { headers: { "content-type": "text/plain" } });
    const readers: RawConnection[] = [];
    let refused = 0;
    const addReader = async () => {
      const connection = await RawConnection.open(server.address).catch(() => undefined);
      await connection?.write("GET /v1/stream/a?offset=-1&live=sse HTTP/1.1\r\nhost: a\r\n\r\n")
        .catch(() => {});
      const answer = await connection?.answer(undefined, { skipEvents: true });
      if (answer?.status === 200 && connection !== undefined) return void readers.push(connection);
      connection?.[Symbol.dispose]();
      if (answer === undefined) return;
      assert.equal(answer.status, 503);
      assert.ok(answer.headers.has("retry-after"));
      refused++;
    };
    await eventually(
      () => addReader().then(() => refused >= REFUSED_MIN),
      () => `enough are refused: ${readers.length} readers, ${refused} refused`,
      PATIENCE_MS,
      5,
    );
    assert.ok(readers.length > HANDLES_MAX / 4, `${readers.length} readers`);
    await append(url, 0, "x");
    assert.equal(server.alive, true, await server.stderr());
    for (const reader of readers) reader[Symbol.dispose]();
    const isLetIn = async () => {
      const answer = await fetch(`${url}?offset=-1&live=sse`).catch(() => undefined);
      await answer?.body?.cancel();
      return answer?.status === 200;
    };
    await eventually(isLetIn, "a live reader is let in again", PATIENCE_MS);
  },
);

/** Connections that are opened again soon after they were closed. */
class IdleConnections implements AsyncDisposable {
  readonly #address: { hostname: string; port: number };
  readonly #open = new Set<Deno.TcpConn>();
  readonly #loops: Promise<void>[];
  #over = false;

  constructor({ address }: ServerProcess, count: number) {
    this.#address = address;
    this.#loops = Array.from({ length: count }, () => this.#loop());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over = true;
    for (const connection of this.#open) connection.close();
    await Promise.all(this.#loops);
  }

  async #loop(): Promise<void> {
    while (!this.#over) {
      const connection = await Deno.connect(this.#address).catch(() => undefined);
      if (connection !== undefined) {
        if (this.#over) return connection.close();
        this.#open.add(connection);
        await connection.read(new Uint8Array(1)).catch(() => {});
        this.#open.delete(connection);
        if (!this.#over) connection.close();
      }
      await pause(1_000);
    }
  }
}

/** Appends exactly once, with as many attempts as necessary. */
async function append(url: string, seq: number, body: string): Promise<void> {
  const headers = {
    "content-type": "text/plain",
    "producer-id": "p",
    "producer-epoch": "0",
    "producer-seq": String(seq),
  };
  const isTaken = async () => {
    const answer = await fetch(url, { method: "POST", headers, body }).catch(() => undefined);
    await answer?.body?.cancel();
    return answer?.ok === true;
  };
  await eventually(isTaken, `append ${seq}`, PATIENCE_MS);
}
