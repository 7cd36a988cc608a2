"""Finds the proxy for a node. `NO_PROXY` has the same syntax as for the server."""

import functools
import importlib.util
import ipaddress
import re
import urllib.parse
import urllib.request
from collections.abc import Mapping
from typing import Any

import httpcore
import httpx

from .._http import NetworkError

WITH_PORT = re.compile(r"(\[.+\]|[^:]+):(\d+)")
"""An IPv6 address contains colons, so it is in brackets if there is a port."""

ESCAPE = re.compile(r"%[c-f][0-9a-f](?:%[89ab][0-9a-f])+|%[0-9a-f]{2}|%", re.IGNORECASE)
"""The escapes of one character in UTF-8, or a single `%`."""


def proxy_for(url: httpx.URL) -> httpx.Proxy | None:
    """Returns the proxy that the environment or the system names for a node.

    Raises:
        NetworkError: The proxy can't be used. Another node may not need it.
    """
    proxies = urllib.request.getproxies()
    address = proxies.get(url.scheme) or proxies.get("all")
    if not address or _is_exempt(url):
        return None
    credentials, at, place = address.rpartition("@")
    address = ESCAPE.sub(_valid_escape, credentials) + at + place
    advice = "change the proxy, or add the server to NO_PROXY"
    try:
        proxy = httpx.Proxy(address if "://" in address else f"http://{address}")
    except ValueError, httpx.InvalidURL:
        # The message doesn't repeat the address, which may contain a password.
        raise NetworkError(f"the proxy's URL isn't supported: {advice}", was_sent=False) from None
    if proxy.url.scheme.startswith("socks") and not importlib.util.find_spec("socksio"):
        message = f"a SOCKS proxy needs a package: pip install socksio, {advice}"
        raise NetworkError(message, was_sent=False)
    return proxy


def _valid_escape(match: re.Match[str]) -> str:
    """A `%` that stands for no character is meant literally."""
    try:
        return urllib.parse.quote(urllib.parse.unquote(match[0], errors="strict"), safe="")
    except UnicodeDecodeError:
        return match[0].replace("%", "%25")


def _is_exempt(url: httpx.URL) -> bool:
    variables = urllib.request.getproxies_environment()
    if not variables:
        # The proxy is from the settings of macOS or Windows, which have their own exceptions.
        return bool(urllib.request.proxy_bypass(url.netloc.decode()))
    host, port = url.raw_host.decode(), url.port or (443 if url.scheme == "https" else 80)
    exceptions = re.split(r"[\s,]+", variables.get("no", "").lower())
    return any(_covers(exception, host, port) for exception in exceptions)


def _covers(exception: str, host: str, port: int) -> bool:
    """An exception is `*`, a domain with its subdomains, an IP address or a network."""
    if exception == "*":
        return True
    if match := WITH_PORT.fullmatch(exception):
        if int(match[2]) != port:
            return False
        exception = match[1]
    try:
        network = ipaddress.ip_network(exception.strip("[]"), strict=False)
    except ValueError:
        domain = exception.removeprefix("*.").lstrip(".")
        return bool(domain) and (host == domain or host.endswith(f".{domain}"))
    try:
        return ipaddress.ip_address(host) in network
    except ValueError:
        return False


def add_brackets(url: httpx.URL, event: str, details: Mapping[str, Any]) -> None:
    """Repairs a request to a proxy, in which httpcore writes an IPv6 node without brackets.

    This is for httpcore's `trace` extension, the only place that sees the request for a tunnel.
    """
    if event != "http11.send_request_headers.started" or b":" not in url.raw_host:
        return
    request: httpcore.Request = details["request"]
    host, target = url.raw_host, request.url.target
    if request.method == b"CONNECT":
        target = b"[%b]%b" % (host, target.removeprefix(host))
        request.headers = [(k, target if k.lower() == b"host" else v) for k, v in request.headers]
    elif target.startswith(b"http://" + host):
        target = target.replace(host, b"[%b]" % host, 1)
    request.url.target = target


class ProxyTransport(httpx.HTTPTransport):
    """Sends the requests of the blocking client through a proxy."""

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        request.extensions["trace"] = functools.partial(add_brackets, request.url)
        return super().handle_request(request)
