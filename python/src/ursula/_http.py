"""Requests and responses, as the client's logic and its transports exchange them.

Those of httpx take more CPU time to create than all the rest of an append in a multi-write.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

CONNECT_TIMEOUT_MAX = 6.0


@dataclass(slots=True)
class Response:
    status_code: int
    headers: dict[str, str]
    """With names in lower case."""
    content: bytes = b""
    method: str = "GET"
    """That of the request."""

    @property
    def is_success(self) -> bool:
        return 200 <= self.status_code < 300

    def json(self) -> Any:
        return json.loads(self.content)


type OnData = Callable[[Response, bytes], object]
"""Gets each part of a body as it arrives, with the status and headers."""


@dataclass(slots=True)
class Request:
    method: str
    node: str
    """The URL of a node, in ASCII."""
    target: str
    """The path and query."""
    headers: dict[str, str]
    body: bytes | None
    silence: float
    """After this many seconds without a byte, the node or the connection counts as dead."""
    wait: float = 0
    """How many seconds the server may also wait for new messages."""
    received: Callable[[], Response] | None = None
    """Set once the response has begun. Returns what has arrived, even if the rest never does."""
    jitter: float | None = None
    """The random factor of the backoff after a refusal. The items of a multi-write share one."""

    @property
    def url(self) -> str:
        return self.node + self.target

    @property
    def timeouts(self) -> dict[str, float]:
        """As httpx and httpcore take them. An upload gets a second for each 50 kB."""
        seconds = self.silence + self.wait + len(self.body or b"") / 50_000
        connect = min(self.silence, CONNECT_TIMEOUT_MAX)
        return {"connect": connect, "read": seconds, "write": seconds, "pool": seconds}


class NetworkError(Exception):
    """A request has got no complete response."""

    def __init__(self, message: str, *, was_sent: bool = True, is_timeout: bool = False) -> None:
        super().__init__(message)
        self.was_sent = was_sent
        self.is_timeout = is_timeout


class Transport(Protocol):
    """Does the I/O of the client's logic."""

    async def send(self, request: Request, on_data: OnData | None = None) -> Response:
        """Sends a request once. Raises `NetworkError`."""

    async def close(self) -> None: ...
