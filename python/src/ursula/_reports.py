"""Tells the program of a worker's problems that aren't raised."""

import logging
from datetime import UTC, datetime, timedelta
from typing import Any

from ._errors import UrsulaError

log = logging.getLogger("ursula")

LOSS_AGE_MAX = timedelta(days=7)
"""A new worker reports a loss up to this age, because there may have been no worker at the time."""


def report(error: UrsulaError) -> None:
    """The record has the error in `exc_info`, so that programs can recognize its code."""
    log.error("%s", error.message, exc_info=error)


def report_loss(subscription: str, fields: dict[str, Any], reported: int) -> None:
    """Reports the lost events that a subscription or a webhook counts beyond `reported`."""
    count, time = fields.get("messages_lost", 0) - reported, fields.get("last_lost_at")
    if count > 0 and time and datetime.now(UTC) - datetime.fromisoformat(time) <= LOSS_AGE_MAX:
        message = (
            f"retention has deleted {count} of the events of {subscription} or their dead "
            "letters before they were processed, "
            f"most recently in {fields.get('last_lost_stream')} at {time}"
        )
        report(UrsulaError("events_lost", message))
