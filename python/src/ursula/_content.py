"""Converts messages, names and times to what the server takes, and back."""

import dataclasses
import functools
import json
import math
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any

from ._errors import UrsulaError
from ._models import dump_model, has_untyped_fields, is_model

JSON_TYPE = "application/json"
BYTES_TYPE = "application/octet-stream"
JSON_HEADERS = {"content-type": JSON_TYPE}


@functools.lru_cache
def is_json(content_type: str) -> bool:
    return content_type.partition(";")[0].strip().lower() == JSON_TYPE


def to_json(value: object, by_alias: bool | None = None) -> bytes:
    """Returns JSON without white space, which is also how the server stores it."""
    encoder = _encoder(by_alias)
    try:
        text = encoder.encode(value)
        if by_alias is not None and "null" in text:
            encoder = _UNTYPED_ENCODER
            encoder.encode(value)
    except ValueError:
        # A circular value has the same type of error.
        with suppress(RecursionError):
            _check_finite(value, [], encoder.default)
        raise
    # Half a character has no UTF-8, but this escape is valid JSON.
    return text.encode(errors="backslashreplace")


@functools.cache
def _encoder(by_alias: bool | None) -> json.JSONEncoder:
    return json.JSONEncoder(
        separators=(",", ":"),
        allow_nan=False,
        ensure_ascii=False,
        default=lambda value: _to_plain(value, by_alias),
    )


def _to_plain(value: Any, by_alias: bool | None) -> object:
    if is_model(value):
        return dump_model(value, by_alias)
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    what = type(value).__name__
    raise TypeError(f"JSON can't hold a {what}: convert it to a plain value first")


def _untyped_to_plain(value: object) -> object:
    return None if is_model(value) and not has_untyped_fields(value) else _to_plain(value, None)


_UNTYPED_ENCODER = json.JSONEncoder(allow_nan=False, default=_untyped_to_plain)
"""Refuses the NaN that a dump with `by_alias` has turned into None."""


def _check_finite(value: object, path: list[str], to_plain: Callable[[Any], object]) -> None:
    """Names the field, which the encoder's own error doesn't."""
    if isinstance(value, float) and not math.isfinite(value):
        raise ValueError(f"{'.'.join(path) or 'this'} is {value}, which JSON can't hold") from None
    if isinstance(value, dict | list | tuple):
        for key, member in value.items() if isinstance(value, dict) else enumerate(value):
            _check_finite(member, [*path, str(key)], to_plain)
    elif not isinstance(value, str | int | float | None):
        _check_finite(to_plain(value), path, to_plain)


def is_record(value: object) -> bool:
    """Whether a value is one message, even if Python can iterate over its fields."""
    if isinstance(value, tuple):
        return hasattr(value, "_fields")
    # A model with its own `__iter__`, such as a page of an API client, yields items instead.
    iterate = getattr(type(value), "__iter__", None)
    return isinstance(value, Mapping) or getattr(iterate, "__module__", "").startswith("pydantic.")


def from_bytes(content_type: str, body: bytes, end: str | None = None) -> Any:
    """Parses JSON, and returns other types as they are. An empty state is None."""
    if not is_json(content_type):
        return body
    try:
        return json.loads(body.decode(errors="replace")) if body else None
    except (ValueError, RecursionError) as cause:
        # The server accepts longer numbers and deeper nesting than Python does.
        message = f"Python can't parse this JSON: {cause}"
        raise UrsulaError("unreadable_message", message, offset=end) from cause


class Message:
    """A value as it was when the program appended it. A text fits into any kind of stream."""

    def __init__(self, value: object, by_alias: bool | None) -> None:
        self._json: bytes | None = None
        self._raw: str | bytes | None = None
        if isinstance(value, bytes | bytearray | memoryview):
            self._raw = bytes(value)
        else:
            self._json = to_json(value, by_alias)
            self._raw = value if isinstance(value, str) else None
        self.size = len(self._json or self._raw or b"")
        self.needs_json = self._raw is None

    @staticmethod
    def of(value: object, by_alias: bool | None) -> Message:
        return value if isinstance(value, Message) else Message(value, by_alias)

    @staticmethod
    def joined(messages: Iterable[Message]) -> Message:
        """Returns several JSON messages as one, which no producer splits between requests."""
        bodies = [message.encode(JSON_TYPE) for message in messages]
        batch = Message(None, None)
        batch._json = b",".join(bodies)
        batch.size = len(batch._json)
        return batch

    def encode(self, content_type: str) -> bytes:
        if is_json(content_type):
            if self._json is None:
                raise TypeError("a JSON stream can't hold bytes: create it with a content_type")
            return self._json
        if self._raw is None:
            raise TypeError(f"a stream of {content_type} only holds str and bytes")
        return self._raw.encode() if isinstance(self._raw, str) else self._raw


def json_array(bodies: list[bytes]) -> bytes:
    """The server makes each element a message, so that a list stays one."""
    return b"[" + b",".join(bodies) + b"]"


def first_body(messages: list[Message], content_type: str) -> bytes:
    """Returns the body of a request that creates a stream with these messages."""
    bodies = [message.encode(content_type) for message in messages]
    if is_json(content_type):
        return json_array(bodies)
    if len(bodies) > 1:
        raise TypeError("several first messages must be JSON: join the bytes")
    return bodies[0]


def to_seconds(duration: timedelta) -> float:
    if not isinstance(duration, timedelta):
        raise TypeError(f"expected a timedelta, such as timedelta(seconds=30), not {duration!r}")
    if duration < timedelta(0):
        raise ValueError(f"a duration can't be negative: {duration!r}")
    return duration.total_seconds()


def whole_seconds(duration: timedelta | None) -> int | None:
    """Rounds up, so that nothing is deleted early."""
    return None if duration is None else math.ceil(to_seconds(duration))


def milliseconds(duration: timedelta | None) -> int | None:
    return None if duration is None else math.ceil(round(to_seconds(duration) * 1000, 3))


def to_time(time: datetime, *, rounds_up: bool = False) -> str:
    """The server counts milliseconds."""
    if not isinstance(time, datetime):
        raise TypeError(f"expected a datetime, not {time!r}")
    if time.utcoffset() is None:
        raise ValueError(f"{time} has no time zone: use datetime.now(UTC), or astimezone()")
    # First to UTC: arithmetic drops `fold`, which marks the repeated hour at the end of DST.
    time = time.astimezone(UTC)
    with suppress(OverflowError):
        time += timedelta(microseconds=999 * rounds_up)
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def to_since(since: datetime | timedelta) -> str:
    """The server subtracts a duration from its own clock."""
    return f"{whole_seconds(since)}s" if isinstance(since, timedelta) else to_time(since)


def to_offset(position: int) -> str:
    return f"{position:020}"


def to_text(value: object) -> str:
    """For a member of `class Kind(str, Enum)`, `str()` would return its name, not its value."""
    return str.__str__(value) if isinstance(value, str) else str(value)


def to_header(name: str, value: str | int) -> str:
    """h11 would fail as if there was no server, and show the value, which can be a secret."""
    text = value if type(value) is str else to_text(value)
    if not (text.isascii() and text.isprintable()) or text != text.strip():
        raise ValueError(f"{name} must be printable ASCII, without spaces around it")
    return text
