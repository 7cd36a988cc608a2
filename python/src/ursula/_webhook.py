"""Checks that a webhook is from the server."""

import base64
import dataclasses
import inspect
import json
import re
import time
from collections.abc import Callable, Collection, Iterable
from typing import Protocol, Unpack
from urllib.parse import unquote, urlsplit

from ._author import writing
from ._connection import Connection
from ._errors import InvalidSignatureError, UrsulaError
from ._exits import HandlerExitError, exit_in
from ._job import EventFailedError
from ._lease import Lease
from ._lease_run import process
from ._output import Resolve
from ._paths import CONTROL_ROOT
from ._processor import (
    AsyncEventHandler,
    AsyncHandler,
    BatchProcessor,
    EventProcessor,
    OnSnapshot,
    Processor,
)
from ._reports import report_loss
from ._responses import json_of
from ._routine import ProcessOptions, routine_of

SIGNATURE = re.compile(r"t=(\d{1,12}),kid=([^,]+),ed25519=([\w-]{86})", re.ASCII)
CALLBACK = re.compile(r"(?:/v1/stream|/([^/]+))/__ds/subscriptions/[^/]+/callback$")
AGE_MAX = 300
"""In seconds. An older request may be repeated by somebody who has recorded it."""

type Accepted = str | Collection[str] | Callable[[str], bool]


def acceptor_of(given: Accepted) -> Callable[[str], bool]:
    """Returns a function that says whether a worker serves a subscription."""
    if isinstance(given, str):
        if given:
            return lambda name: name == given
    elif isinstance(given, Collection):
        return lambda name: name in given
    elif callable(given):
        return lambda name: _verdict(given(name))
    raise TypeError("webhook() needs a subscription: a name, a list, or a function for names")


def _verdict(returned: object) -> bool:
    """A coroutine would count as true, and accept every subscription."""
    if inspect.iscoroutine(returned):
        returned.close()
    if inspect.isawaitable(returned):
        raise TypeError("the function for subscription can't be async")
    return bool(returned)


class Headers(Protocol):
    """The headers of a request, in any framework."""

    def items(self) -> Iterable[tuple[str, str]]: ...


class AsyncWake:
    """The new events that a webhook announces.

    Attributes:
        subscription: The subscription's name.
        bucket: The subscription's bucket, if it was created below `/{bucket}/__ds/`.
        streams: The names of the streams with new events.
    """

    def __init__(
        self,
        connection: Connection,
        resolve: Resolve,
        body: bytes,
        reported_losses: dict[str, int],
        bucket: str | None,
        accepts: Callable[[str], bool],
    ) -> None:
        fields = json.loads(body)
        # Only the path, because this program may reach the server at other addresses.
        callback = CALLBACK.search(urlsplit(fields["callback_url"]).path)
        assert callback, "the server has signed this URL"
        self.bucket = unquote(callback[1]) if callback[1] else None
        self.subscription: str = fields["subscription_id"]
        if self.bucket != bucket or not accepts(self.subscription):
            place = f" of the bucket {self.bucket}" if self.bucket else ""
            message = f"this webhook belongs to another subscription, {self.subscription!r}{place}"
            raise UrsulaError("wrong_subscription", message)
        token = fields["callback_token"]
        self._lease = Lease(
            connection, (self.bucket or "", self.subscription), callback[0], token, fields, None
        )
        self._resolve = resolve
        self._prefix = f"{self.bucket}/" if self.bucket else ""
        self.streams = [self._prefix + pending.path for pending in self._lease.streams]
        if count := fields.get("messages_lost"):
            report_loss(self.subscription, fields, reported_losses.get(callback[0], 0))
            reported_losses[callback[0]] = count

    async def consume[T](
        self,
        handler: AsyncEventHandler[T],
        *,
        on_snapshot: OnSnapshot | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Calls a handler with each event, as a worker does, and acknowledges the finished ones.

        After about a second, it leaves the rest for the next webhook, so that you respond in time.

        Raises:
            Exception: The handler's exception. The event is redelivered later.
            UrsulaError: `FENCED` if the lease is over. A webhook that is late or replayed then
                hasn't called the handler.
        """
        await self._run(EventProcessor(handler, on_snapshot), options, takes_turns=True)

    async def process[T](
        self,
        handler: AsyncHandler[T],
        *,
        batch_size: int | None = None,
        **options: Unpack[ProcessOptions],
    ) -> None:
        """Like `consume()`, but passes batches, as `work()` does, until all events are done."""
        await self._run(BatchProcessor(handler, batch_size), options, takes_turns=False)

    async def _run(self, processor: Processor, options: ProcessOptions, takes_turns: bool) -> None:
        routine = routine_of(processor, options, self._resolve, self._prefix)
        try:
            with writing():
                await process(self._lease, dataclasses.replace(routine, takes_turns=takes_turns))
            return
        except EventFailedError as failure:
            error = failure.error
        except HandlerExitError as failure:
            error = failure
        raise exit_in(error)


class Keys:
    """The public keys of a server."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._keys: dict[str, str] = {}
        self._loaded = 0.0

    async def verify(self, body: bytes, headers: Headers) -> None:
        try:
            from cryptography.exceptions import InvalidSignature
            from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
        except ImportError as cause:
            raise ImportError("webhook() needs a package: pip install cryptography") from cause
        if not isinstance(body, bytes | bytearray):
            raise TypeError("webhook() needs the body as it has arrived, in bytes")
        values = (value for name, value in headers.items() if name.lower() == "webhook-signature")
        match = SIGNATURE.fullmatch(next(values, ""))
        if not match:
            raise _refusal("the request has no valid header Webhook-Signature")
        seconds, key_id, signature = match.groups()
        if abs(time.time() - int(seconds)) >= AGE_MAX:
            raise _refusal("the signature is too old, or the clock of this machine is wrong")
        key = await self._find(key_id)
        if not key:
            raise _refusal("the server doesn't have the key of this signature")
        try:
            public = Ed25519PublicKey.from_public_bytes(_decode(key))
            public.verify(_decode(signature), f"{seconds}.".encode() + body)
        except InvalidSignature:
            raise _refusal("invalid webhook signature") from None

    async def _find(self, key_id: str) -> str | None:
        # Known keys are loaded again, too, so that one that was replaced stops working.
        if key_id not in self._keys or time.monotonic() - self._loaded > AGE_MAX:
            found = json_of(await self._connection.send("GET", f"{CONTROL_ROOT}/jwks.json"), "keys")
            self._keys = {key["kid"]: key["x"] for key in found["keys"]}
            self._loaded = time.monotonic()
        return self._keys.get(key_id)


def _decode(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def _refusal(message: str) -> InvalidSignatureError:
    return InvalidSignatureError("invalid_signature", message)
