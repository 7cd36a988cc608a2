"""Output positions in a stream that was recovered twice."""

import pytest

from ursula._content import to_offset
from ursula._lineage import Present
from ursula._position import Position, Records, Segment, finished_offset, position_to_store

ERA = 2**40
TAIL = to_offset(9 * ERA + 60)
ERAS = [
    Segment(incarnation="a", shift=0, to=20),
    Segment(incarnation="a", shift=5 * ERA, to=40, recovery="five"),
    Segment(incarnation="a", shift=9 * ERA, to=60, recovery="nine"),
]
STREAM = Present("a", TAIL, [], "nine")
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
    found = finished_offset(STREAM, RECORDS, Position(to_offset(offset), "a"), to_offset(start))
    assert found == (finished and to_offset(finished))


def test_only_an_offset_at_a_cut_is_stored_differently() -> None:
    ends = [5 * ERA + 20, 5 * ERA + 30, 9 * ERA + 40, 9 * ERA + 60]
    stored = [position_to_store(STREAM, RECORDS, to_offset(end)) for end in ends]
    assert [one.recovery for one in stored] == [None, "five", "five", "nine"]
    assert [int(one.offset) for one in stored] == [20, 5 * ERA + 30, 5 * ERA + 40, 9 * ERA + 60]
