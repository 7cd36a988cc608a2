"""Outbound proxies, and compressed responses. A mock plays both the proxy and the node."""

import asyncio
import base64
import gzip
import os
import socketserver
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from datetime import timedelta
from typing import Any

import httpx
import pytest

from ursula import AsyncUrsula, UnreachableError, Ursula
from ursula._transport.proxies import proxy_for

type State = Callable[[str], Any]


class Mock(socketserver.ThreadingTCPServer):
    """Refuses tunnels, and responds to all other requests with `body` as an encoded state."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.heads: list[list[str]] = []
        self.body = gzip.compress(b"[1,2]")
        self.encoding = "gzip"


class _Handler(socketserver.StreamRequestHandler):
    server: Mock

    def handle(self) -> None:
        head = [line.decode().strip() for line in iter(self.rfile.readline, b"\r\n")]
        self.server.heads.append(head)
        lines = [
            "HTTP/1.1 403 Forbidden" if head[0].startswith("CONNECT") else "HTTP/1.1 200 OK",
            "connection: close",
            f"content-encoding: {self.server.encoding}",
            f"content-length: {len(self.server.body)}",
            "content-type: application/json",
            f"stream-next-offset: {4:020}",
        ]
        self.wfile.write("\r\n".join([*lines, "", ""]).encode() + self.server.body)


@pytest.fixture(autouse=True)
def _without_proxies(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


@pytest.fixture
def mock() -> Iterator[Mock]:
    with Mock() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


@pytest.fixture(params=["blocking", "asyncio"])
def state(request: pytest.FixtureRequest) -> State:
    """Reads the state of a stream from a node, with either client."""

    def blocking(url: str) -> Any:
        with Ursula(url, retry_for=timedelta(0)) as ursula:
            return ursula.stream("shop/a").state().state

    async def with_asyncio(url: str) -> Any:
        async with AsyncUrsula(url, retry_for=timedelta(0)) as ursula:
            return (await ursula.stream("shop/a").state()).state

    return blocking if request.param == "blocking" else lambda url: asyncio.run(with_asyncio(url))


@pytest.mark.parametrize(
    ("exceptions", "node", "is_direct"),
    [
        ("example.com, 10.0.0.0/8", "http://10.1.2.3:4437", True),
        ("10.9.9.9/8", "http://10.1.2.3", True),
        ("10.0.0.0/8", "http://11.1.2.3", False),
        ("10.0.0.0/8", "http://node.test", False),
        ("10.0.0.0/8:4437", "http://10.1.2.3:4437", True),
        ("10.0.0.0/8:4437", "http://10.1.2.3", False),
        ("10.0.0.0/99", "http://10.0.0.0", False),
        ("fd00::/8", "http://[fd12::1]:4437", True),
        ("fd00::/8", "http://10.1.2.3", False),
        ("FD00:0::1", "http://[fd00::1]:4437", True),
        ("[fd00::1]", "http://[fd00::1]", True),
        ("[fd00::1]:4437", "http://[fd00::1]:4437", True),
        ("[fd00::1]:4437", "http://[fd00::1]:4438", False),
        ("node.test:443", "https://node.test", True),
        ("other.test .node.test", "http://a.node.test", True),
        ("*.node.test", "http://node.test", True),
        ("node.test", "http://anode.test", False),
        ("other.test,*", "http://node.test", True),
        (",", "http://node.test", False),
    ],
)
def test_no_proxy_has_the_syntax_of_the_server(
    exceptions: str, node: str, is_direct: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ALL_PROXY", "proxy.test:3128")
    monkeypatch.setenv("NO_PROXY", exceptions)
    assert (proxy_for(httpx.URL(node)) is None) == is_direct


def test_a_node_in_an_exempt_network_is_reached_directly(
    state: State, mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HTTP_PROXY", mock.url)
    monkeypatch.setenv("NO_PROXY", "127.0.0.0/8")
    assert state(mock.url) == [1, 2]
    assert mock.heads[0][0] == "GET /shop/a/state HTTP/1.1"


def test_a_proxy_gets_an_ipv6_node_in_brackets(
    state: State, mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ALL_PROXY", mock.url)
    assert state("http://[2001:db8::1]:4437") == [1, 2]
    with pytest.raises(UnreachableError, match="403"):
        state("https://[2001:db8::1]")
    forward, tunnel = mock.heads
    assert forward[0] == "GET http://[2001:db8::1]:4437/shop/a/state HTTP/1.1"
    assert tunnel[:2] == ["CONNECT [2001:db8::1]:443 HTTP/1.1", "Host: [2001:db8::1]:443"]


@pytest.mark.parametrize(("scheme", "advice"), [("socks5", "socksio"), ("socks4", "NO_PROXY")])
def test_a_proxy_that_cannot_be_used_is_explained(
    scheme: str, advice: str, state: State, mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "socksio", None)
    monkeypatch.setenv("ALL_PROXY", mock.url.replace("http://", f"{scheme}://kim:secret@"))
    with pytest.raises(UnreachableError, match=advice) as caught:
        state(mock.url)
    assert "secret" not in str(caught.value)
    assert not mock.heads


@pytest.mark.parametrize("encoding", ["gzip", "zstd"])
@pytest.mark.parametrize("has_proxy", [False, True])
def test_a_compressed_body_can_have_several_members_but_must_be_complete(
    encoding: str, has_proxy: bool, state: State, mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    compress = pytest.importorskip(f"compression.{encoding}").compress
    mock.encoding = encoding
    if has_proxy:
        monkeypatch.setenv("HTTP_PROXY", mock.url)
    mock.body = compress(b"[1,") + compress(b"2]")
    assert state(mock.url) == [1, 2]
    assert any(line.startswith("accept-encoding") and encoding in line for line in mock.heads[0])
    mock.body = mock.body[:-4]
    with pytest.raises(UnreachableError):
        state(mock.url)


def test_a_transport_of_the_program_only_asks_for_what_httpx_decodes(mock: Mock) -> None:
    class Reading(httpx.HTTPTransport):
        def handle_request(self, request: httpx.Request) -> httpx.Response:
            response = super().handle_request(request)
            response.read()
            return response

    with Ursula(mock.url, transport=Reading()) as ursula:
        assert ursula.stream("shop/a").state().state == [1, 2]
    assert "accept-encoding: gzip" in mock.heads[0]


def test_a_response_without_a_body_can_name_an_encoding(mock: Mock) -> None:
    mock.encoding, mock.body = "zstd", b""
    with Ursula(mock.url, retry_for=timedelta(0)) as ursula:
        assert ursula.stream("shop/a").info()


def test_a_python_without_zstd_only_asks_for_gzip(mock: Mock) -> None:
    program = (
        "import sys; sys.modules['_zstd'] = None; import ursula;"
        "assert ursula.Ursula(sys.argv[1]).stream('shop/a').state().state == [1, 2]"
    )
    subprocess.run([sys.executable, "-c", program, mock.url], check=True, timeout=30)
    assert "accept-encoding: gzip" in mock.heads[0]


@pytest.mark.parametrize(
    ("written", "meant"),
    [("100%", "100%"), ("a%zz%40b", "a%zz@b"), ("50%beef%40", "50%beef@"), ("%25%C3%A4%", "%ä%")],
)
def test_a_percent_sign_that_begins_no_escape_is_part_of_the_password(
    written: str, meant: str, state: State, mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HTTP_PROXY", mock.url.replace("://", f"://kim:{written}@"))
    assert state("http://node.test") == [1, 2]
    credentials = base64.b64encode(f"kim:{meant}".encode()).decode()
    assert f"Proxy-Authorization: Basic {credentials}" in mock.heads[0]


def test_a_write_is_not_applied_if_the_proxy_refuses_its_tunnel(
    mock: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HTTPS_PROXY", mock.url)
    with (
        Ursula("https://node.test", retry_for=timedelta(0)) as ursula,
        pytest.raises(UnreachableError, match=r"the proxy refused the tunnel: 403") as caught,
    ):
        ursula.stream("shop/a").create()
    assert not caught.value.maybe_applied
