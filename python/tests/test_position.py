"""Output positions in a stream that was recovered twice."""

import pytest

from ursula._content import to_offset
from ursula._lineage import Present
from ursula._position import Records, Segment, finished_offset, offset_to_store

ERA = 2**40
TAIL = to_offset(9 * ERA + 60)
ERAS = [Segment(incarnation="a", shift=n * ERA, to=to) for n, to in [(0, 20), (5, 40), (9, 60)]]
RECORDS = Records(incarnation="a", tail_offset=TAIL, history=ERAS, offsets=ERAS)
POSITIONS = {
    "at a cut": (20, 0, 5 * ERA + 20),
    "beyond a cut": (30, 0, 5 * ERA + 20),
    "of an era in between": (5 * ERA + 30, 0, 5 * ERA + 30),
    "of an unknown era, at a cut": (3 * ERA + 20, 0, None),
    "of an unknown era, behind the waiting events": (3 * ERA + 10, 10, 10),
    "of an unknown era, older than the waiting events": (3 * ERA + 50, 5 * ERA + 20, 3 * ERA + 50),
    "beyond the tail": (9 * ERA + 70, 0, None),
}


@pytest.mark.parametrize(("offset", "start", "finished"), POSITIONS.values(), ids=list(POSITIONS))
def test_finished_offset(offset: int, start: int, finished: int | None) -> None:
    stream, position = Present("a", TAIL, []), f"{to_offset(offset)}~a"
    found = finished_offset(stream, RECORDS, position, to_offset(start))
    assert found == (finished and to_offset(finished))


def test_only_an_offset_at_a_cut_is_stored_differently() -> None:
    ends = [5 * ERA + 20, 5 * ERA + 30, 9 * ERA + 40, 9 * ERA + 60]
    stored = [int(offset_to_store(RECORDS, to_offset(end))) for end in ends]
    assert stored == [20, 5 * ERA + 30, 5 * ERA + 40, 9 * ERA + 60]
