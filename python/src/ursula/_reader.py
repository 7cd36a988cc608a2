"""Reads a stream from any position, and from its snapshot if that position is gone."""

import math
import time
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Generic, TypeVar

import httpx

from ._connection import Connection, Fields, offset_of
from ._content import Paths, from_bytes, is_json, to_segment
from ._errors import UrsulaError, altered, ignoring, replaced, truncated

T = TypeVar("T")

POLL = 20.0
IDLE_MAX = 3
"""So many responses in a row, without news and without waiting, are not from the server."""


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """The state that results from all messages before an offset."""

    state: Any
    """Parsed JSON, or bytes."""
    offset: str
    incarnation: str | None
    error: str | None = None
    """Why a fold can't process the next message."""


@dataclass(frozen=True, kw_only=True)
class Batch(Generic[T]):
    """Messages that arrived together."""

    messages: list[T] = field(default_factory=list)
    """Parsed JSON. Other streams have one `bytes` object with one or more whole messages."""
    offset: str
    """The position after these messages, to continue from later."""
    incarnation: str | None
    """Changes if the stream is deleted and created again. An offset only belongs to one."""
    snapshot: Snapshot | None = None
    """Replaces everything that you have read before."""
    skipped: bool = False
    """Whether messages before these were deleted, by age or size, before you got them."""
    truncated_offset: str | None = None
    """Set if a recovery from a backup has lost the messages after this offset."""
    up_to_date: bool = False
    closed: bool = False
    """Whether these are the last messages that the stream will ever have."""


@dataclass(frozen=True, kw_only=True)
class Page(Generic[T]):
    """Consecutive messages, oldest first."""

    messages: list[T]
    """Parsed JSON, or the bytes of each append."""
    offsets: list[str]
    """Where each message begins."""
    times: list[datetime | None]
    """When each message was appended. None if an older release has stored it."""
    start: str
    """Pass this as `before` to get earlier messages."""
    offset: str
    """Pass this as `start` to read later messages."""
    has_earlier: bool
    incarnation: str | None


class Reader(Generic[T]):
    """A position in one incarnation of a stream. It holds no connection between two batches."""

    def __init__(
        self,
        connection: Connection,
        paths: Paths,
        *,
        start: str = "-1",
        since: str | None = None,
        incarnation: str | None = None,
        live: bool = False,
        max_bytes: int | None = None,
    ) -> None:
        self._connection = connection
        self._paths = paths
        self._offset = start
        self._since = since
        self._incarnation = incarnation
        self._live = live
        self._max_bytes = max_bytes
        self._cursor: str | None = None
        self._idle = 0
        self._is_connected = False
        self._is_up_to_date = False
        self._is_over = False

    async def next(self) -> Batch[T] | None:
        """Returns the next news, or None at the end."""
        while not self._is_over:
            batch = await self._fetch()
            is_news = batch.messages or batch.snapshot or batch.truncated_offset or batch.closed
            has_caught_up = batch.up_to_date and not self._is_up_to_date
            self._offset = batch.offset
            self._is_up_to_date = batch.up_to_date
            self._is_over = batch.closed or (batch.up_to_date and not self._live)
            if is_news or has_caught_up:
                return batch
        return None

    async def state(self) -> Snapshot:
        response = await self._get(f"{self._paths.bucketed}/state")
        return self._snapshot_in(response)

    async def last(self, count: int, before: str | None) -> Page[T]:
        query: Fields = {"last": count, "until": before}
        response = await self._get(self._paths.flat, query, {"accept": "multipart/mixed"})
        start, offset = response.headers.get("stream-first-offset"), offset_of(response)
        if not start:
            raise altered("Stream-First-Offset")
        if before and int(offset) > int(before):
            raise altered()
        parts = _parts_of(response)
        times = [headers.get("stream-appended-at") for headers, _ in parts]
        return Page(
            messages=[from_bytes(headers["content-type"], body) for headers, body in parts],
            offsets=[headers["stream-first-offset"] for headers, _ in parts],
            times=[datetime.fromisoformat(text) if text else None for text in times],
            start=start,
            offset=offset,
            has_earlier='rel="prev"' in response.headers.get("link", ""),
            incarnation=self._incarnation,
        )

    async def _fetch(self) -> Batch[T]:
        if self._offset == "state":
            return self._batch_of(await self.state())
        offset = self._offset
        for _ in range(IDLE_MAX):
            try:
                return await self._read(offset, skipped=offset != self._offset)
            except UrsulaError as error:
                if error.code != "offset_trimmed":
                    raise
                # The offset belongs to this stream, so the snapshot must not be of a newer one.
                self._incarnation = self._incarnation or error.incarnation
            beginning = await self._beginning()
            if isinstance(beginning, str):
                offset = beginning
                continue
            if offset.isdigit() and int(beginning.offset) <= int(offset):
                break
            self._since = None
            return self._batch_of(beginning)
        raise altered()

    async def _beginning(self) -> Snapshot | str:
        """Returns the snapshot, or without one, the offset of the oldest message."""
        missing = None
        while True:
            head = await self._get(self._paths.flat, method="HEAD")
            offset = head.headers.get("stream-snapshot-offset")
            if not offset:
                # From -1, a compacted stream would return its rows instead of its messages.
                earliest: str = head.headers.get("stream-earliest-offset", "-1")
                return earliest
            if offset == missing:
                raise altered()
            # A newer one can replace it meanwhile.
            with ignoring("snapshot_not_found"):
                path = f"{self._paths.bucketed}/snapshot/{to_segment(offset)}"
                return self._snapshot_in(await self._get(path))
            missing = offset

    async def _read(self, offset: str, *, skipped: bool) -> Batch[T]:
        query: Fields = {"offset": offset, "since": self._since, "max_bytes": self._max_bytes}
        if self._is_up_to_date:
            query = {**query, "live": "long-poll", "cursor": self._cursor}
        began = time.monotonic()
        response = await self._get(self._paths.flat, query, wait=POLL * self._is_up_to_date)
        headers, body, end = response.headers, response.content, offset_of(response)
        if self._since and "stream-first-offset" not in headers:
            raise altered("Stream-First-Offset")
        has_array = is_json(content_type := headers.get("content-type", ""))
        start = end if offset == "now" else offset
        # There are messages from before the offset.
        if start.isdigit() and body and len(body) - 2 * has_array > int(end) - int(start) >= 0:
            raise altered()
        if start.isdigit() and int(end) < int(start) and "stream-truncated-offset" not in headers:
            raise altered()
        up_to_date = "stream-up-to-date" in headers
        closed = up_to_date and "stream-closed" in headers
        cursor = headers.get("stream-cursor")
        is_idle = (end, cursor) == (offset, self._cursor) and time.monotonic() - began < 1
        self._idle = self._idle + 1 if is_idle and not closed else 0
        if self._idle >= IDLE_MAX:
            raise altered("Stream-Cursor or Stream-Closed" if up_to_date else "Stream-Up-To-Date")
        self._since, self._cursor = None, cursor
        content = from_bytes(content_type, body, end)
        return Batch(
            messages=[] if not body else content if has_array else [content],
            offset=end,
            incarnation=self._incarnation,
            skipped=skipped,
            truncated_offset=headers.get("stream-truncated-offset"),
            up_to_date=up_to_date,
            closed=closed,
        )

    async def _get(
        self,
        path: str,
        query: Fields | None = None,
        headers: Fields | None = None,
        *,
        method: str = "GET",
        wait: float = 0,
    ) -> httpx.Response:
        response = await self._connection.send(
            method,
            path,
            query={**(query or {}), "incarnation": self._incarnation},
            headers=headers,
            wait=wait,
            retry_for=math.inf if self._is_connected else None,
        )
        incarnation = response.headers.get("stream-incarnation", self._incarnation)
        if self._incarnation not in (None, incarnation):
            raise replaced()
        self._incarnation = incarnation
        self._is_connected = True
        return response

    def _snapshot_in(self, response: httpx.Response) -> Snapshot:
        offset = offset_of(response)
        return Snapshot(
            state=from_bytes(response.headers.get("content-type", ""), response.content, offset),
            offset=offset,
            incarnation=self._incarnation,
            error=response.headers.get("stream-fold-error"),
        )

    def _batch_of(self, snapshot: Snapshot) -> Batch[T]:
        return Batch(snapshot=snapshot, offset=snapshot.offset, incarnation=self._incarnation)


def check_complete(batch: Batch[Any], *, takes_snapshots: bool) -> None:
    """Fails if a program that only looks at messages would miss something."""
    if batch.truncated_offset:
        raise truncated(batch.truncated_offset)
    if batch.snapshot and not takes_snapshots:
        message = "a snapshot has replaced these messages: pass on_snapshot, or use batches()"
        raise UrsulaError("snapshot_ignored", message)


def _parts_of(response: httpx.Response) -> list[tuple[dict[str, str], bytes]]:
    """Splits `multipart/mixed`. The parser of `email` would change line breaks in the data."""
    boundary = response.headers.get("content-type", "").partition("boundary=")[2].strip('"')
    _, *parts = (b"\r\n" + response.content).split(f"\r\n--{boundary}".encode())
    if not boundary or not parts or not parts.pop().startswith(b"--"):
        raise altered()
    found = []
    for part in parts:
        head, _, body = part.partition(b"\r\n\r\n")
        lines = (line.partition(":") for line in head.decode("latin-1").split("\r\n"))
        found.append(({name.lower(): value.strip() for name, _, value in lines}, body))
    return found
