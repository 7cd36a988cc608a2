"""The options that all ways to process events have in common."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import TypedDict

from ._content import to_seconds
from ._output import Output, Resolve
from ._processor import Processor
from ._stream import check_names


class ProcessOptions(TypedDict, total=False):
    """How to process events."""

    output: Output | None
    """Stores what the handler returns exactly once: a message, a list of messages, or None."""
    concurrency: int
    """How many streams this process takes at a time, by default 1."""
    timeout: timedelta | None
    """A call of the handler that takes longer is cancelled, and has failed."""
    cancel_on_delete: bool
    """Whether deleting a stream cancels its handler, unless that does it itself. Default: yes."""


@dataclass(frozen=True, kw_only=True)
class Routine:
    """What a program wants done with events."""

    processor: Processor
    output: Output | None
    concurrency: int
    timeout: float | None
    cancel_on_delete: bool
    resolve: Resolve
    prefix: str = ""
    """The bucket, if the subscription has names within one."""
    takes_turns: bool = True
    """Whether a lease can leave events for the next one."""
    is_stopping: Callable[[], bool] = lambda: False

    def __post_init__(self) -> None:
        count = self.concurrency
        if not (count == math.inf or (isinstance(count, int) and count >= 1)):
            raise ValueError(f"concurrency must be a whole number from 1, but is {count!r}")


def routine_of(
    processor: Processor, options: ProcessOptions, resolve: Resolve, prefix: str = ""
) -> Routine:
    check_names(options, ProcessOptions)
    timeout = options.get("timeout")
    return Routine(
        processor=processor,
        output=options.get("output"),
        concurrency=options.get("concurrency", 1),
        timeout=None if timeout is None else to_seconds(timeout),
        cancel_on_delete=options.get("cancel_on_delete", True),
        resolve=resolve,
        prefix=prefix,
    )
