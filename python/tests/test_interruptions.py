"""A signal handler can raise an exception anywhere in a blocking call, as Ctrl-C does."""

import functools
import gc
import inspect
import itertools
import sys
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path
from types import FrameType

import pytest

import ursula
from ursula import Ursula

PACKAGE = str(Path(ursula.__file__).parent)
# An interruption can leave a coroutine or a socket to the garbage collector.
pytestmark = pytest.mark.filterwarnings("ignore")


def is_interrupted(call: Callable[[], object], point: int) -> bool:
    """Interrupts at one of the points where Python handles signals, if the call gets that far."""
    points = itertools.count()

    def on_event(frame: FrameType, event: str, _: object) -> None:
        code = frame.f_code
        is_entry = event == "call" and not code.co_flags & (
            inspect.CO_COROUTINE | inspect.CO_GENERATOR
        )
        if (
            (is_entry or event == "c_return")
            and PACKAGE in code.co_filename
            and next(points) == point
        ):
            raise KeyboardInterrupt

    try:
        sys.setprofile(on_event)
        call()
    except KeyboardInterrupt:
        return True
    finally:
        sys.setprofile(None)
    return False


@pytest.fixture(autouse=True)
def collect_garbage() -> Iterator[None]:
    yield
    gc.collect()


def test_the_next_append_is_stored_after_the_interrupted_one(plain: Ursula, bucket: str) -> None:
    stream, n = plain.stream(f"{bucket}/a"), 0
    stream.create()
    while is_interrupted(functools.partial(stream.append, 2 * n), n):
        stream.append(2 * n + 1)
        n += 1
    stored = list(stream.read(live=False))
    assert n > 50
    assert stored == sorted({*stored, *range(1, 2 * n, 2)})


@pytest.mark.parametrize("timeout", [None, timedelta(minutes=1)])
def test_a_reader_skips_nothing(plain: Ursula, bucket: str, timeout: timedelta | None) -> None:
    stream, n = plain.stream(f"{bucket}/a"), 0
    stream.create()
    stream.extend(list(range(2000)))
    reader = stream.read(max_bytes=1, timeout=timeout)
    while is_interrupted(reader.__next__, n):
        assert next(reader) == n
        n += 1
    assert n > 20
