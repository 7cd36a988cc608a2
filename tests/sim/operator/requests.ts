/**
 * Recognizes the admin requests that can change members.
 *
 * @module
 */

import { ERRORS } from "../../../protocol/mod.ts";
import type { SeenRequest, SeenResponse } from "../http.ts";

/** What a request asks for. Without a `group`, it concerns all of them. */
export interface MemberRequest {
  readonly group?: number;
  readonly voters?: readonly number[];
  readonly learner?: number;
  readonly replaced?: number;
  readonly replicas?: number;
  readonly leaving?: number;
}

/** Undefined if the request has nothing to do with members. */
export function memberRequestOf({ method, url }: SeenRequest): MemberRequest | undefined {
  if (method === "GET") return undefined;
  const [, prefix, kind, id, action, node] = url.pathname.split("/");
  const query = (name: string) => url.searchParams.get(name) ?? "";
  if (prefix !== "__ursula") return undefined;
  if (kind === "placement") return { replicas: Number(query("replicas")) };
  if (kind === "nodes" && action === undefined) {
    return method === "DELETE" ? { leaving: Number(id) } : {};
  }
  if (kind !== "raft") return undefined;
  if (action === "learners") return { group: Number(id), learner: Number(node) };
  if (action === "replace") return { group: Number(id), replaced: Number(node) };
  if (action !== "membership") return undefined;
  return { group: Number(id), voters: query("voters").split(",").map(Number) };
}

/** Whether a response promises that its request has changed nothing, and never will. */
export function isRefusal({ status, code }: SeenResponse): boolean {
  const entry = Object.entries(ERRORS).find(([name]) => name === code)?.[1];
  return status >= 400 && status < 500 && entry?.nothingApplied !== false;
}
