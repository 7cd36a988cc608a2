"""When a process accepts the next suspect. The client contract covers the rest."""

from typing import cast

import pytest

from ursula._isolation import Isolation
from ursula._lease import Lease


class LiveLease:
    is_abandoned = False


def new_lease() -> Lease:
    return cast("Lease", LiveLease())


def test_the_next_suspect_waits_while_others_come(monkeypatch: pytest.MonkeyPatch) -> None:
    """Jobs can be queued behind the suspects of another group."""
    isolation, first, now = Isolation(), new_lease(), 0.0
    monkeypatch.setattr("ursula._isolation.time.monotonic", lambda: now)
    assert isolation.reserve(first, "first")
    now = 10.0
    isolation.leave(first)
    for key in ["second", "third", "second", "fourth", "second"]:
        assert not isolation.reserve(new_lease(), key)
    assert isolation.reserve(new_lease(), "fourth")
