import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { listenOnHost, remoteOf } from "./socket.ts";

Deno.test("listenOnHost() takes IPv4 for :: only on a system without IPv6", async () => {
  const failing = (message: string) => (hostname: string) =>
    hostname.includes(":") ? Promise.reject(new Error(message)) : Promise.resolve(hostname);
  const onNode = failing("listen EAFNOSUPPORT: address family not supported :::4437");
  const onDeno = failing("Address family not supported by protocol (os error 97)");
  assert.equal(await listenOnHost("::", onNode), "0.0.0.0");
  assert.equal(await listenOnHost("::", onDeno), "0.0.0.0");
  const onWindows = failing("An address incompatible with the protocol was used. (os error 10047)");
  assert.equal(await listenOnHost("::", onWindows), "0.0.0.0");
  await assert.rejects(listenOnHost("::1", onNode), /EAFNOSUPPORT/);
  await assert.rejects(listenOnHost("::", failing("listen EADDRINUSE")), /EADDRINUSE/);
});

Deno.test("remoteOf() returns an IPv4 address as such, also from a listener on ::", () => {
  const from = (remoteAddress: string) => remoteOf({ remoteAddress, remotePort: 1 } as Socket);
  assert.equal(from("::ffff:10.0.0.2"), "10.0.0.2:1");
  assert.equal(from("fd00::2"), "[fd00::2]:1");
});
