"""Ids and positions of events, which stay valid in a restored or copied stream."""

import string
from collections.abc import Sequence
from typing import TypeAlias, TypedDict

from ._content import to_offset

DIGITS = string.digits + string.ascii_lowercase


class LineageEntry(TypedDict):
    """A range of a stream, which can be empty. Its offsets are those of the present stream."""

    incarnation: str
    """Where its events come from. Several entries can have the same, even the stream's own."""
    min_offset: str
    end_offset: str
    shift: int
    """Turns a present offset into one of `incarnation`. Can be negative."""


Lineage: TypeAlias = Sequence[LineageEntry]
"""In the order of the stream. Empty if all events were first appended to this incarnation."""


def event_id(incarnation: str | None, start: int) -> str:
    """Programs store this as an idempotency key, so all clients and releases must agree on it.

    A recovery can change where an event ends, but not where it starts.
    """
    digits = ""
    while start > 0:
        start, digit = divmod(start, len(DIGITS))
        digits = DIGITS[digit] + digits
    return f"{incarnation or ''}.{digits or '0'}"


def original_id(lineage: Lineage, incarnation: str | None, start: int) -> str:
    """Returns the id that the event at `start` got where it was first appended."""
    for entry in lineage:
        if start < int(entry["end_offset"]):
            return event_id(entry["incarnation"], start + entry["shift"])
    return event_id(incarnation, start)


def inherited_offset(lineage: Lineage, incarnation: str, offset: str) -> str:
    """Returns the present offset for one of another incarnation, or "" if the lineage has none."""
    candidates = [
        # The source may have got further events, which aren't those that follow here.
        min(present, int(entry["end_offset"]))
        for entry in lineage
        if entry["incarnation"] == incarnation
        and (present := int(offset) - entry["shift"]) >= int(entry["min_offset"])
    ]
    return to_offset(max(candidates)) if candidates else ""
