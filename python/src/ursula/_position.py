"""Decides which events of an input an output's position stands for.

A position's origin is its incarnation and era. If the input has a record of that origin, the
record says how many events they share. Without one, the waiting events may only run if the origin
is older than they are.
"""

import re
from itertools import pairwise
from typing import TypedDict

from ._connection import Connection
from ._content import to_offset
from ._errors import UrsulaError
from ._lineage import Present, entry_at, era_of, present_offset
from ._paths import Paths
from ._reader import RECOVERY_STEP
from ._responses import json_of

CREATION = re.compile(r"(?P<log>[^.]+\.[^.]+)\.(?P<index>[0-9a-z]+)")
"""An incarnation is `CLUSTER.GROUP.INDEX`: the log entry that has created the stream."""


class Segment(TypedDict):
    """An incarnation had the first `to` bytes of a stream, in the era that begins at `shift`."""

    incarnation: str
    shift: int
    to: int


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
        if error.status == 404 or error.code == "upgrade_unfinished":
            return None
        raise
    return records


def offset_to_store(records: Records | None, end: str) -> str:
    """Returns the offset to store for the end of an event.

    At a cut, that is the one in the earlier era, because a stream keeps no record of an era in
    which it got no events.
    """
    for era, following in pairwise(records["offsets"] if records else []):
        if int(end) == following["shift"] + era["to"]:
            return to_offset(era["shift"] + era["to"])
    return end


def needs_records(stream: Present, position: str, start: str) -> bool:
    """Whether a claim lacks the records to place a position, or to store one at a cut."""
    offset, _, incarnation = position.partition("~")
    if era_of(start) != era_of(stream.tail):
        return True
    if not incarnation or _is_in_claim(stream, incarnation, offset, start):
        return False
    # If even its first event is new, a stream shares nothing with another incarnation.
    return int(start) % RECOVERY_STEP > 0 or not _is_new_to(stream, incarnation, start)


def finished_offset(
    stream: Present, records: Records | None, position: str, start: str
) -> str | None:
    """Returns up to where the events of a stream have results.

    Returns "" if none have, and None if that is unknown for the event at `start`.
    """
    offset, _, incarnation = position.partition("~")
    if not incarnation:
        return ""
    # Two recoveries have drawn the same era, or a disk was rolled back.
    if records and _is_beyond_tail(records, incarnation, offset):
        return None
    if records and (recorded := _recorded_offset(records, incarnation, offset)):
        return recorded
    claimed = present_offset(stream, incarnation, offset)
    if _is_in_claim(stream, incarnation, offset, start):
        return claimed
    return None if _may_cover(stream, records, incarnation, offset, start) else min(claimed, start)


def since_offset(stream: Present, records: Records | None, position: str, since: str) -> str:
    """Returns where an output's results begin, given that offset in its position's incarnation."""
    _, _, incarnation = position.partition("~")
    claimed = present_offset(stream, incarnation, since)
    if claimed or not since or not records:
        return claimed
    return _recorded_offset(records, incarnation, since) or ""


def _may_cover(
    stream: Present, records: Records | None, incarnation: str, offset: str, start: str
) -> bool:
    """Whether a position of an unrecorded origin can stand for the event at `start`."""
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


def _is_in_claim(stream: Present, incarnation: str, offset: str, start: str) -> bool:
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


def _is_beyond_tail(records: Records, incarnation: str, offset: str) -> bool:
    tail = records["tail_offset"]
    is_own = incarnation == records["incarnation"]
    return is_own and era_of(offset) == era_of(tail) and offset > tail


def _recorded_offset(records: Records, incarnation: str, offset: str) -> str | None:
    """Translates an offset of `incarnation`. Returns None without a record of its era."""
    lengths, eras = [], records["offsets"]
    for segment in records["history"] + eras:
        size = int(offset) - segment["shift"]
        if segment["incarnation"] == incarnation and 0 <= era_of(size) <= era_of(segment["to"]):
            lengths.append(min(size, segment["to"]))
    if not lengths:
        return None
    shared = max(lengths)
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
