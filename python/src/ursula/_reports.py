"""Tells the program of a worker's problems that aren't raised."""

import logging

from ._errors import UrsulaError

log = logging.getLogger("ursula")


def report(error: UrsulaError) -> None:
    """The record has the error in `exc_info`, so that programs can recognize its code."""
    log.error("%s", error.message, exc_info=error)
