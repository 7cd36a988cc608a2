"""How to connect to a node: TLS and IP addresses."""

import socket
import ssl

import httpcore
import httpx

KEEP_ALIVE = 5.0
"""A connection is reused if it has been idle for fewer seconds."""


class Endpoints:
    """What all connections of a client share.

    Attributes:
        working: By host name, the IP address that has accepted a connection last.
    """

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        if isinstance(tls, str):
            raise TypeError("tls takes a context, such as ssl.create_default_context(cafile=…)")
        self.working: dict[str, str] = {}
        self._tls = tls
        self._default_tls: ssl.SSLContext | None = None

    def tls_for(self, url: httpx.URL) -> ssl.SSLContext | None:
        if url.scheme != "https":
            return None
        # A context from before gevent's patch has another class, and blocking sockets.
        if not self._tls and not isinstance(self._default_tls, ssl.SSLContext):
            self._default_tls = httpx.create_ssl_context()
        return self._tls or self._default_tls

    def look_up(self, host: str, port: int) -> list[str]:
        """Returns the IP addresses to try, in order. This blocks."""
        try:
            found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        except socket.gaierror as error:
            raise httpcore.ConnectError(error) from error
        addresses = dict.fromkeys(str(address[0]) for *_, address in found)
        return sorted(addresses, key=lambda address: address != self.working.get(host))
