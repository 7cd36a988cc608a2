"""Lists the streams of a bucket, and deletes many of them."""

from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from ._connection import Connection
from ._content import to_offset
from ._errors import StreamNotFoundError, UrsulaError, altered, malformed
from ._paths import bucket_path
from ._responses import json_of
from ._stream import AsyncStream
from ._tasks import together

DELETIONS_MAX = 16
"""How many streams to delete at a time. More would delay the requests of others."""
ROUNDS_MAX = 10
"""How often to look for streams that were created meanwhile."""
FORKS_RETRY = 5.0
"""Seconds to retry the check for forks. The streams are deleted by then, so it may fail."""

type StreamOf = Callable[[str], AsyncStream[Any]]


@dataclass(frozen=True, kw_only=True)
class ListedStream:
    """A stream in a listing."""

    name: str
    """The full name, such as `shop/orders`."""
    content_type: str
    offset: str
    """The offset of the end of the stream."""
    bytes: int
    """The size of the retained messages, in bytes."""
    closed: bool
    created_at: datetime
    last_write_at: datetime
    waiting: int
    """The number of scheduled messages."""


@dataclass(frozen=True, kw_only=True)
class Deletion:
    """The result of `delete_streams()`."""

    deleted: int
    left: list[ListedStream]
    """Streams that were created meanwhile, faster than they could be deleted."""
    erased_by: datetime | None
    """When the data will be erased. None without `--erase-interval`, or if anything may keep it."""
    old_data: list[str]
    """Describes data that remains until an operator removes it, such as after a recovery."""
    kept_for_forks: list[str]
    """The full names of the matching deleted streams whose data forks keep, even earlier ones."""
    forks_unchecked: UrsulaError | None
    """Why the server didn't tell whether forks keep data, such as during an outage."""


async def list_streams(
    connection: Connection,
    bucket: str,
    prefix: str,
    after: str | None = None,
    *,
    deleted: bool = False,
) -> AsyncIterator[ListedStream]:
    """With `deleted`, lists the deleted streams that forks keep."""
    path = bucket_path(bucket, "streams")
    retry_for = min(connection.retry_for, FORKS_RETRY) if deleted else None
    while True:
        query = {"prefix": prefix or None, "after": after or None}
        query["deleted"] = "true" if deleted else None
        response = await connection.send(
            "GET", path, query=query, retry_for=retry_for, keeps_token_error=deleted
        )
        page = json_of(response, "streams", "next_cursor")
        if deleted and not page.get("deleted"):
            raise UrsulaError("unexpected_response", "the server doesn't list deleted streams")
        for stream in _streams_in(page, bucket):
            name = stream.name.removeprefix(f"{bucket}/")
            # If a proxy drops the query, other streams must not be deleted.
            if not name.startswith(prefix) or name <= (after or ""):
                raise altered()
            yield stream
        if not page["next_cursor"]:
            return
        if page["next_cursor"] == after:
            raise altered()
        after = page["next_cursor"]


def _streams_in(page: Any, bucket: str) -> list[ListedStream]:
    try:
        return [
            ListedStream(
                name=f"{bucket}/{stream['stream_id']}",
                content_type=stream["content_type"],
                offset=to_offset(stream["tail_offset"]),
                bytes=stream["bytes"],
                closed=stream["status"] == "Closed",
                created_at=datetime.fromtimestamp(stream["created_at_ms"] / 1000, UTC),
                last_write_at=datetime.fromtimestamp(stream["last_write_at_ms"] / 1000, UTC),
                waiting=stream.get("messages_for_later", 0),
            )
            for stream in page["streams"]
        ]
    except (LookupError, TypeError) as cause:
        raise malformed() from cause


async def delete_streams(
    connection: Connection, stream_of: StreamOf, bucket: str, prefix: str
) -> Deletion:
    deleted = 0
    refusals: dict[str, UrsulaError] = {}

    async def find() -> list[ListedStream]:
        return [stream async for stream in list_streams(connection, bucket, prefix)]

    async def delete_each(streams: Iterator[ListedStream]) -> None:
        nonlocal deleted
        for stream in streams:
            found = stream_of(stream.name)
            try:
                with suppress(StreamNotFoundError), found._deleting():
                    await connection.send("DELETE", found._paths.flat, keeps_token_error=True)
                deleted += 1
            except UrsulaError as error:
                if error.is_transient:
                    raise
                refusals[stream.name] = error

    left = await find()
    try:
        for _ in range(ROUNDS_MAX):
            if not left:
                break
            shared = iter(left)
            await together(*(delete_each(shared) for _ in range(DELETIONS_MAX)))
            if refusals:
                first = next(iter(refusals.values()))
                first.deleted, first.left = deleted, [one for one in left if one.name in refusals]
                raise first
            left = await find()
    except UrsulaError as error:
        # Other deletions may have been in flight, so even a missing token keeps this error.
        error.maybe_applied |= deleted > 0 or error.is_transient
        raise
    kept, unchecked = [], None
    try:
        kept = [one.name async for one in list_streams(connection, bucket, prefix, deleted=True)]
    except UrsulaError as error:
        unchecked = error
    about = {}
    # A token for some of the streams can't read the bucket.
    with suppress(UrsulaError):
        about = json_of(await connection.send("GET", bucket_path(bucket)))
    delay = None if kept or unchecked else about.get("erased_within_ms")
    return Deletion(
        deleted=deleted,
        left=left,
        erased_by=None if delay is None else datetime.now(UTC) + timedelta(milliseconds=delay),
        old_data=about.get("old_data", []),
        kept_for_forks=kept,
        forks_unchecked=unchecked,
    )
