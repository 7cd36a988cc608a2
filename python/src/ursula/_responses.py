"""Tells the server's responses from those of proxies, and turns refusals into errors."""

import re
import time
from contextlib import suppress
from email.utils import parsedate_to_datetime
from typing import Any

from ._errors import CLASSES, UrsulaError, altered, malformed
from ._http import Request, Response

RETRY_AFTER_MAX = 60.0
READS = ("GET", "HEAD")
HAS_OFFSET = re.compile(r"^/v1/(stream/(?!__ds/)|append-batch/)")
"""Paths whose responses to reads and appends always say where the stream ends."""
CODES_OF_HEAD = {
    401: "unauthorized",
    403: "forbidden",
    404: "stream_not_found",
    410: "stream_gone",
    412: "incarnation_mismatch",
}
"""A response to HEAD has no body with a code."""


def json_of(response: Response, *required: str) -> Any:
    """Returns the JSON object in a response, which has to have these fields."""
    with suppress(ValueError):
        found = response.json()
        if isinstance(found, dict) and all(name in found for name in required):
            return found
    raise malformed(maybe_applied=response.method not in READS)


def offset_of(response: Response) -> str:
    """Returns the end of the stream, or of the messages in the response."""
    offset: str = response.headers.get("stream-next-offset", "")
    if not offset.isdecimal():
        raise altered("Stream-Next-Offset", maybe_applied=response.method not in READS)
    return offset


def is_from_server(response: Response, path: str) -> bool:
    """Whether this is a success, and not the page of a proxy or of a network."""
    if not response.is_success:
        return False
    if response.headers.get("stream-next-offset", "").isdecimal():
        return True
    if "html" in response.headers.get("content-type", ""):
        return False
    if HAS_OFFSET.match(path) and response.method not in ("DELETE", "PATCH"):
        raise altered("Stream-Next-Offset", maybe_applied=response.method not in READS)
    return True


def refusal(request: Request, response: Response) -> UrsulaError:
    status = response.status_code
    try:
        found = response.json()["error"]
        code, message = str(found["code"]), str(found["message"])
        # The server refuses with 503 and 507. A gateway can use the same JSON for its own errors.
        is_unknown = code == "outcome_unknown" or (status >= 500 and status not in (503, 507))
    except ValueError, LookupError, TypeError:
        code = (request.method == "HEAD" and CODES_OF_HEAD.get(status)) or "unexpected_response"
        message = f"{request.method} {request.url}: status {status}"
        # A proxy may have replaced the response of the server with a page of its own.
        is_unknown = status >= 500 or response.is_success
    return CLASSES.get(code, UrsulaError)(
        code,
        message,
        status=status,
        maybe_applied=is_unknown and request.method not in READS,
        offset=response.headers.get("stream-next-offset"),
        incarnation=response.headers.get("stream-incarnation"),
        seq=response.headers.get("stream-seq"),
    )


def retry_after(response: Response) -> float:
    value = response.headers.get("retry-after", "")
    with suppress(ValueError):
        return min(int(value), RETRY_AFTER_MAX)
    with suppress(ValueError):
        return min(parsedate_to_datetime(value).timestamp() - time.time(), RETRY_AFTER_MAX)
    return 0
