/**
 * Socket operations that `Deno.serve` lacks. It can't close a connection: while a client reads
 * nothing, it doesn't poll the response body, and so doesn't notice that the body has ended. It
 * also sends no TCP keepalives, and leaves Nagle's algorithm on with TLS. Neither Deno nor Node tells
 * how much of a socket's data is still in the kernel.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { createReadStream, existsSync, readdirSync } from "node:fs";
import { endianness } from "node:os";
import { createInterface } from "node:readline";
import { isDeno, isGranted } from "./runtime.ts";

/** Address of the client, as `Deno.serve` passes it. */
export interface RemoteAddress {
  readonly hostname: string;
  readonly port: number;
}

export interface Connections {
  /** Resets the connections from these addresses. Node doesn't need this. */
  close?(remotes: readonly RemoteAddress[]): void;
  /** Returns the bytes that each client hasn't received yet. Omits closed connections. */
  untaken(remotes: readonly RemoteAddress[]): Untaken | Promise<Untaken>;
}

/** The bytes in the send queue of each client's socket. */
export type Untaken = Map<RemoteAddress, number>;

/**
 * TCP keepalive probes start after this many idle seconds. Without them, the socket of a client
 * that has lost its network would stay open.
 */
export const KEEPALIVE_SECONDS = 30;
/** The socket closes after this many unanswered keepalive probes, a second apart, as in Node. */
const KEEPALIVE_PROBES = 10;

const HANDLES_FOLDER = "/proc/self/fd";
/** Linux's lists of TCP sockets (`proc_net(5)`). The second is missing without IPv6. */
const SOCKET_TABLES = ["/proc/net/tcp", "/proc/net/tcp6"];
/** The remote address, remote port and send queue of a socket in `ESTABLISHED` or `CLOSE_WAIT`. */
const SOCKET_ROW = /^ *\d+: \w+:\w+ (\w+):(\w+) 0[18] (\w+):/;
/** Constants from Linux's `sys/socket.h` and `asm-generic/socket.h`. */
const [AF_INET, AF_INET6, SOL_SOCKET, SO_KEEPALIVE] = [2, 10, 1, 9];
/** Constants from `netinet/in.h` and `netinet/tcp.h`. */
const [IPPROTO_TCP, TCP_NODELAY, TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT] = [6, 1, 4, 5, 6];
/** The `ioctl` that returns the number of unsent or unacknowledged bytes (`tcp(7)`). */
const SIOCOUTQ = 0x5411n;
/** Length of a `sockaddr_in6`, which is longer than a `sockaddr_in`. */
const ADDRESS_BYTES = 28;
/**
 * An address of the family `AF_UNSPEC`. Connecting a socket to it resets the socket's connection,
 * and discards the data that the client hasn't received yet (`connect(2)`).
 */
const NOWHERE = new Uint8Array(ADDRESS_BYTES);

/** Opens libc through FFI. The caller must close it after each use. */
function openLibrary() {
  return Deno.dlopen("libc.so.6", {
    getpeername: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
    getsockname: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
    setsockopt: { parameters: ["i32", "i32", "i32", "buffer", "u32"], result: "i32" },
    ioctl: { parameters: ["i32", "u64", "buffer"], result: "i32" },
    connect: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  });
}

type System = ReturnType<typeof openLibrary>["symbols"];

/** Whether sockets can be closed, which needs Deno on Linux and the FFI permission. */
function canCloseConnections(): boolean {
  return isDeno && Deno.build.os === "linux" && isGranted({ name: "ffi" });
}

/** Returns the operations on this process's connections, or undefined if they're unavailable. */
export function ownConnections(): Connections | undefined {
  if (!isDeno) return { untaken: listedUnacknowledgedBytes };
  return canCloseConnections()
    ? { close: closeConnections, untaken: unacknowledgedBytes }
    : undefined;
}

/** Resets the connections from these addresses. Returns how many there were. */
export function closeConnections(remotes: readonly RemoteAddress[]): number {
  let closed = 0;
  eachFrom(remotes, ({ connect }, _, handle) => {
    if (connect(handle, NOWHERE, ADDRESS_BYTES) === 0) closed++;
  });
  return closed;
}

/** Returns the bytes that each client hasn't received yet. Omits closed connections. */
export function unacknowledgedBytes(remotes: readonly RemoteAddress[]): Untaken {
  const untaken = new Map<RemoteAddress, number>();
  const bytes = new Int32Array(1);
  eachFrom(remotes, ({ ioctl }, remote, handle) => {
    if (ioctl(handle, SIOCOUTQ, bytes) === 0) untaken.set(remote, bytes[0] ?? 0);
  });
  return untaken;
}

/** Like {@linkcode unacknowledgedBytes}, but without FFI, and slower. Empty outside Linux. */
export async function listedUnacknowledgedBytes(
  remotes: readonly RemoteAddress[],
): Promise<Untaken> {
  const untaken = new Map<RemoteAddress, number>();
  const byName = Map.groupBy(remotes, nameOf);
  const ports = new Set(remotes.map(({ port }) => port));
  for (const table of SOCKET_TABLES.filter(existsSync)) {
    for await (const row of createInterface({ input: createReadStream(table) })) {
      const [, hexAddress = "", hexPort = "", hexBytes = ""] = SOCKET_ROW.exec(row) ?? [];
      const port = parseInt(hexPort, 16);
      if (!ports.has(port)) continue;
      // The address is printed as 32-bit words in the byte order of the machine.
      const address = Buffer.from(hexAddress, "hex");
      if (endianness() === "LE") address.swap32();
      for (const remote of byName.get(nameOf({ hostname: hostnameOf(address), port })) ?? []) {
        // A client can use the same port for connections to several servers.
        untaken.set(remote, (untaken.get(remote) ?? 0) + parseInt(hexBytes, 16));
      }
    }
  }
  return untaken;
}

/**
 * Sets `TCP_NODELAY` and keepalives on the sockets of a local port, where the system allows it. New
 * connections inherit them from their listener.
 */
export function setSocketOptions(port: number): void {
  if (!canCloseConnections()) return;
  const address = new Uint8Array(ADDRESS_BYTES), view = new DataView(address.buffer);
  const options = [
    [IPPROTO_TCP, TCP_NODELAY, 1],
    [IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_SECONDS],
    [IPPROTO_TCP, TCP_KEEPINTVL, 1],
    [IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_PROBES],
    [SOL_SOCKET, SO_KEEPALIVE, 1],
  ] as const;
  try {
    eachHandle(({ getsockname, setsockopt }, handle) => {
      const isSocket = getsockname(handle, address, new Uint32Array([ADDRESS_BYTES])) === 0;
      if (!isSocket || view.getUint16(2) !== port) return;
      for (const [level, name, value] of options) {
        setsockopt(handle, level, name, new Int32Array([value]), Int32Array.BYTES_PER_ELEMENT);
      }
    });
  } catch {
    // Without glibc or access to `/proc`, the server works with the system's defaults.
  }
}

/** Calls `visit` with the file handle of each connection from these addresses. */
function eachFrom(
  remotes: readonly RemoteAddress[],
  visit: (system: System, remote: RemoteAddress, handle: number) => void,
): void {
  if (remotes.length === 0 || !canCloseConnections()) return;
  const byName = Map.groupBy(remotes, nameOf);
  const ports = new Set(remotes.map(({ port }) => port));
  const address = new Uint8Array(ADDRESS_BYTES);
  const view = new DataView(address.buffer);
  eachHandle((system, handle) => {
    if (system.getpeername(handle, address, new Uint32Array([ADDRESS_BYTES])) !== 0) return;
    const port = view.getUint16(2);
    const hostname = ports.has(port) ? hostnameIn(view) : undefined;
    if (hostname === undefined) return;
    for (const remote of byName.get(nameOf({ hostname, port })) ?? []) {
      visit(system, remote, handle);
    }
  });
}

function eachHandle(visit: (system: System, handle: number) => void): void {
  const library = openLibrary();
  try {
    for (const handle of readdirSync(HANDLES_FOLDER)) visit(library.symbols, Number(handle));
  } finally {
    library.close();
  }
}

/** The IP address in a `sockaddr_in` or `sockaddr_in6`. */
function hostnameIn(view: DataView): string | undefined {
  // The family is in the byte order of the machine, which is little-endian wherever Deno runs.
  const family = view.getUint16(0, true);
  if (family === AF_INET) return hostnameOf(Buffer.from(view.buffer, 4, 4));
  return family === AF_INET6 ? hostnameOf(Buffer.from(view.buffer, 8, 16)) : undefined;
}

/** Formats the 4 or 16 bytes of an IP address. */
function hostnameOf(address: Buffer): string {
  if (address.length === 4) return address.join(".");
  return Array.from({ length: 8 }, (_, i) => address.readUInt16BE(2 * i).toString(16)).join(":");
}

/** Returns a lookup key for an address. `URL` normalizes the several spellings of IPv6. */
function nameOf({ hostname, port }: RemoteAddress): string {
  const host = hostname.includes(":") ? `[${hostname}]` : hostname;
  return `${URL.parse(`http://${host}`)?.hostname} ${port}`;
}
