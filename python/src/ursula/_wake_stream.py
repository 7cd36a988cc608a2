"""The wake stream that the client picks if a program names none. All clients pick the same."""

import itertools
import re

from ._errors import ignoring
from ._output import Resolve

NAME_LENGTH_MAX = 64
"""Longer names are cut. It does no harm if two subscriptions share a wake stream."""
WAKE_BYTES_MAX = 64 * 1024
"""Workers only need the newest wake event."""


async def pick_wake_stream(resolve: Resolve, subscription: str, pattern: str) -> str:
    """Creates a wake stream, and returns its name.

    In a bucket of its own, it stays out of the app's listings, folds and quotas. A token that
    doesn't cover that bucket gets one beside the streams of `pattern`.
    """
    with ignoring("forbidden"):
        return await create_wake_stream(resolve, _name_for(subscription))
    return await create_wake_stream(resolve, f"{_folder_of(pattern)}/{_name_for(subscription)}")


async def create_wake_stream(resolve: Resolve, name: str) -> str:
    with ignoring("stream_exists"):
        await resolve(name).create(max_bytes=WAKE_BYTES_MAX)
    return name


def is_picked(subscription: str, wake_stream: str) -> bool:
    """Whether the wake stream belongs to the client, which then also recreates and deletes it."""
    return f"/{wake_stream}".endswith(f"/{_name_for(subscription)}")


def _name_for(subscription: str) -> str:
    name = re.sub(r"[^\w-]", "_", subscription, flags=re.ASCII)[:NAME_LENGTH_MAX]
    # The protocol reserves the name `__ds`.
    return "_wakes/" + ("_ds" if name == "__ds" else name)


def _folder_of(pattern: str) -> str:
    folders = [segment for segment in pattern.split("/") if segment][:-1]
    return "/".join(itertools.takewhile(lambda name: "*" not in name, folders)) or "_default"
