"""Downloads a snapshot or a checkpoint. After a break, asks only for the missing bytes."""

import re
import time
from dataclasses import replace

from ._content import is_json
from ._http import NetworkError, Request, Response, Transport
from ._responses import is_from_server

CONTENT_RANGE = re.compile(r"bytes (\d{1,18})-\d+/(\d{1,18})")


class Download:
    """The decoded bytes that have arrived, which are all of one version."""

    def __init__(self) -> None:
        self.advanced_at = 0.0
        """When it last made progress."""
        self._body = bytearray()
        self._tag = ""
        # Only getting past the greatest length so far is progress, so restarts have a backoff.
        self._farthest = 0

    async def send(self, transport: Transport, request: Request) -> Response:
        """Returns the whole body, or a refusal. Raises `NetworkError` without any progress."""
        while True:
            sent = replace(request, headers=request.headers | self._range())
            failure = None
            try:
                response = await transport.send(sent)
            except NetworkError as error:
                if not sent.received:
                    raise
                response, failure = sent.received(), error
            if response.status_code == 416 and self._body:
                self._body.clear()
                continue
            if not is_from_server(response, request.target):
                if failure:
                    raise failure
                return response
            if self._add(response, has_ended=not failure):
                return replace(response, content=bytes(self._body))
            if len(self._body) <= self._farthest:
                raise failure or NetworkError("the snapshot doesn't have its announced length")
            self._farthest, self.advanced_at = len(self._body), time.monotonic()

    def _range(self) -> dict[str, str]:
        if not self._body:
            return {}
        span = f"bytes={len(self._body)}-"
        return {"range": span, "if-range": self._tag, "accept-encoding": "identity"}

    def _add(self, response: Response, *, has_ended: bool) -> bool:
        """Returns whether the body is complete."""
        headers, body = response.headers, self._body
        if response.status_code == 206:
            span = CONTENT_RANGE.fullmatch(headers.get("content-range", ""))
            if not span or int(span[1]) != len(body):
                body.clear()
                return False
            length = span[2]
        else:
            body.clear()
            # A proxy may remove the header.
            length = headers.get("stream-snapshot-length", "")
        total = int(length) if length.isdecimal() else None
        body += response.content
        if len(body) == total or (has_ended and (total is None or _is_rewritten(response))):
            return True
        self._tag = headers.get("etag", "").removeprefix("W/")
        if not self._tag or (total is not None and len(body) > total):
            body.clear()
        return False


def _is_rewritten(response: Response) -> bool:
    """An app's own proxy may change the length of JSON. An array or object shows its own end."""
    if response.status_code != 200 or not is_json(response.headers.get("content-type", "")):
        return False
    try:
        return isinstance(response.json(), list | dict)
    except ValueError, RecursionError:
        return False
