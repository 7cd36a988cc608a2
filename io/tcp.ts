import { connect, createServer, type Socket } from "node:net";
import { resolveName, socketLookup } from "./dns.ts";
import { formatHostPort } from "./host_port.ts";
import type {
  Connection,
  ConnectOptions,
  Network,
  NetworkAddress,
  NetworkListener,
} from "./mod.ts";
import {
  abortBefore,
  closed,
  connectError,
  listening,
  portOf,
  remoteOf,
  SocketConnection,
} from "./socket.ts";

/** TCP without TLS. */
export const tcpNetwork: Network = {
  resolve: (hostname) => resolveName(hostname),
  connect(
    { hostname, port }: NetworkAddress,
    { addresses, signal }: ConnectOptions = {},
  ): Promise<Connection> {
    const address = formatHostPort(hostname, port);
    return new Promise((resolve, reject) => {
      const socket = connect({ host: hostname, port, lookup: socketLookup(addresses) });
      abortBefore(socket, "connect", signal);
      const fail = (reason: Error) => reject(connectError(address, reason));
      socket.once("error", fail);
      socket.once("connect", () => {
        socket.off("error", fail);
        resolve(new SocketConnection(socket, address));
      });
    });
  },
  async listen(
    address: NetworkAddress,
    shared: boolean,
    accept: (connection: Connection) => void,
  ): Promise<NetworkListener> {
    let closing: Promise<void> | undefined;
    const server = createServer((socket: Socket) => {
      if (closing !== undefined) socket.destroy();
      else accept(new SocketConnection(socket, remoteOf(socket)));
    });
    await listening(server, address, shared);
    const { hostname } = address;
    return { hostname, port: portOf(server), close: () => closing ??= closed(server) };
  },
};
