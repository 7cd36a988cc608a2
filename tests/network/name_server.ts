/**
 * A name server on the test's own machine.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createSocket } from "node:dgram";
import type { Network } from "./network.ts";

const HEADER_BYTES = 12;
const TYPE_A = 1;

/** Answers queries for IPv4 addresses (RFC 1035 section 4). It ends with the test. */
export class NameServer {
  /** Addresses by name. Queries for other names get no reply. */
  readonly addresses = new Map<string, string>();
  /** Delay of each reply. */
  delayMs = 0;
  /** Content of `/etc/resolv.conf` for this server. */
  readonly resolvConf: string;

  private constructor(address: string) {
    this.resolvConf = `nameserver ${address}\noptions timeout:20 attempts:1\n`;
  }

  static async start({ local: { address } }: Network): Promise<NameServer> {
    const server = new NameServer(address), socket = createSocket("udp4");
    socket.on("message", (query, from) => {
      const reply = server.#replyTo(query);
      if (reply) setTimeout(() => socket.send(reply, from.port, from.address), server.delayMs);
    });
    await new Promise<void>((resolve) => socket.bind(53, address, resolve));
    return server;
  }

  #replyTo(query: Buffer): Buffer | undefined {
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length; (length = query.readUInt8(at++)) > 0; at += length) {
      labels.push(query.toString("ascii", at, at + length));
    }
    const address = this.addresses.get(labels.join("."));
    if (address === undefined) return undefined;
    const hasRecord = query.readUInt16BE(at) === TYPE_A;
    const head = Buffer.from(query.subarray(0, at + 4));
    // A response with recursion, one question, and at most one record.
    head.write(`81800001000${Number(hasRecord)}00000000`, 2, "hex");
    if (!hasRecord) return head;
    // The name of the question, type A, class IN, no TTL, and four bytes.
    const record = Buffer.from("c00c00010001000000000004", "hex");
    return Buffer.concat([head, record, Buffer.from(address.split(".").map(Number))]);
  }
}
