"""Messages that wait on the server until their time has come."""

import base64
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

from ._connection import Fields
from ._content import from_bytes, is_json, milliseconds, to_time
from ._errors import altered
from ._http import Response


@dataclass(frozen=True, kw_only=True)
class Scheduled:
    """The result of scheduling a message.

    Both fields are None if the first response was lost, so use a key for messages that you may need
    to cancel.
    """

    id: str | None
    deliver_at: datetime | None


@dataclass(frozen=True, kw_only=True)
class Waiting[T]:
    """A scheduled message that hasn't been delivered yet."""

    id: str
    key: str | None
    deliver_at: datetime
    held: bool
    """Whether the message is held until an operator releases it, such as after a recovery."""
    messages: list[T]
    """The message, or several if they were sent as one JSON array."""


def headers_for(when: datetime | timedelta, key: str | None) -> Fields:
    """Both kinds of time are rounded up, so that no message is early."""
    if isinstance(when, timedelta):
        delay = milliseconds(max(when, timedelta(0))) or 0
        return {"stream-delay": f"{delay / 1000:.3f}", "stream-message-key": key}
    if not isinstance(when, datetime):
        raise TypeError(f"expected a timedelta or a datetime, not {when!r}")
    return {"stream-deliver-at": to_time(when, rounds_up=True), "stream-message-key": key}


def scheduled_in(response: Response) -> Scheduled:
    # The server has had the message already.
    if response.status_code == 204:
        return Scheduled(id=None, deliver_at=None)
    time = response.headers.get("stream-deliver-at")
    if not time:
        raise altered("Stream-Deliver-At", maybe_applied=True)
    return Scheduled(
        id=response.headers.get("stream-message-id"), deliver_at=datetime.fromisoformat(time)
    )


def waiting_in(page: Any) -> Iterator[Waiting[Any]]:
    for one in page["messages"]:
        body = one["body"].encode() if "body" in one else base64.b64decode(one["body_base64"])
        content = from_bytes(page["content_type"], body)
        yield Waiting(
            id=one["id"],
            key=one["key"],
            deliver_at=datetime.fromisoformat(one["deliver_at"]),
            held=one["held"],
            messages=content if is_json(page["content_type"]) else [content],
        )
