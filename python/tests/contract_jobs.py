"""The commands of the contract driver for subscriptions and webhooks."""

import asyncio
import logging
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import httpx
from contract_clients import IS_ASYNC, callback, collect, done

from ursula import AsyncEvent, AsyncEvents, AsyncUrsula, GiveUp, RetryLater, UrsulaError

PAUSE = timedelta(milliseconds=10)

on_report: ContextVar[Callable[[str], None]] = ContextVar("on_report")


@dataclass
class Locked(RetryLater):
    counts: bool


@dataclass(frozen=True)
class Invalid(GiveUp):
    event: str


class Reports(logging.Handler):
    """Passes the code of each logged error to the command that has caused it."""

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info and isinstance(error := record.exc_info[1], UrsulaError):
            on_report.get()(error.code)


@dataclass
class Service:
    """The handlers for the `HandlerSettings` of a command."""

    command: dict[str, Any]

    @property
    def options(self) -> Any:
        output = None if self.command.get("writes") else self.command.get("output")
        return {"output": output, "concurrency": self.command.get("concurrency", 1)}

    @property
    def consume_options(self) -> Any:
        takes_snapshots = self.command.get("takesSnapshots")
        return {**self.options, "on_snapshot": callback(self.load) if takes_snapshots else None}

    async def load(self, state: object, _stream: str) -> None:
        await self._post("snapshot", state, 1)

    async def send(self, event: AsyncEvent[Any]) -> object:
        await self._post(event.id, event.message, event.attempt)
        if self.command.get("returnsNaN"):
            return float("nan")
        if self.command.get("writes"):
            return await done(event.write(self.command["output"], [event.message]))
        return event.message.encode() if self.command.get("returnsBytes") else event.message

    async def send_all(self, events: AsyncEvents[Any]) -> object:
        for id, message in zip(events.ids, events.messages, strict=True):
            await self._post(id, message, events.attempt)
            if self.command.get("writes"):
                await done(events.write(f"{self.command['output']}-{message}", [message]))
        return events.messages

    async def _post(self, id: str, message: object, attempt: int) -> None:
        text = message.decode() if isinstance(message, bytes) else message
        body = {"id": id, "message": text, "attempt": attempt}
        url = self.command["service"]
        if IS_ASYNC:
            async with httpx.AsyncClient(verify=False, trust_env=False, timeout=None) as http:
                response = await http.post(url, json=body)
        else:
            response = httpx.post(url, json=body, verify=False, trust_env=False, timeout=None)  # noqa: ASYNC210
        if response.status_code == 429:
            raise RetryLater(PAUSE, counts=False)
        if response.status_code == 400:
            raise GiveUp("rejected")
        if response.status_code == 423:
            raise Locked(counts=False)
        if response.status_code == 422:
            raise Invalid(id)
        if response.status_code == 499:
            raise asyncio.CancelledError
        response.raise_for_status()


async def run_webhook(client: AsyncUrsula, command: dict[str, Any]) -> object:
    body, headers = command["body"].encode(), {"webhook-signature": command["signature"]}
    only: Any = command.get("only")
    wake = await done(client.webhook(body, headers, subscription=only))
    service = Service(command)
    if command.get("batches"):
        await done(
            wake.process(
                callback(service.send_all), batch_size=command.get("batchSize"), **service.options
            )
        )
    else:
        await done(wake.consume(callback(service.send), **service.consume_options))
    return wake.subscription


async def run_on_subscription(
    client: AsyncUrsula, command: dict[str, Any], stop: asyncio.Event
) -> object:
    subscription = client.subscription(command["subscription"])
    match command["op"]:
        case "subscribe":
            await done(
                subscription.create(
                    pattern=command["pattern"],
                    lease=timedelta(milliseconds=command["leaseMs"]),
                    webhook=command.get("webhook", ""),
                    dead_letter_stream=command.get("deadLetterStream"),
                    max_attempts=command.get("maxAttempts"),
                    concurrency=command.get("concurrency"),
                    since=command.get("since"),
                )
            )
        case "unsubscribe":
            await done(subscription.delete())
        case "failed":
            return [
                {"id": event.id, "status": event.status, "message": event.message}
                for event in await collect(subscription.failed())
            ]
        case "retry":
            return (await done(subscription.retry(replay=command.get("replay", False)))).events
        case "retryOne":
            return await done(subscription.retry_one(command["event"]))
        case "discarded":
            return [event.id for event in await collect(subscription.failed()) if event.discarded]
        case "discard":
            return await done(subscription.discard(command["event"]))
        case "lost":
            info = await done(subscription.info())
            return info and info.lost
        case "consume" if command.get("batches"):
            service, size = Service(command), command.get("batchSize")
            handler = callback(service.send_all)
            await done(subscription.work(handler, batch_size=size, stop=stop, **service.options))
        case "consume":
            service = Service(command)
            options = service.consume_options
            await done(subscription.consume(callback(service.send), stop=stop, **options))
        case unknown:
            raise NotImplementedError(unknown)
    return None
