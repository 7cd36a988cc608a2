"""Programs can subclass every exception of the package."""

import copy
import pickle
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pytest

import ursula
from ursula import GiveUp, RetryLater, UnreachableError, UrsulaError
from ursula._decisions import report_on

EXPORTED = [
    one for one in vars(ursula).values() if isinstance(one, type) and issubclass(one, Exception)
]
MINUTE = timedelta(minutes=1)


def subclass_of(parent: Any, style: str) -> Any:
    def init(self: Any, *, order: int) -> None:
        parent.__init__(self, *([MINUTE] if parent is RetryLater else ["code", "text"]))
        self.order = order

    if style in ("plain", "mixin"):
        bases = (parent, TimeoutError) if style == "mixin" else (parent,)
        return type("Own", bases, {"__init__": init})
    own = type("Own", (parent,), {"__annotations__": {"order": int}})
    return dataclass(frozen=style == "frozen", slots=style == "slots")(own)


@pytest.mark.parametrize("parent", EXPORTED)
@pytest.mark.parametrize("style", ["plain", "mixin", "dataclass", "frozen", "slots"])
def test_subclasses_can_be_copied(parent: Any, style: str, monkeypatch: pytest.MonkeyPatch) -> None:
    own = subclass_of(parent, style)
    monkeypatch.setitem(globals(), "Own", own)
    error = own(order=7)
    for other in (copy.copy(error), copy.deepcopy(error), pickle.loads(pickle.dumps(error))):
        assert (type(other), other.order, str(other)) == (own, 7, str(error))
        assert report_on(other, None) == report_on(error, None)
        assert not hasattr(other, "misspelled")


def test_copies_keep_details_and_notes() -> None:
    error = UrsulaError("busy", "later", status=503, maybe_applied=True)
    error.add_note("note")
    assert vars(pickle.loads(pickle.dumps(error))) == vars(error)


def test_dataclasses_keep_their_meaning() -> None:
    @dataclass
    class Busy(RetryLater):
        after: timedelta
        model: str

    report = report_on(Busy(MINUTE, "large"), None)
    assert (report["retry_after_ms"], report["counts"]) == (60_000, True)
    assert report_on(Busy(-MINUTE, "large"), None)["retry_after_ms"] == 0
    assert report_on(subclass_of(GiveUp, "dataclass")(7), None)["give_up"]
    assert subclass_of(UnreachableError, "dataclass")(7).is_transient
    assert not subclass_of(UrsulaError, "dataclass")(7).is_transient
