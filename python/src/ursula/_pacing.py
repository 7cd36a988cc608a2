"""Decides how many of a stream's events the next call gets, and when other streams have a turn.

After a batch has failed, events come singly, to find the one at fault. A later attempt also
acknowledges each event at once, so that a crash counts for the event that has caused it.
"""

import math
import time

from ._event_page import EventPage
from ._lease import Pending
from ._processor import READ_AHEAD_BYTES, Processor

SINGLES = 100
"""How many events come singly in a later attempt. The failure may have been about any of them."""
TURN_FACTOR = 4
"""A turn lasts this many times as long as it took to claim and read, within these seconds."""
TURN_MIN = 0.1
TURN_MAX = 1.0


class Pacing:
    """The pace of one stream within a lease.

    Args:
        claimed: When the worker has asked for the lease. None for a webhook.
    """

    def __init__(
        self, processor: Processor, pending: Pending, claimed: float | None, takes_turns: bool
    ) -> None:
        self._processor = processor
        self._claimed = claimed
        # Without `concurrency`, the lease has all streams.
        self._takes_turns = takes_turns and pending.attempt is not None and not pending.is_retry
        self._turn_end = math.inf
        self._acks_left = SINGLES if pending.has_failed else 0
        self._is_single = pending.is_retry or pending.has_failed or bool(pending.last_error)
        self._singles_left = SINGLES
        self._single_to = pending.end if pending.is_retry else ""

    @property
    def max_bytes(self) -> int | None:
        return READ_AHEAD_BYTES if self._is_single else self._processor.max_bytes

    @property
    def acks_each_call(self) -> bool:
        return self._acks_left > 0

    def slice(self, page: EventPage, first: int) -> EventPage:
        """Returns the events for the next call."""
        if self._turn_end == math.inf:
            self._turn_end = time.monotonic() + self._turn()
        # Programs without a `batch_size` expect all bytes of a call in `messages[0]`.
        size = self._processor.batch_size or (1 if page.has_bytes else len(page.messages))
        return page.slice(first, 1 if self._is_single else size)

    def note_success(self, offset: str) -> None:
        self._acks_left -= 1
        self._singles_left -= 1
        if self._singles_left <= 0 and offset >= self._single_to:
            self._is_single = False

    def note_failure(self, offset: str) -> None:
        """The events up to this offset come again, singly."""
        self._is_single, self._singles_left, self._single_to = True, 0, offset

    def note_ack(self, seconds: float) -> None:
        """Those after each call don't use up the turn, or it would end before the bad event."""
        if self.acks_each_call:
            self._turn_end += seconds

    def ends_turn(self, is_end_of_page: bool) -> bool:
        """Whether to give the stream back now."""
        size = self._processor.batch_size
        # The next claim would try the failed batch again, or read a large page again.
        must_continue = (self._is_single and size != 1) or not (size or is_end_of_page)
        return self._takes_turns and not must_continue and time.monotonic() >= self._turn_end

    def _turn(self) -> float:
        if self._claimed is None:
            return TURN_MAX
        return min(max(TURN_FACTOR * (time.monotonic() - self._claimed), TURN_MIN), TURN_MAX)
