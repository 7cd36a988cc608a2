"""A client for Ursula, a server for durable streams.

`AsyncUrsula` is for asyncio, and `Ursula` has the same methods for plain code.
"""

from ._blocking import Bucket, CachedToken, Ursula
from ._blocking_handler import Event, Events
from ._blocking_stream import Stream, Writer
from ._blocking_subscription import Subscription, Wake
from ._bucket import AsyncBucket, FolderUsage
from ._client import AsyncUrsula
from ._dead_letters import FailedEvent, Retried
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
from ._events import AsyncEvent, AsyncEvents
from ._later import Scheduled, Waiting
from ._listing import Deletion, ListedStream
from ._load import Aggregate
from ._reader import Batch, Page, Snapshot
from ._stream import AsyncStream, StreamInfo
from ._subscription import AsyncSubscription, SubscriptionInfo
from ._token_cache import AsyncCachedToken
from ._webhook import AsyncWake
from ._writer import AsyncWriter

__all__ = [
    "Aggregate",
    "AsyncBucket",
    "AsyncCachedToken",
    "AsyncEvent",
    "AsyncEvents",
    "AsyncStream",
    "AsyncSubscription",
    "AsyncUrsula",
    "AsyncWake",
    "AsyncWriter",
    "Batch",
    "Bucket",
    "CachedToken",
    "Deletion",
    "Event",
    "Events",
    "FailedEvent",
    "FolderUsage",
    "GiveUp",
    "InvalidSignatureError",
    "JobCancelledError",
    "ListedStream",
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
