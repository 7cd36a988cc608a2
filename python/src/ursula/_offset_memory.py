"""Remembers which incarnation the offsets of one stream object came from.

A recreated or redacted stream has the same offsets, so an offset alone would let a late write in.
"""

from collections.abc import Iterator
from contextlib import contextmanager

from ._errors import OffsetMismatchError, StreamReplacedError

OFFSETS_MAX = 256


class OffsetMemory:
    """The incarnations of the last offsets that a stream object has returned."""

    def __init__(self) -> None:
        self._incarnations: dict[str, str | None] = {}
        """By offset, the oldest first."""
        self._end: tuple[str | None, str | None] = (None, None)
        """The end of the stream according to the last refused append, and its incarnation. The next
        append can use it, but it proves nothing about a state there."""

    def note(self, offset: str, incarnation: str | None) -> str:
        """Returns the offset."""
        known = self._incarnations
        if offset == self._end[0]:
            self._end = (None, None)
        last = next(reversed(known.values()), None)
        known.pop(offset, None)
        # Equal strings share their memory this way.
        known[offset] = last if incarnation == last else incarnation
        while len(known) > OFFSETS_MAX:
            del known[next(iter(known))]
        return offset

    def for_state(self, offset: str) -> str | None:
        """Returns the incarnation for a state at this offset, or None if it is from elsewhere."""
        return self._incarnations.get(offset)

    @contextmanager
    def appending(self, if_match: str | None, explicit: str | None) -> Iterator[str | None]:
        """Surrounds an append, and yields the incarnation that it must send."""
        remembered = None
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
            mismatch = OffsetMismatchError(
                "offset_mismatch",
                "the stream was recreated or redacted: read it again with this stream object",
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
