/**
 * The few system calls of Linux that the load generator needs, called directly.
 *
 * The fastest server needs about 5 µs for one SSE delivery. A client that needs more would be the
 * bottleneck. `Deno.connect` and `node:net` both are: they need 1.2 to 1.6 times the CPU per
 * packet. With `epoll_wait` and `recv` through FFI, a delivery costs about one system call.
 *
 * @module
 */

const library = Deno.dlopen("libc.so.6", {
  socket: { parameters: ["i32", "i32", "i32"], result: "i32" },
  bind: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  connect: { parameters: ["i32", "buffer", "u32"], result: "i32" },
  setsockopt: { parameters: ["i32", "i32", "i32", "buffer", "u32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
  // Both return ssize_t. Lengths stay far below 2 GiB here, so the low 32 bits are enough, and they
  // avoid the BigInt that "isize" would allocate for each call.
  recv: { parameters: ["i32", "buffer", "usize", "i32"], result: "i32" },
  send: { parameters: ["i32", "buffer", "usize", "i32"], result: "i32" },
  timerfd_create: { parameters: ["i32", "i32"], result: "i32" },
  timerfd_settime: { parameters: ["i32", "i32", "buffer", "pointer"], result: "i32" },
  read: { parameters: ["i32", "buffer", "usize"], result: "i32" },
  epoll_create1: { parameters: ["i32"], result: "i32" },
  epoll_ctl: { parameters: ["i32", "i32", "i32", "buffer"], result: "i32" },
  epoll_wait: { parameters: ["i32", "buffer", "i32", "i32"], result: "i32" },
});
const libc = library.symbols;

const AF_INET = 2;
const SOCK_STREAM = 1;
const SOCK_NONBLOCK = 0x800;
const IPPROTO_TCP = 6;
const TCP_NODELAY = 1;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
const CLOCK_MONOTONIC = 1;
const EPOLL_CTL_ADD = 1;
const EPOLL_CTL_DEL = 2;
const EPOLLIN = 1;
const EPOLLOUT = 4;

/** `struct epoll_event` is packed on x86-64 only. */
const EVENT_BYTES = Deno.build.arch === "x86_64" ? 12 : 16;
const EVENT_DATA_AT = EVENT_BYTES - 8;

/** How many ready sockets one {@linkcode Poller.wait} reports at most. */
const EVENTS_MAX = 1024;

const encoder = new TextEncoder();

/**
 * Connects to a port of 127.0.0.1 with Nagle's algorithm off.
 *
 * @param host the last byte of the address to connect from, if that isn't 127.0.0.1
 * @returns the file descriptor
 * @throws {Error} when the server refuses, or the limit of open files is reached
 */
export function connect(port: number, host?: number): number {
  return open(port, true, host);
}

/** Like {@linkcode connect}, without waiting. See {@linkcode Poller.addConnecting}. */
export function beginConnect(port: number): number {
  return open(port, false);
}

function open(port: number, waits: boolean, host?: number): number {
  const fd = libc.socket(AF_INET, SOCK_STREAM | (waits ? 0 : SOCK_NONBLOCK), 0);
  if (fd < 0) throw new Error("no socket left: raise the limit of open files (ulimit -n)");
  const address = new Uint8Array(16);
  const view = new DataView(address.buffer);
  view.setUint16(0, AF_INET, true);
  if (host !== undefined) {
    address.set([127, 0, 0, host], 4);
    if (libc.bind(fd, address, address.length) !== 0) throw new Error(`no 127.0.0.${host}`);
  }
  view.setUint16(2, port, false);
  address.set([127, 0, 0, 1], 4);
  if (libc.connect(fd, address, address.length) !== 0 && waits) {
    libc.close(fd);
    throw new Error(`nothing accepts connections on 127.0.0.1:${port}`);
  }
  const on = new Uint8Array(new Int32Array([1]).buffer);
  libc.setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, on, on.length);
  return fd;
}

/** Closes a descriptor that {@linkcode connect} made. */
export function close(fd: number): void {
  libc.close(fd);
}

/**
 * Sends all of `bytes`, waiting while the socket's buffer is full.
 *
 * @throws {Error} when the connection is gone
 */
export function send(fd: number, bytes: Uint8Array<ArrayBuffer>): void {
  let rest = bytes;
  while (rest.length > 0) {
    const sent = libc.send(fd, rest, BigInt(rest.length), MSG_NOSIGNAL);
    if (sent <= 0) throw new Error("the server closed a connection");
    rest = rest.subarray(sent);
  }
}

/** {@linkcode send} for text. */
export function sendText(fd: number, text: string): void {
  send(fd, encoder.encode(text));
}

/**
 * Receives what has arrived, without waiting.
 *
 * @returns the number of bytes written to the start of `into`, 0 if the connection has ended, or -1
 * if nothing has arrived. The buffer's last byte is never written, so a scanner may use it.
 */
export function receive(fd: number, into: Uint8Array<ArrayBuffer>): number {
  return libc.recv(fd, into, BigInt(into.length - 1), MSG_DONTWAIT);
}

/** Waits for any of many sockets to have something to read (level-triggered). */
export class Poller {
  readonly #epoll = libc.epoll_create1(0);
  readonly #events = new Uint8Array(EVENT_BYTES * EVENTS_MAX);
  readonly #view = new DataView(this.#events.buffer);

  /** Watches a descriptor. */
  add(fd: number): void {
    this.#control(EPOLL_CTL_ADD, fd);
  }

  /** Watches a socket, which is ready once it has connected or failed. */
  addConnecting(fd: number): void {
    this.#control(EPOLL_CTL_ADD, fd, EPOLLOUT);
  }

  /** Stops watching a descriptor. */
  remove(fd: number): void {
    this.#control(EPOLL_CTL_DEL, fd);
  }

  #control(operation: number, fd: number, events = EPOLLIN): void {
    const event = new Uint8Array(EVENT_BYTES);
    const view = new DataView(event.buffer);
    view.setUint32(0, events, true);
    view.setInt32(EVENT_DATA_AT, fd, true);
    libc.epoll_ctl(this.#epoll, operation, fd, event);
  }

  /**
   * Waits until something is ready.
   *
   * @param timeoutMs in whole milliseconds; 0 returns at once
   * @returns how many sockets are ready, for {@linkcode ready}; 0 after the timeout
   */
  wait(timeoutMs: number): number {
    return Math.max(0, libc.epoll_wait(this.#epoll, this.#events, EVENTS_MAX, timeoutMs));
  }

  /** Closes the poller's own descriptor. The watched descriptors stay open. */
  close(): void {
    libc.close(this.#epoll);
  }

  /** The descriptor at `index` of what the last {@linkcode wait} reported. */
  ready(index: number): number {
    return this.#view.getInt32(index * EVENT_BYTES + EVENT_DATA_AT, true);
  }
}

/** A timer as a descriptor, because the timeout of `epoll_wait` only has whole milliseconds. */
export class Ticker {
  readonly fd: number = libc.timerfd_create(CLOCK_MONOTONIC, 0);
  readonly #expirations = new Uint8Array(8);
  readonly #spec: Uint8Array<ArrayBuffer>;

  /** @param micros the interval, below a second */
  constructor(micros: number) {
    // `struct itimerspec`: the interval, then the first time, each in seconds and nanoseconds.
    const nanos = BigInt(micros) * 1000n;
    this.#spec = new Uint8Array(new BigInt64Array([0n, nanos, 0n, nanos]).buffer);
    this.restart();
  }

  /** Begins an interval now. */
  restart(): void {
    libc.timerfd_settime(this.fd, 0, this.#spec, null);
  }

  /** Consumes the elapsed ticks. Blocks until the next tick if none has elapsed. */
  take(): void {
    libc.read(this.fd, this.#expirations, 8n);
  }
}
