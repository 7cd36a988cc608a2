"""A client for Ursula, a server for durable streams.

`AsyncUrsula` is for asyncio, and `Ursula` has the same methods for plain code.
"""

from ._blocking import Events, Stream, Subscription, Ursula, Wake, Writer
from ._client import AsyncUrsula
from ._decisions import GiveUp, RetryLater
from ._errors import (
    InvalidSignatureError,
    JobCancelledError,
    OffsetMismatchError,
    StreamClosedError,
    StreamNotFoundError,
    StreamReplacedError,
    StreamTruncatedError,
    UnreachableError,
    UrsulaError,
)
from ._events import AsyncEvents
from ._later import Scheduled, Waiting
from ._reader import Batch, Page, Snapshot
from ._stream import AsyncStream, StreamInfo
from ._subscription import AsyncSubscription, FailedEvent, Retried, SubscriptionInfo
from ._webhook import AsyncWake
from ._writer import AsyncWriter

__all__ = [
    "AsyncEvents",
    "AsyncStream",
    "AsyncSubscription",
    "AsyncUrsula",
    "AsyncWake",
    "AsyncWriter",
    "Batch",
    "Events",
    "FailedEvent",
    "GiveUp",
    "InvalidSignatureError",
    "JobCancelledError",
    "OffsetMismatchError",
    "Page",
    "Retried",
    "RetryLater",
    "Scheduled",
    "Snapshot",
    "Stream",
    "StreamClosedError",
    "StreamInfo",
    "StreamNotFoundError",
    "StreamReplacedError",
    "StreamTruncatedError",
    "Subscription",
    "SubscriptionInfo",
    "UnreachableError",
    "Ursula",
    "UrsulaError",
    "Waiting",
    "Wake",
    "Writer",
]
