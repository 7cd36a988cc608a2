"""One request with the writes of many streams. `docs/http-api.md` has the format."""

import json
import random
import re
from asyncio import Future
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from ._http import NetworkError, Request, Response, Transport
from ._responses import refusal
from ._tasks import reject, resolve

PATH = "/__ursula/writes"
ITEM_HEADER = re.compile(r"content-type$|(stream|producer|if)-")
"""The headers that belong to an item. It inherits all others from the request."""
ITEMS_MAX = 1_000
BYTES_MAX = 128 * 1024
"""Well below the 1 MiB that the server and nginx accept, and quick to send on a slow link."""
HEAD_BYTES = 256
"""About the size of an item's headers."""


@dataclass(eq=False, slots=True)
class Item:
    request: Request
    headers: dict[str, str]
    """Those of `request` that aren't the same for all items."""
    response: Future[Response | None]
    """None tells its caller to send it as a single request."""


def partition(items: list[Item]) -> Iterator[list[Item]]:
    """Divides items into as few requests as the limits allow."""
    part: list[Item] = []
    size = 0
    for item in items:
        part.append(item)
        size += HEAD_BYTES + len(item.request.target) + len(item.request.body or b"")
        if size >= BYTES_MAX or len(part) == ITEMS_MAX:
            yield part
            part, size = [], 0
    if part:
        yield part


class MultiWrite:
    """Sends items with the same node and token, and passes on each result as it arrives.

    Args:
        on_results: Called whenever some have arrived.
    """

    def __init__(self, items: list[Item], on_results: Callable[[], None]) -> None:
        self._items = items
        self._on_results = on_results
        self._unanswered = dict(enumerate(items))
        self._rest = b""
        # Refused items return in one request, so that they don't add load to a busy server.
        jitter = random.random()
        for item in items:
            item.request.jitter = jitter

    async def send(self, transport: Transport) -> bool:
        """Settles all items. Returns False if single requests might work better."""
        request, error = self._encode(), NetworkError("a multi-write has no result for it")
        try:
            response = await transport.send(request, self._on_data)
            # A gateway can refuse this route with any status, which says nothing about the items.
            if not response.is_success and not refusal(request, response).maybe_applied:
                for item in self._items:
                    resolve(item.response, None)
            return not self._unanswered
        except NetworkError as failure:
            error = failure
            has_slow_streams = error.is_timeout and len(self._unanswered) < len(self._items)
            return has_slow_streams or not error.was_sent
        except Exception as cause:
            # The program's own transport may not expect this route.
            error.__cause__ = cause
            return False
        finally:
            for item in self._unanswered.values():
                reject(item.response, error)

    def _encode(self) -> Request:
        heads = [
            {
                "method": item.request.method,
                "path": item.request.target,
                "headers": item.headers,
                "length": len(item.request.body or b""),
            }
            for item in self._items
        ]
        bodies = [item.request.body or b"" for item in self._items]
        body = b"".join([json.dumps(heads, separators=(",", ":")).encode(), b"\n", *bodies])
        first = self._items[0]
        headers = {k: v for k, v in first.request.headers.items() if k not in first.headers}
        # A proxy that compresses the results would hold back the early ones.
        headers |= {"content-type": "application/octet-stream", "accept-encoding": "identity"}
        silence = max(item.request.silence for item in self._items)
        return Request("POST", first.request.node, PATH, headers, body, silence)

    def _on_data(self, head: Response, part: bytes) -> None:
        if head.status_code != 200 or "ndjson" not in head.headers.get("content-type", ""):
            return
        lines, _, self._rest = (self._rest + part).rpartition(b"\n")
        try:
            for result in json.loads(b"[" + lines.replace(b"\n", b",") + b"]"):
                content = result.get("body", "").encode()
                response = Response(int(result["status"]), {**result["headers"]}, content)
                resolve(self._unanswered.pop(result["item"]).response, response)
        except ValueError, LookupError, TypeError, AttributeError:
            # Items without a valid result are retried.
            return
        self._on_results()
