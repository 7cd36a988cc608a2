"""Reads a stream from any position, and from its snapshot if that position is gone."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any

from ._connection import Connection, Fields
from ._content import from_bytes, is_json
from ._download import Download
from ._errors import UrsulaError, altered, ignoring, malformed, replaced, truncated
from ._http import Response
from ._multipart import parts_of
from ._paths import Paths
from ._responses import offset_of
from ._tasks import notify

POLL = 20.0
PROBE = 0.001
"""A long-poll this short lets a reader report a gap, or the end of an outage, at once."""
RECOVERY_STEP = 2**40
"""Each recovery from a backup raises the offsets of later messages by this much."""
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
    """In the last good state of a fold: why it can't process the next message."""
    _is_empty: bool = field(default=False, repr=False, compare=False)
    """Such a snapshot only deletes messages. Its `state` can look like JSON's null."""


@dataclass(frozen=True, kw_only=True)
class Batch[T]:
    """Messages that arrived together."""

    messages: list[T] = field(default_factory=list)
    """Parsed JSON. Other streams have one `bytes` object with one or more whole messages."""
    offset: str
    """The offset after these messages. Save it to resume reading later."""
    incarnation: str | None
    """The incarnation that `offset` belongs to. It changes if the stream is recreated."""
    snapshot: Snapshot | None = None
    """A snapshot, or the checkpoint, that stands for everything before these messages."""
    skipped: bool = False
    """Whether retention deleted messages before this batch that you hadn't read."""
    truncated_offset: str | None = None
    """Set if a recovery from a backup has lost the messages after this offset."""
    up_to_date: bool = False
    closed: bool = False
    """Whether these are the last messages that the stream will ever have."""


@dataclass(frozen=True, kw_only=True)
class Page[T]:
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


@dataclass
class WaitReports:
    """Calls `on_wait` when the reason to wait changes. All copies of a reader share this."""

    on_wait: Callable[[UrsulaError | None], object] | None
    code: str | None = None

    async def report(self, reason: UrsulaError | None) -> None:
        previous, self.code = self.code, reason.code if reason else None
        if self.on_wait and self.code != previous:
            await notify(self.on_wait, reason)


class Reader[T]:
    """A position in one incarnation of a stream. It holds no connection between two batches.

    Args:
        builds_state: Whether it is a gap if retention has cut the beginning before the first read.
    """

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
        on_wait: Callable[[UrsulaError | None], object] | None = None,
        builds_state: bool = False,
    ) -> None:
        self._connection = connection
        self._paths = paths
        self._offset = start
        self._since = since
        self._incarnation = incarnation
        self._live = live
        self._max_bytes = max_bytes
        self._waits = WaitReports(on_wait)
        self._needs_beginning = (builds_state or start == "checkpoint") and since is None
        self._cursor: str | None = None
        self._idle = 0
        self._is_connected = False
        self._is_up_to_date = False
        self._is_over = False

    async def next(self) -> Batch[T] | None:
        """Returns the next news, or None at the end. A call that is cancelled loses nothing."""
        while not self._is_over:
            batch = await self._fetch()
            is_news = batch.messages or batch.snapshot or batch.truncated_offset or batch.closed
            has_caught_up = batch.up_to_date and not self._is_up_to_date
            self._offset, self._since = batch.offset, None
            self._is_up_to_date = batch.up_to_date
            self._is_over = batch.closed or (batch.up_to_date and not self._live)
            if is_news or batch.skipped or has_caught_up:
                return batch
        return None

    async def state(self, *, lenient: bool) -> Snapshot:
        headers: Fields = {"prefer": "handling=lenient" if lenient else None}
        state = self._snapshot_in(await self._get(self._paths.below("state"), None, headers))
        # The server doesn't refuse the state of a Yjs document, which providers need.
        if state.error is not None and not lenient:
            raise UrsulaError("fold_failed", f"the fold has stopped: {state.error}", status=409)
        return state

    async def last(self, count: int, before: str | None, max_bytes: int | None) -> Page[T]:
        query: Fields = {"last": count, "until": before, "max_bytes": max_bytes}
        response = await self._get(self._paths.flat, query, {"accept": "multipart/mixed"})
        start, offset = response.headers.get("stream-first-offset"), offset_of(response)
        if not start:
            raise altered("Stream-First-Offset")
        if before and int(offset) > int(before):
            raise altered()
        parts = parts_of(response)
        return Page(
            messages=parts.messages,
            offsets=parts.offsets,
            times=parts.times,
            start=start,
            offset=offset,
            has_earlier='rel="prev"' in response.headers.get("link", ""),
            incarnation=self._incarnation,
        )

    async def _fetch(self) -> Batch[T]:
        if self._offset == "state":
            return self._batch_of(await self.state(lenient=True))
        if self._offset == "checkpoint":
            if checkpoint := await self._checkpoint():
                return checkpoint
            self._offset = "-1"
        offset = self._offset
        for _ in range(IDLE_MAX):
            try:
                return await self._read(offset, skipped=self._offset not in (offset, "-1"))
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
            return self._batch_of(beginning)
        raise altered()

    async def _checkpoint(self) -> Batch[T] | None:
        """Returns None if there is none, or if it is deleted during the download."""
        try:
            path = self._paths.below("checkpoint")
        except ValueError:
            return None
        try:
            response = await self._get(path, download=Download())
        except UrsulaError as error:
            # By status, because a missing stream, or a proxy without this route, has another code.
            if error.status == 404:
                return None
            raise
        up_to_date = "stream-up-to-date" in response.headers
        closed = up_to_date and "stream-closed" in response.headers
        batch = self._batch_of(self._snapshot_in(response))
        return replace(batch, up_to_date=up_to_date, closed=closed)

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
                return await self._download(self._paths.below("snapshot", offset))
            missing = offset

    async def _download(self, path: str) -> Snapshot:
        return self._snapshot_in(await self._get(path, download=Download()))

    async def _read(self, offset: str, *, skipped: bool) -> Batch[T]:
        query: Fields = {"offset": offset, "since": self._since, "max_bytes": self._max_bytes}
        if self._is_up_to_date:
            query = {**query, "live": "long-poll", "cursor": self._cursor}
        began = time.monotonic()
        wait = PROBE if self._waits.code or skipped else POLL
        response = await self._get(self._paths.flat, query, wait=wait * self._is_up_to_date)
        headers, end = response.headers, offset_of(response)
        if self._since and "stream-first-offset" not in headers:
            raise altered("Stream-First-Offset")
        messages = messages_in(response, end if offset == "now" else offset)
        up_to_date = "stream-up-to-date" in headers
        closed = up_to_date and "stream-closed" in headers
        cursor = headers.get("stream-cursor")
        is_idle = (end, cursor) == (offset, self._cursor) and time.monotonic() - began < 1
        self._idle = self._idle + 1 if is_idle and not closed else 0
        if self._idle >= IDLE_MAX:
            raise altered("Stream-Cursor or Stream-Closed" if up_to_date else "Stream-Up-To-Date")
        self._cursor = cursor
        if self._needs_beginning and self._offset == "-1":
            skipped = int(_first_offset(response, offset)) % RECOVERY_STEP > 0
        return Batch(
            messages=messages,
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
        download: Download | None = None,
    ) -> Response:
        response = await self._connection.send(
            method,
            path,
            query={**(query or {}), "incarnation": self._incarnation},
            headers=headers,
            wait=wait,
            retry_for=math.inf if self._is_connected else None,
            on_wait=self._waits.report,
            download=download,
        )
        await self._waits.report(None)
        incarnation = response.headers.get("stream-incarnation", self._incarnation)
        if self._incarnation not in (None, incarnation):
            raise replaced()
        self._incarnation = incarnation
        self._is_connected = True
        return response

    def _snapshot_in(self, response: Response) -> Snapshot:
        offset = offset_of(response)
        # A state can be empty, but then the server says so.
        is_empty = response.status_code == 204 or response.headers.get("content-length") == "0"
        if not response.content and is_json(_type_of(response)) and not is_empty:
            raise malformed()
        return Snapshot(
            state=from_bytes(_type_of(response), response.content, offset),
            offset=offset,
            incarnation=self._incarnation,
            error=response.headers.get("stream-fold-error"),
            _is_empty=not response.content,
        )

    def _batch_of(self, snapshot: Snapshot) -> Batch[T]:
        return Batch(snapshot=snapshot, offset=snapshot.offset, incarnation=self._incarnation)


def check_complete(
    batch: Batch[Any], stream: str, *, takes_snapshots: bool, takes_gaps: bool
) -> None:
    """Fails if a program that only looks at messages would miss something."""
    if batch.truncated_offset:
        raise truncated(batch.truncated_offset)
    if batch.skipped and not takes_gaps:
        problem = f"retention has deleted messages of {stream} before they were read"
        advice = "to continue with those that are left, pass on_gap"
        raise UrsulaError("messages_skipped", f"{problem}: {advice}")
    if batch.snapshot and not takes_snapshots:
        problem = f"the next messages of {stream} come as a snapshot, checkpoint or fold state"
        raise UrsulaError("snapshot_ignored", f"{problem}: pass on_snapshot, or use batches()")


def _type_of(response: Response) -> str:
    content_type: str = response.headers.get("content-type", "")
    if response.content and not content_type:
        raise altered("Content-Type")
    return content_type


def messages_in(response: Response, start: str) -> list[Any]:
    """Returns the messages of a read from `start`, if they are all that its offsets promise."""
    content_type, body = _type_of(response), response.content
    if not is_json(content_type) or response.status_code == 204:
        _check_size(response, start, len(body))
        return [body] if body else []
    if not (body.startswith(b"[") and body.endswith(b"]")):
        raise malformed()
    # From -1, a compacted stream returns its rows, whose size has nothing to do with offsets.
    if start != "-1":
        # The server stores a comma after each message, and no brackets. An app's own proxy may
        # rewrite JSON, so a complete array can be shorter.
        size = 0 if body == b"[]" else len(body) - 1
        _check_size(response, start, size, is_exact=size == 0)
    messages: list[Any] = from_bytes(content_type, body, offset_of(response))
    return messages


def _first_offset(response: Response, start: str) -> str:
    """Returns where the messages of a read from `start` begin."""
    first: str = response.headers.get("stream-first-offset", "0") if start == "-1" else start
    return first


def _check_size(response: Response, start: str, size: int, *, is_exact: bool = True) -> None:
    start = _first_offset(response, start)
    # After a recovery has lost `start`, the messages begin somewhere else.
    if not start.isdecimal() or "stream-truncated-offset" in response.headers:
        return
    distance = int(offset_of(response)) - int(start)
    if size > distance:
        raise altered()
    if is_exact and (distance - size) % RECOVERY_STEP:
        raise malformed()
