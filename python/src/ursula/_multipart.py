"""Parses a `multipart/mixed` response that has a part for each message.

The parser of `email` would change line breaks in the data. Parsing part by part would cost ten
times as much as a plain read, so each step here handles all parts at once.
"""

import re
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ._content import JSON_TYPE, from_bytes, is_json
from ._errors import UrsulaError, malformed
from ._http import Response

MARK = "\uffff"
"""Replaces the boundary, which is random, so that one pattern fits all responses."""
HEADERS = re.compile(
    MARK
    + r"""[ \t]*+\r\n(?:
          (?ai:content-type):[ \t]*+([^\r]*+)\r\n
        | (?ai:stream-first-offset):[ \t]*+([^\r]*+)\r\n
        | (?ai:stream-appended-at):[ \t]*+([^\r]*+)\r\n
        | [^\r]++\r\n
    )*+\r\n""",
    re.VERBOSE,
)


@dataclass(frozen=True)
class Parts:
    """Each list has an item for each part."""

    messages: list[Any]
    offsets: list[str]
    times: list[datetime | None]


def parts_of(response: Response) -> Parts:
    boundary = response.headers.get("content-type", "").partition("boundary=")[2].strip('"')
    # In this encoding, each byte is one character, and none is the mark.
    *pieces, ending = f"\r\n{response.content.decode('latin-1')}".split(f"\r\n--{boundary}")
    fields = HEADERS.split(MARK.join(pieces))
    types, offsets, times, bodies = (fields[first::4] for first in (1, 2, 3, 4))
    is_whole = boundary and ending.startswith("--") and len(bodies) == len(pieces) - 1
    if not (is_whole and all(types) and all(offsets)):
        raise malformed()
    parsed = {time: datetime.fromisoformat(time.strip()) if time else None for time in set(times)}
    return Parts(
        messages=_messages_of(types, bodies),
        offsets=list(map(str.strip, offsets)),
        times=[parsed[time] for time in times],
    )


def _messages_of(types: list[str], bodies: list[str]) -> list[Any]:
    if types and is_json(types[0]) and types.count(types[0]) == len(types):
        # If this fails, the loop below reports the message that is to blame.
        with suppress(UrsulaError):
            messages: list[Any] = from_bytes(JSON_TYPE, f"[{','.join(bodies)}]".encode("latin-1"))
            if len(messages) == len(bodies):
                return messages
    pairs = zip(types, bodies, strict=True)
    return [from_bytes(content_type, body.encode("latin-1")) for content_type, body in pairs]
