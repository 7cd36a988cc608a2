"""Decides whether `write()` may replace a stream, or take a closed one for its answer."""

import re
from dataclasses import dataclass
from typing import Any

from ._connection import Fields
from ._errors import UrsulaError
from ._event_page import EventPage
from ._reader import RECOVERY_STEP
from ._stream import AsyncStream, StreamSettings

EVENT_ID = re.compile(r"[0-9a-f]{8}(\.[0-9a-z]+){3}")
ADVICE = (
    "give each answer its own stream, and keep it empty until write(). "
    "To run this job, restart the worker with another stream, or delete this one"
)


@dataclass(slots=True)
class Answered:
    """The events that a call of a handler answers."""

    events: EventPage
    is_batch: bool

    @property
    def mark(self) -> str | None:
        """The `seq` of their answers. A batch has none, because a retry can batch differently."""
        return None if self.is_batch else next(iter(self.events.ids), None)


async def check_replaceable(
    stream: AsyncStream[Any], settings: StreamSettings, headers: Fields, answered: Answered
) -> None:
    """Checks that a replacement would erase nothing but a partial answer or the job's own input.

    It needs no permission to read: the server refuses this replacement in any case, and its reason
    says whether the stream knows the producer.

    Raises:
        UrsulaError: `output_in_use` if the stream has other messages.
        StreamClosedError: It is closed.
    """
    try:
        # Generations begin at 1, and new producers at sequence number 0.
        await stream._put(settings, {**headers, "producer-epoch": 0, "producer-seq": 1})
    except UrsulaError as error:
        if error.code == "producer_epoch_stale":
            return
        if error.code != "producer_gap":
            raise
        # A missing stream has no offset.
        is_empty = int(error.offset or 0) % RECOVERY_STEP == 0
        if not is_empty and error.incarnation != answered.events.incarnation:
            raise _in_use(f"write() would erase the messages of {stream.name}") from None


def check_closed(stream: AsyncStream[Any], error: UrsulaError, answered: Answered) -> None:
    """Raises `output_in_use` if the stream of this `stream_closed` answers another event."""
    mark = error.seq or ""
    # If an answer has replaced its question, its own messages come back as events.
    is_own = mark in answered.events.ids or error.incarnation == answered.events.incarnation
    if EVENT_ID.fullmatch(mark) and not is_own:
        raise _in_use(f"{stream.name} has the answer to the event {mark} already") from None


def _in_use(problem: str) -> UrsulaError:
    return UrsulaError("output_in_use", f"{problem}: {ADVICE}")
