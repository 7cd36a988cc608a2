/**
 * A user with all permissions for one folder, and a quota of some kind.
 *
 * @module
 */

import assert from "node:assert/strict";
import { PERMISSIONS } from "../../http/auth/stream_permissions.ts";
import { bearer } from "../fixtures/tokens.ts";
import { GuardedNode, type Sent, UPSTREAMS } from "./guarded_node.ts";

export const QUOTA = 48_000;
export const QUOTA_KINDS = [
  "a folder quota",
  "bucket_bytes for a folder",
  "bucket_bytes for a bucket",
] as const;
export type QuotaKind = typeof QUOTA_KINDS[number];

export const TEXT = { "content-type": "text/plain" };
export const SUBSCRIPTIONS = "/users/__ds/subscriptions";

/** What the user hides wherever the server stores something. */
export const payload = (length: number): string => "~".repeat(length);

/** The path of one of the user's streams. */
export const own = (name: string | number): string => `/users/kim%2F${name}`;

/** A request was refused with 507. */
export class Full extends Error {}

type Received = Awaited<ReturnType<GuardedNode["read"]>>;

/** See the top of this file. */
export class QuotaUser implements AsyncDisposable {
  readonly node: GuardedNode;
  /** Paths with data that no listing leads to. */
  readonly unlisted: string[] = [];

  private constructor(node: GuardedNode) {
    this.node = node;
  }

  static async start(kind: QuotaKind): Promise<QuotaUser> {
    const node = await GuardedNode.start(), isSetting = kind === "a folder quota";
    const pattern = kind === "bucket_bytes for a bucket" ? "users/**" : "users/kim/**";
    const limits = isSetting ? {} : { bucket_bytes: QUOTA };
    node.allow({
      kim: {
        streams: { [pattern]: PERMISSIONS, "proxy/**": PERMISSIONS },
        limits,
        upstreams: UPSTREAMS,
      },
    });
    await node.prepare("PUT", "/users", isSetting ? { "stream-folder-quota": `${QUOTA}` } : {});
    return new QuotaUser(node);
  }

  /** Sends a request that must succeed. @throws Full */
  async send(
    method: string,
    path: string,
    headers: Sent["headers"] = TEXT,
    body?: Sent["body"],
  ): Promise<Received> {
    const received = await this.node.read({
      method,
      path,
      headers: { ...headers, ...bearer("kim") },
      body,
    });
    if (received.status === 507) throw new Full(received.text);
    assert.ok(received.status < 300, `${method} ${path.slice(0, 60)}: ${received.text}`);
    return received;
  }

  /** Repeats a step until it is refused, and returns how often it has succeeded. */
  async fill(step: (n: number) => Promise<unknown>, most: number = 600): Promise<number> {
    for (let n = 0; n < most; n++) {
      try {
        await step(n);
      } catch (error) {
        if (error instanceof Full) return n;
        throw error;
      }
    }
    assert.fail(`not refused in ${most} steps`);
  }

  /** How many bytes of {@linkcode payload} the user can read back. */
  async readBack(): Promise<number> {
    const count = (text: string): number => text.split("~").length - 1;
    const get = (path: string): Promise<Received> => {
      const accept = path.endsWith("/fold") ? "application/wasm" : "*/*";
      return this.node.read({ method: "GET", path, headers: { accept, ...bearer("kim") } });
    };
    const { text } = await get("/users/streams?limit=1000");
    const paths = [...this.unlisted];
    for (const { stream_id } of JSON.parse(text).streams) {
      paths.push(`/users/${encodeURIComponent(stream_id)}`);
    }
    let bytes = count(text);
    for (const path of new Set(paths)) bytes += count((await get(path)).text);
    return bytes;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.node[Symbol.asyncDispose]();
  }
}
