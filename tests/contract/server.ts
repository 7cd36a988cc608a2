/**
 * The server of the scenarios, and direct access to it: without a client, and without faults.
 *
 * @module
 */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { jwtOf } from "../client/jwts.ts";
import { eventually } from "../http/expect.ts";
import { SMALL, startServer } from "../server.ts";
import { POLL_MS, WAIT_MS_MAX } from "./call.ts";

/** The server knows all but the expired ones. It takes JWTs as static tokens, without a key. */
export const TOKENS = {
  valid: "valid",
  fresh: "fresh",
  expired: "expired",
  kim: jwtOf({ sub: "kim" }),
  kimRenewed: jwtOf({ sub: "kim", uti: "new" }),
  kimExpired: jwtOf({ sub: "kim" }, "expired"),
  lee: jwtOf({ sub: "lee" }),
};
export const JSON_TYPE = "application/json";
export const TEXT_TYPE = "text/plain";
/** The offset of the first message of a stream. */
export const OFFSET_ZERO: string = "0".repeat(20);

/** How far a subscription is. */
export interface Progress {
  readonly status: string;
  readonly streams: readonly { readonly acked_offset: string }[];
  readonly last_error?: string | null;
  readonly streams_pending: number;
  readonly workers: number;
}

/** Starts a server that ends with `resources`. */
export async function openServer(resources: AsyncDisposableStack): Promise<Server> {
  const tokens = Object.entries(TOKENS).filter(([name]) => !/expired/i.test(name)).map((
    [name, token],
  ) => ({
    name,
    sha256: createHash("sha256").update(token).digest("hex"),
    scopes: ["read", "write"],
    buckets: ["*"],
  }));
  const file = resources.adopt(await Deno.makeTempFile(), (path) => Deno.remove(path));
  await Deno.writeTextFile(file, JSON.stringify({ tokens }));
  const args = ["--auth-file", file, "--webhook-allow", "127.0.0.1"];
  return new Server(resources.use(await startServer({ memory: true, env: SMALL, args })).url);
}

/** Prepares streams, and shows what is really stored. Streams have names such as `bucket/a`. */
export class Server {
  readonly url: string;

  constructor(url: string) {
    this.url = url;
  }

  async createBucket(bucket: string, settings: Record<string, string> = {}): Promise<void> {
    await this.#send("PUT", bucket, settings);
  }

  /** Creates a stream with one append for each message. Returns the offset after each. */
  async create(
    stream: string,
    messages: readonly unknown[] = [],
    type = JSON_TYPE,
  ): Promise<string[]> {
    await this.#send("PUT", stream, { "content-type": type });
    const offsets = [];
    for (const message of messages) offsets.push(await this.append(stream, message, type));
    return offsets;
  }

  /** Returns the offset after the message. */
  async append(stream: string, message: unknown, type = JSON_TYPE): Promise<string> {
    const body = type === JSON_TYPE ? JSON.stringify([message]) : String(message);
    const { headers } = await this.#send("POST", stream, { "content-type": type }, body);
    return headers.get("stream-next-offset") ?? "";
  }

  async close(stream: string, seq?: string): Promise<void> {
    await this.#send("POST", stream, { "stream-closed": "true", ...seq && { "stream-seq": seq } });
  }

  async delete(stream: string): Promise<void> {
    await this.#send("DELETE", stream);
  }

  /** Sends JSON to a path such as `bucket/a/fold`. */
  async put(path: string, value: unknown): Promise<void> {
    await this.#send("PUT", path, { "content-type": JSON_TYPE }, JSON.stringify(value));
  }

  /** Deletes the messages before an offset with a snapshot that has no state. */
  async publishEmpty(stream: string, offset: string): Promise<void> {
    await this.#send("PUT", `${stream}/snapshot/${offset}`, { "content-type": JSON_TYPE });
  }

  /** Has retention remove all messages of a stream. Later ones are kept. */
  async expire(stream: string): Promise<void> {
    await this.#send("PATCH", stream, { "stream-max-age": "1" });
    await eventually(
      async () => {
        const { headers } = await this.#send("HEAD", stream);
        return headers.get("stream-earliest-offset") === headers.get("stream-next-offset");
      },
      "retention has removed the messages",
      WAIT_MS_MAX,
      POLL_MS,
    );
    await this.#send("PATCH", stream, { "stream-max-age": "none" });
  }

  /** Returns the stored data. For a JSON stream, this is the text of an array. */
  async text(stream: string): Promise<string> {
    return (await this.#send("GET", `${stream}?offset=-1`)).text;
  }

  /** Returns the messages of a JSON stream. */
  async messages(stream: string): Promise<unknown[]> {
    return JSON.parse(await this.text(stream));
  }

  async isClosed(stream: string): Promise<boolean> {
    return (await this.#send("HEAD", stream)).headers.has("stream-closed");
  }

  async ttl(stream: string): Promise<string | null> {
    return (await this.#send("HEAD", stream)).headers.get("stream-ttl");
  }

  /** Returns the retention limit that applies to a stream. */
  async limit(stream: string, header: string): Promise<number> {
    return Number((await this.#send("HEAD", stream)).headers.get(header));
  }

  async incarnation(stream: string): Promise<string | null> {
    return (await this.#send("HEAD", stream)).headers.get("stream-incarnation");
  }

  async seq(stream: string): Promise<string | null> {
    return (await this.#send("HEAD", stream)).headers.get("stream-seq");
  }

  /** Returns the position that an output has stored for an input. */
  async position(output: string, input: string): Promise<string | null> {
    const { headers } = await this.#send("HEAD", `${output}?input=/v1/stream/${input}`);
    return headers.get("stream-input");
  }

  async owner(output: string, input: string): Promise<string | null> {
    const { headers } = await this.#send("HEAD", `${output}?input=/v1/stream/${input}`);
    return headers.get("stream-input-owner");
  }

  async recovery(output: string, input: string): Promise<string | null> {
    const { headers } = await this.#send("HEAD", `${output}?input=/v1/stream/${input}`);
    return headers.get("stream-input-recovery");
  }

  /** Stores a position, without results, in an output that has none for this input. */
  async setFirstPosition(
    output: string,
    input: string,
    position: string,
    recovery = "-",
  ): Promise<void> {
    await this.#send("POST", output, {
      "stream-input": `/v1/stream/${input} -1 ${position}`,
      "stream-input-recovery": `- ${recovery}`,
    });
  }

  /** Moves a position without results, and without an owner, as a worker of 0.6.0 does. */
  async movePosition(output: string, input: string, position: string): Promise<void> {
    const step = `/v1/stream/${input} ${await this.position(output, input)} ${position}`;
    await this.#send("POST", output, { "stream-input": step });
  }

  /**
   * Claims the next stream of a subscription, begins its event, and lets the lease run out. Only
   * this lease is short, and only once it has begun, so that a stall ends no other.
   */
  async loseLease(id: string): Promise<void> {
    const path = `v1/stream/__ds/subscriptions/${id}`;
    let text = "";
    await eventually(
      async () => {
        const claiming = this.#send("POST", `${path}/claim`, {}, '{"worker":"lost"}');
        return (text = await claiming.then(({ text }) => text, () => "")) !== "";
      },
      "there is a claim",
      WAIT_MS_MAX,
      POLL_MS,
    );
    const claim = JSON.parse(text);
    const setLease = (ms: number) => this.#send("PATCH", path, {}, `{"lease_ttl_ms":${ms}}`);
    await setLease(1_000);
    await this.#begin(`${path}/ack`, claim, claim.token);
    await eventually(
      async () => (await this.subscription(id)).workers === 0,
      "the lease has ended",
      WAIT_MS_MAX,
      POLL_MS,
    );
    await setLease(claim.lease_ttl_ms);
  }

  /** Begins the event of a webhook, so that the end of its lease counts. */
  async beginWebhook(id: string, body: Record<string, unknown>): Promise<void> {
    await this.#begin(`v1/stream/__ds/subscriptions/${id}/callback`, body, body.callback_token);
  }

  async #begin(
    path: string,
    { wake_id, generation }: Record<string, unknown>,
    token: unknown,
  ): Promise<void> {
    const ack = JSON.stringify({ wake_id, generation, acks: [], done: false, begun: true });
    await this.#send("POST", path, { authorization: `Bearer ${token}` }, ack);
  }

  /** Creates an empty answer, as a worker of this subscription does in `write()`. */
  async beginAnswer(stream: string, subscription: string, generation: number): Promise<void> {
    await this.#send("PUT", stream, {
      "content-type": JSON_TYPE,
      "stream-replace": "true",
      "producer-id": `/v1/stream/__ds/subscriptions/${subscription}/ack`,
      "producer-epoch": String(generation),
      "producer-seq": "0",
    });
  }

  /** Ends the pause after a failed webhook, as any change of a setting does. */
  async resetBackoff(id: string): Promise<void> {
    if ((await this.subscription(id)).status !== "failed") return;
    const change = JSON.stringify({ description: crypto.randomUUID() });
    await this.#send("PATCH", `v1/stream/__ds/subscriptions/${id}`, {}, change);
  }

  async subscription(id: string): Promise<Progress> {
    return JSON.parse((await this.#send("GET", `v1/stream/__ds/subscriptions/${id}`)).text);
  }

  async #send(method: string, path: string, own: Record<string, string> = {}, body?: string) {
    const headers = { authorization: `Bearer ${TOKENS.valid}`, ...own };
    const response = await fetch(`${this.url}/${path}`, { method, headers, body });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${path}: ${response.status} ${text}`);
    return { headers: response.headers, text };
  }
}
