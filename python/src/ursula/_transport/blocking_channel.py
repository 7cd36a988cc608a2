"""One connection on a blocking socket, which gevent can patch.

This uses h11 without httpcore, whose locks can deadlock after an exception from a signal handler,
such as Ctrl-C or Celery's time limit.
"""

import socket
import ssl
import threading
import time
from contextlib import suppress

import h11
import httpcore
import httpx

from .._http import OnData, Request, Response
from .convert import Arriving, blocking_exchange, core_request, raised_by_signal
from .endpoints import KEEP_ALIVE, Endpoints

PART_BYTES = 64 * 1024


class BlockingChannel:
    def __init__(self, endpoints: Endpoints, node: str) -> None:
        self._endpoints = endpoints
        self._url = httpx.URL(node)
        self._socket: socket.socket | None = None
        self._reusable_until = 0.0
        self._thread = 0
        self._is_busy = False
        self._is_closed = False

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        return await blocking_exchange(self._exchange, request, on_data, is_signal_safe=True)

    async def close(self) -> None:
        """Also aborts the request of a cancelled task, for which another thread is waiting."""
        self._is_closed = True
        if not self._is_busy:
            self._disconnect()
        elif busy := self._socket:
            # The method of a TLS socket would first turn off encryption for the other thread.
            with suppress(OSError):
                socket.socket.shutdown(busy, socket.SHUT_RDWR)

    def _exchange(self, request: Request, on_data: OnData | None) -> Response:
        try:
            self._is_busy = True
            sock = self._socket = self._reusable() or self._connect(request.timeouts["connect"])
            if self._is_closed:
                raise httpcore.ConnectError("the request was cancelled")
            sock.settimeout(request.timeouts["read"])
            parser = h11.Connection(h11.CLIENT, PART_BYTES)
            _send(sock, parser, request)
            response = _receive(sock, parser, request, on_data)
            is_clean = parser.their_state is h11.DONE and not parser.trailing_data[0]
            self._reusable_until = time.monotonic() + KEEP_ALIVE if is_clean else 0
            return response
        finally:
            self._is_busy = False
            if self._is_closed:
                self._disconnect()

    def _reusable(self) -> socket.socket | None:
        # A socket of gevent only works in the native thread that has created it.
        is_foreign = hasattr(self._socket, "hub") and self._thread != threading.get_native_id()
        self._thread = threading.get_native_id()
        if (sock := self._socket) and not is_foreign and time.monotonic() < self._reusable_until:
            try:
                # An idle socket is only readable if the server has closed it.
                sock.settimeout(0)
                sock.recv(1)
            except BlockingIOError, ssl.SSLWantReadError:
                return sock
            except OSError as error:
                if raised_by_signal(error):
                    raise
        self._disconnect()
        return None

    def _connect(self, timeout: float) -> socket.socket:
        host, tls = self._url.raw_host.decode(), self._endpoints.tls_for(self._url)
        port = self._url.port or (443 if tls else 80)
        addresses = self._endpoints.look_up(host, port)
        while True:
            share, address = timeout / len(addresses), addresses.pop(0)
            try:
                sock = socket.create_connection((address, port), share)
                self._endpoints.working[host] = address
                addresses.clear()
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                sock.settimeout(timeout)
                return tls.wrap_socket(sock, server_hostname=host) if tls else sock
            except OSError as error:
                if not addresses or raised_by_signal(error):
                    is_timeout = isinstance(error, TimeoutError)
                    kind = httpcore.ConnectTimeout if is_timeout else httpcore.ConnectError
                    raise kind(error) from error

    def _disconnect(self) -> None:
        sock, self._socket = self._socket, None
        if sock:
            sock.close()


def _send(sock: socket.socket, parser: h11.Connection, request: Request) -> None:
    head = core_request(request)
    events = (
        h11.Request(method=head.method, target=head.url.target, headers=head.headers),
        h11.Data(request.body or b""),
        h11.EndOfMessage(),
    )
    # A server can respond and disconnect before it has the whole body, as with 413.
    with suppress(ConnectionError, ssl.SSLError):
        sock.sendall(b"".join(parser.send(event) or b"" for event in events))


def _receive(
    sock: socket.socket, parser: h11.Connection, request: Request, on_data: OnData | None
) -> Response:
    response = None
    while True:
        event = parser.next_event()
        if event is h11.NEED_DATA:
            if not (data := sock.recv(PART_BYTES)) and not response:
                raise ConnectionError("the server has disconnected without a response")
            parser.receive_data(data)
        elif isinstance(event, h11.Response):
            head = httpcore.Response(event.status_code, headers=list(event.headers))
            response = Arriving(request, head, on_data)
        elif response and isinstance(event, h11.Data):
            response.add(event.data)
        elif response:
            return response.finish()
