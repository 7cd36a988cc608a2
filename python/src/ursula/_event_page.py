"""Reads the next events of a stream, each with its exact offset.

Ids and acknowledgements depend on these offsets, so they are never guessed.
"""

import json
from dataclasses import dataclass, field, replace
from typing import Any

from ._connection import Fields
from ._content import to_offset
from ._errors import UrsulaError, altered
from ._lineage import Lineage, original_id
from ._reader import RECOVERY_STEP, Reader, Snapshot, messages_in
from ._responses import offset_of


@dataclass(frozen=True, kw_only=True)
class EventPage:
    """Consecutive events, or a snapshot alone. Each append to a byte stream is one message."""

    messages: list[Any] = field(default_factory=list)
    starts: list[int] = field(default_factory=list)
    offset: str
    """The position after the last message."""
    incarnation: str | None
    lineage: Lineage = ()
    snapshot: Snapshot | None = None
    skipped: bool = False
    """Whether this only moves past events that retention has deleted."""

    @property
    def ids(self) -> list[str]:
        return [original_id(self.lineage, self.incarnation, start) for start in self.starts]

    @property
    def has_bytes(self) -> bool:
        return bool(self.messages) and isinstance(self.messages[0], bytes)

    def slice(self, first: int, count: int) -> EventPage:
        end = first + count
        return EventPage(
            messages=self.messages[first:end],
            starts=self.starts[first:end],
            offset=to_offset(self.starts[end]) if end < len(self.starts) else self.offset,
            incarnation=self.incarnation,
            lineage=self.lineage,
            snapshot=self.snapshot,
        )


class PageReader(Reader[Any]):
    """Reads the one page at its start."""

    async def page(self) -> EventPage:
        """If the events are gone, returns a page that only moves past them."""
        try:
            if page := await self._split(self._max_bytes) or await self._split(1):
                return page
        except UrsulaError as error:
            if error.code != "offset_trimmed":
                raise
            self._incarnation = self._incarnation or error.incarnation
        found = await self._beginning()
        offset, snapshot = (found, None) if isinstance(found, str) else (found.offset, found)
        if int(offset) <= int(self._offset):
            raise altered()
        return EventPage(
            offset=offset, incarnation=self._incarnation, snapshot=snapshot, skipped=not snapshot
        )

    async def _split(self, max_bytes: int | None) -> EventPage | None:
        query: Fields = {"offset": self._offset, "max_bytes": max_bytes}
        response = await self._get(self._paths.flat, query)
        page = EventPage(
            messages=messages_in(response, self._offset),
            offset=offset_of(response),
            incarnation=self._incarnation,
        )
        starts = _starts_in(page, response.content, int(self._offset), is_single=max_bytes == 1)
        if starts is None:
            return await self._split_on_server(page)
        return replace(page, starts=starts)

    async def _split_on_server(self, page: EventPage) -> EventPage | None:
        """Returns None without the first message, which retention or a limit can leave out."""
        if page.has_bytes:
            size = len(page.messages[0])
            parts = await self.last(size, page.offset, size)
            messages, is_complete = parts.messages, sum(map(len, parts.messages)) == size
        else:
            parts = await self.last(len(page.messages), page.offset, None)
            messages, is_complete = page.messages, len(parts.messages) == len(page.messages)
        starts = [int(offset) for offset in parts.offsets]
        if not is_complete or starts[0] < int(self._offset):
            return None
        return replace(page, messages=messages, starts=starts)


def _starts_in(page: EventPage, body: bytes, start: int, *, is_single: bool) -> list[int] | None:
    """Returns None if the response doesn't show where its messages start."""
    size = int(page.offset) - start
    if not page.messages:
        return []
    if size > RECOVERY_STEP / 2 or (page.has_bytes and not is_single):
        return None
    if len(page.messages) == 1:
        return [start]
    # The server stores a comma after each message, and no brackets. A proxy may rewrite them.
    if len(body) != size + 1:
        return None
    # In this encoding, each byte is one character.
    text, decoder = body[1:].decode("latin-1"), json.JSONDecoder()
    starts, position = [], 0
    try:
        while position < size:
            starts.append(start + position)
            position = decoder.raw_decode(text, position)[1] + 1
    except ValueError, RecursionError:
        return None
    return starts
