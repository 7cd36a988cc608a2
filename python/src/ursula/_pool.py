"""Keeps connections open between requests."""

import ssl
import urllib.request

import httpx

IDLE_MAX = 256


class Pool(httpx.AsyncBaseTransport):
    """As many connections as there are requests, so that waiting readers never hold up a write.

    The pool of httpx checks all its connections for each request, which takes most of the CPU time
    once there are a hundred. So each connection has a transport of its own.
    """

    def __init__(self, tls: ssl.SSLContext) -> None:
        self._tls = tls
        self._idle: dict[bytes, list[httpx.AsyncHTTPTransport]] = {}
        self._is_closed = False

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        idle = self._idle.setdefault(request.url.netloc, [])
        transport = idle.pop() if idle else self._open(request.url)
        try:
            response = await transport.handle_async_request(request)
            await response.aread()
        except BaseException as error:
            await transport.aclose()
            # After a sleep or a change of the network, each of the others would hang, too.
            while idle and isinstance(error, httpx.TransportError):
                await idle.pop().aclose()
            raise
        if self._is_closed or len(idle) >= IDLE_MAX:
            await transport.aclose()
        else:
            idle.append(transport)
        return response

    async def aclose(self) -> None:
        self._is_closed = True
        for idle in list(self._idle.values()):
            while idle:
                await idle.pop().aclose()

    def _open(self, url: httpx.URL) -> httpx.AsyncHTTPTransport:
        proxies = urllib.request.getproxies()
        proxy = proxies.get(url.scheme) or proxies.get("all")
        if not proxy or urllib.request.proxy_bypass(url.netloc.decode()):
            return httpx.AsyncHTTPTransport(verify=self._tls)
        proxy = proxy if "://" in proxy else f"http://{proxy}"
        return httpx.AsyncHTTPTransport(verify=self._tls, proxy=proxy)
