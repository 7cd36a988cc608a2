"""The exceptions of this package."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from ._base_error import BaseError

if TYPE_CHECKING:
    from ._listing import ListedStream


class UrsulaError(BaseError):
    """A failed request.

    Attributes:
        code: What is wrong, such as `stream_not_found`. Newer servers can have more codes.
        status: The HTTP status, or 0 without a response.
        maybe_applied: False if the request has changed nothing and never will.
        offset: The end of the stream if the response has it, or where a recovery has truncated it.
        incarnation: The incarnation of the stream that `offset` belongs to.
        deleted: If the server has refused streams of `delete_streams()`, how many it has deleted.
        left: With `deleted`, the refused streams.
    """

    _default_code = "unknown"

    def __init__(
        self,
        code: str,
        message: str,
        *,
        status: int = 0,
        maybe_applied: bool = False,
        offset: str | None = None,
        incarnation: str | None = None,
        seq: str | None = None,
    ) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.status = status
        self.maybe_applied = maybe_applied
        self.offset = offset
        self.incarnation = incarnation
        self.seq = seq
        """For `stream_closed` and `stream_seq_conflict`, the stream's most recent `seq`."""
        self.deleted: int | None = None
        self.left: list[ListedStream] | None = None
        self._is_outage = False
        """Set if the circumstances make the error transient, whatever its code is."""
        self._lacks_token = False
        """Set if the program should get the cause, which its function for the token has raised."""

    def _field_defaults(self) -> dict[str, object]:
        return vars(UrsulaError(self._default_code, Exception.__str__(self)))

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"

    @property
    def is_transient(self) -> bool:
        """Whether the same request can succeed later."""
        if self._is_outage:
            return True
        if self.code in ("unreachable", "bucket_busy", "path_reserved", "outcome_unknown"):
            return True
        is_busy = self.status in (408, 429) or self.status >= 500
        return is_busy and self.code not in ("cold_damaged", "bucket_full")


class UnreachableError(UrsulaError):
    """No node has responded in time."""

    _default_code = "unreachable"


class StreamNotFoundError(UrsulaError):
    """The stream doesn't exist, or not any more."""

    _default_code = "stream_not_found"


class StreamClosedError(UrsulaError):
    """The stream is complete, or somebody has closed it to stop its writer."""

    _default_code = "stream_closed"


class StreamReplacedError(UrsulaError):
    """The stream was deleted and recreated. Discard your state and read from the beginning."""

    _default_code = "incarnation_mismatch"


class StreamTruncatedError(UrsulaError):
    """A recovery from a backup has lost the messages after `offset`."""

    _default_code = "stream_truncated"


class OffsetMismatchError(UrsulaError):
    """The stream doesn't end at `if_match`, but at `offset`."""

    _default_code = "offset_mismatch"


class JobCancelledError(UrsulaError):
    """Somebody has deleted the stream whose events a handler processes."""

    _default_code = "job_cancelled"


class InvalidSignatureError(UrsulaError):
    """The server hasn't signed this webhook, or it is too old."""

    _default_code = "invalid_signature"


CLASSES: dict[str, type[UrsulaError]] = {
    "stream_not_found": StreamNotFoundError,
    "stream_gone": StreamNotFoundError,
    "stream_closed": StreamClosedError,
    "incarnation_mismatch": StreamReplacedError,
    "offset_mismatch": OffsetMismatchError,
}

GONE = ("stream_not_found", "stream_gone", "incarnation_mismatch")
"""The codes that say that an incarnation of a stream doesn't exist any more."""
DELETED = (*GONE, "offset_beyond_tail")
"""The stream, or these events, don't exist any more."""


def altered(missing: str | None = None, *, maybe_applied: bool = False) -> UrsulaError:
    """The error for a response that a proxy has changed. Another attempt can't help."""
    problem = f"has no {missing}" if missing else "belongs to another request"
    advice = "check that proxies and caches respect the query and all headers"
    message = f"the response {problem}: {advice}"
    return UrsulaError("unexpected_response", message, status=200, maybe_applied=maybe_applied)


def malformed(*, maybe_applied: bool = False) -> UrsulaError:
    """The error for a body that has arrived completely, but isn't what the server has sent."""
    message = "the response is cut or malformed: check that proxies pass on bodies unchanged"
    return UrsulaError("unexpected_response", message, status=200, maybe_applied=maybe_applied)


def closed() -> StreamClosedError:
    return StreamClosedError("stream_closed", "somebody has closed the stream")


def replaced() -> StreamReplacedError:
    return StreamReplacedError("incarnation_mismatch", "the stream was deleted and created again")


def truncated(offset: str) -> StreamTruncatedError:
    why = "the cluster was recovered from a backup, or its disk was put back to an earlier state"
    message = f"messages after offset {offset} are lost: {why}"
    return StreamTruncatedError("stream_truncated", message, offset=offset)


WAITED = "_ursula_waited_for_token"


def unwrap_token_error(error: Exception) -> Exception:
    """Returns the token function's own error, unless only the client's can say "maybe applied"."""
    if not isinstance(error, UrsulaError) or not error._lacks_token or error.maybe_applied:
        return error
    if not isinstance(cause := error.__cause__, Exception):
        return error
    vars(cause)[WAITED] = True
    return cause


def has_waited_for_token(error: BaseException) -> bool:
    """Whether this is a token function's error, after a write has waited for it in vain."""
    return WAITED in vars(error)


@contextmanager
def ignoring(*codes: str) -> Iterator[None]:
    """Like `contextlib.suppress()`, for errors with these codes."""
    try:
        yield
    except UrsulaError as error:
        if error.code not in codes:
            raise
