"""Ids and positions of events, which stay valid in a restored or copied stream.

Each recovery from a backup begins an era, whose offsets are a multiple of 2^40 higher than their
byte positions. A higher era needn't have the events of a lower one, so offsets of different eras
can only be compared within one stream.
"""

import string
from collections.abc import Sequence
from typing import NamedTuple, TypedDict

from ._content import to_offset
from ._reader import RECOVERY_STEP

DIGITS = string.digits + string.ascii_lowercase


class LineageEntry(TypedDict):
    """A range of a stream, which can be empty. Its offsets are those of the present stream."""

    incarnation: str
    """Where its events come from. Several entries can have the same, even the stream's own."""
    min_offset: str
    end_offset: str
    shift: int
    """Turns a present offset into one of `incarnation`. Can be negative."""


type Lineage = Sequence[LineageEntry]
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
    if entry := entry_at(lineage, start):
        return event_id(entry["incarnation"], start + entry["shift"])
    return event_id(incarnation, start)


def original_offset(lineage: Lineage, start: str) -> str:
    """Returns the offset that the event at `start` had where it was first appended."""
    entry = entry_at(lineage, int(start))
    return to_offset(int(start) + entry["shift"]) if entry else start


class Present(NamedTuple):
    """A stream as it is now."""

    incarnation: str | None
    tail: str
    lineage: Lineage
    recovery: str | None = None


def present_offset(stream: Present, incarnation: str, offset: str) -> str:
    """Returns up to where a stream has the events that `incarnation` had before `offset`.

    Returns "" if that is unknown. Even the stream's own offsets can have moved, if a copy has
    brought back what a recovery lost.
    """
    if not offset or not incarnation:
        return ""
    exact, at_least = [], []
    for entry in stream.lineage:
        present = int(offset) - entry["shift"]
        low, end = int(entry["min_offset"]), int(entry["end_offset"])
        if entry["incarnation"] != incarnation or present < low or era_of(present) > era_of(low):
            continue
        if present % RECOVERY_STEP <= end % RECOVERY_STEP:
            exact.append(present)
        else:
            # The source has got further events, which aren't those that follow here.
            at_least.append(end)
    if incarnation == stream.incarnation and era_of(offset) <= era_of(stream.tail):
        at_least.append(int(offset))
    found = exact or at_least
    return to_offset(max(found)) if found else ""


def entry_at(lineage: Lineage, start: int) -> LineageEntry | None:
    return next((entry for entry in lineage if start < int(entry["end_offset"])), None)


def era_of(offset: str | int) -> int:
    return int(offset) // RECOVERY_STEP
