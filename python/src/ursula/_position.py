"""Decides which events of an input an output's position stands for.

A position's origin is its incarnation and era. If the input has a record of that origin, the
record says how many events they share. Without one, the waiting events may only run if the origin
is older than they are.

Twins are recoveries that have drawn the same era. Only their ids tell their origins apart.
"""

import re
from itertools import pairwise
from typing import NamedTuple, NotRequired, TypedDict

from ._connection import Connection
from ._content import to_offset
from ._errors import UrsulaError
from ._lineage import Present, entry_at, era_of, present_offset
from ._paths import Paths
from ._reader import RECOVERY_STEP
from ._responses import json_of

CREATION = re.compile(r"(?P<log>[^.]+\.[^.]+)\.(?P<index>[0-9a-z]+)")
"""An incarnation is `CLUSTER.GROUP.INDEX`: the log entry that has created the stream."""


class Position(NamedTuple):
    """Up to where an output has results. The incarnation is empty if it has none."""

    offset: str
    incarnation: str
    recovery: str | None = None

    def format(self) -> str:
        return f"{self.offset}~{self.incarnation}" if self.incarnation else self.offset


class Segment(TypedDict):
    """An incarnation had the first `to` bytes of a stream, in the era that begins at `shift`."""

    incarnation: str
    shift: int
    to: int
    recovery: NotRequired[str]


class Records(TypedDict):
    """All records of a stream. A claim only has those of copied events that are still waiting."""

    incarnation: str
    tail_offset: str
    history: list[Segment]
    """Where its events were first appended, and which copies have had them."""
    offsets: list[Segment]
    """Its own eras."""


async def read_records(connection: Connection, paths: Paths) -> Records | None:
    """Returns None if the stream is deleted, or the server can't tell."""
    try:
        path = paths.below("copy-state")
    except ValueError:
        return None
    try:
        records: Records | None = json_of(await connection.send("GET", path), "stream")["stream"]
    except UrsulaError as error:
        if error.status == 404:
            return None
        raise
    return records


def position_to_store(stream: Present, records: Records | None, end: str) -> Position:
    """Returns the position to store for the end of an event.

    At a cut, that is the one in the earlier era, because a stream keeps no record of an era in
    which it got no events.
    """
    offset, eras = end, records["offsets"] if records else []
    for era, following in pairwise(eras):
        if int(end) == following["shift"] + era["to"]:
            offset = to_offset(era["shift"] + era["to"])
    ids = {era_of(era["shift"]): era.get("recovery") for era in eras}
    ids[era_of(stream.tail)] = stream.recovery
    return Position(offset, stream.incarnation or "", ids.get(era_of(offset)))


def needs_records(stream: Present, position: Position, start: str) -> bool:
    """Whether a claim lacks the records to place a position, or to store one at a cut."""
    offset, incarnation, recovery = position
    if era_of(start) != era_of(stream.tail):
        return True
    if not incarnation:
        return False
    # The lineage in a claim has no ids of recoveries.
    if recovery != stream.recovery or (stream.lineage and era_of(offset) > 0):
        return True
    if _is_in_claim(stream, position, start):
        return False
    # If even its first event is new, a stream shares nothing with another incarnation.
    return int(start) % RECOVERY_STEP > 0 or not _is_new_to(stream, incarnation, start)


def finished_offset(
    stream: Present, records: Records | None, position: Position, start: str
) -> str | None:
    """Returns up to where the events of a stream have results.

    Returns "" if none have, and None if that is unknown for the event at `start`.
    """
    if not position.incarnation:
        return ""
    if records and _is_beyond_tail(records, position):
        return None
    if recorded := _recorded_offset(records, position):
        return None if recorded > start and _fits_twins(records, position) else recorded
    claimed = present_offset(stream, position.incarnation, position.offset)
    if _is_in_claim(stream, position, start) and not _has_twin(records, position):
        return claimed
    return None if _may_cover(stream, records, position, start) else min(claimed, start)


def since_offset(stream: Present, records: Records | None, position: Position, since: str) -> str:
    """Returns where an output's results begin, given that offset in its position's incarnation."""
    if not since:
        return ""
    recovery = position.recovery if era_of(since) == era_of(position.offset) else None
    first = Position(since, position.incarnation, recovery)
    claimed = "" if _has_twin(records, first) else present_offset(stream, first.incarnation, since)
    return claimed or _recorded_offset(records, first) or ""


def _may_cover(stream: Present, records: Records | None, position: Position, start: str) -> bool:
    """Whether a position of an unrecorded origin can stand for the event at `start`."""
    offset, incarnation, _ = position
    if _is_new_to(stream, incarnation, start) or _is_older(stream, incarnation, offset, start):
        return False
    # An unknown incarnation can be a recreated input, whose position has replaced a higher one.
    related = {stream.incarnation, *(entry["incarnation"] for entry in stream.lineage)}
    related.update(segment["incarnation"] for segment in (records["history"] if records else []))
    return incarnation not in related or int(offset) % RECOVERY_STEP > int(start) % RECOVERY_STEP


def _is_new_to(stream: Present, incarnation: str, start: str) -> bool:
    """Whether another incarnation never had the event at `start`.

    `ursulactl` adds an event to the lineage before it brings results for it from a copy.
    """
    return incarnation != stream.incarnation and not entry_at(stream.lineage, int(start))


def _is_in_claim(stream: Present, position: Position, start: str) -> bool:
    offset, incarnation, _ = position
    is_own = (
        incarnation == stream.incarnation
        and offset <= stream.tail
        and era_of(offset) in (era_of(start), era_of(stream.tail))
    )
    return is_own or any(
        entry["incarnation"] == incarnation
        and era_of(int(offset) - entry["shift"]) == era_of(entry["min_offset"])
        for entry in stream.lineage
    )


def _is_beyond_tail(records: Records, position: Position) -> bool:
    """A disk was rolled back, or the position is from a twin and has no id."""
    tail = records["tail_offset"]
    return (
        position.incarnation == records["incarnation"]
        and era_of(position.offset) == era_of(tail)
        and position.offset > tail
        and not _is_of_other_recovery(records["offsets"][-1], position)
    )


def _is_of_other_recovery(segment: Segment, position: Position) -> bool:
    """Older releases store no ids."""
    return bool(position.recovery) and segment.get("recovery") not in (None, position.recovery)


def _segments_of(records: Records | None, position: Position) -> list[Segment]:
    """Returns the records of a position's incarnation and era, including those of twins."""
    return [
        segment
        for segment in (records["history"] + records["offsets"] if records else [])
        if segment["incarnation"] == position.incarnation
        and 0 <= era_of(int(position.offset) - segment["shift"]) <= era_of(segment["to"])
    ]


def _has_twin(records: Records | None, position: Position) -> bool:
    return any(_is_of_other_recovery(one, position) for one in _segments_of(records, position))


def _fits_twins(records: Records | None, position: Position) -> bool:
    """Whether a position has no id, and can be of several recorded recoveries."""
    ids = {segment.get("recovery") for segment in _segments_of(records, position)}
    return not position.recovery and len(ids - {None}) > 1


def _recorded_offset(records: Records | None, position: Position) -> str | None:
    """Translates a position. Returns None without a record of its origin."""
    lengths = [
        min(int(position.offset) - segment["shift"], segment["to"])
        for segment in _segments_of(records, position)
        if not _is_of_other_recovery(segment, position)
    ]
    if not records or not lengths:
        return None
    shared, eras = max(lengths), records["offsets"]
    era = next((era for era in eras if shared < era["to"]), eras[-1])
    return to_offset(shared + era["shift"])


def _is_older(stream: Present, incarnation: str, offset: str, start: str) -> bool:
    """Whether an origin is known to be older than the event at `start`, so that it never had it."""
    entry = entry_at(stream.lineage, int(start))
    first, shift = (entry["incarnation"], entry["shift"]) if entry else (stream.incarnation, 0)
    if incarnation == first:
        return int(offset) < int(start) + shift
    one, other = CREATION.fullmatch(incarnation), CREATION.fullmatch(first or "")
    if not one or not other or one["log"] != other["log"]:
        return False
    return int(one["index"], 36) < int(other["index"], 36)
