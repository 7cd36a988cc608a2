"""Remembers which incarnation the offsets of one stream object came from.

A recreated or redacted stream has the same offsets, so an offset alone would let a late write in.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from ._errors import OffsetMismatchError, StreamReplacedError

OFFSETS_MAX = 256
BEGINNING = "0" * 20
REFUSALS_MAX = 10
"""A retry loop that has failed this often doesn't read again, and would never end."""
READ_AGAIN = "the stream was recreated or redacted: read it again with this stream object"


class OffsetMemory:
    """The incarnations of the last offsets that a stream object has returned."""

    def __init__(self) -> None:
        self._incarnations: dict[str, str | None] = {}
        """By offset, the oldest first."""
        self._end: tuple[str | None, str | None] = (None, None)
        """The end of the stream according to the last refused append, and its incarnation. The next
        append can use it, but it proves nothing about a state there."""
        self._refusals = 0
        """How many appends, one after the other, had an outdated offset since one was noted."""

    def note(self, offset: str, incarnation: str | None) -> str:
        """Returns the offset."""
        known, self._refusals = self._incarnations, 0
        if offset == self._end[0]:
            self._end = (None, None)
        last = next(reversed(known.values()), None)
        known.pop(offset, None)
        # Equal strings share their memory this way.
        known[offset] = last if incarnation == last else incarnation
        while len(known) > OFFSETS_MAX:
            del known[next(iter(known))]
        return offset

    def note_creation(self) -> None:
        """Lets the next append begin a stream that this object has created."""
        self._end = (BEGINNING, None)

    def for_state(self, offset: str) -> str | None:
        """Returns the incarnation for a state at this offset, or None if it is from elsewhere."""
        return self._incarnations.get(offset)

    @contextmanager
    def appending(self, if_match: str | None, explicit: str | None) -> Iterator[str | None]:
        """Surrounds an append, and yields the incarnation that it must send."""
        remembered, refusals = None, self._refusals
        if if_match is not None and explicit is None:
            remembered = self._end[1] if if_match == self._end[0] else self.for_state(if_match)
        try:
            yield explicit or remembered
        except OffsetMismatchError as error:
            self._note_end(error, if_match)
            raise
        except StreamReplacedError as error:
            # A program repeats its command after a mismatch, which must prove that none is stored.
            if not remembered or error.maybe_applied:
                raise
            self._refusals = refusals + 1
            if refusals >= REFUSALS_MAX:
                error.add_note(READ_AGAIN)
                raise
            mismatch = OffsetMismatchError(
                "offset_mismatch",
                READ_AGAIN,
                status=error.status,
                offset=error.offset,
                incarnation=error.incarnation,
            )
            self._note_end(mismatch, if_match)
            raise mismatch from error

    def _note_end(self, error: OffsetMismatchError, if_match: str | None) -> None:
        # Other commands may have the same outdated offset, so only a read makes it valid again.
        if error.offset != if_match:
            self._end = (error.offset, error.incarnation)
