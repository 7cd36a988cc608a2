"""These tests need servers, which `deno task test python` starts."""

import os
import uuid
from collections.abc import AsyncIterator, Iterator

import pytest

from ursula import AsyncUrsula, Ursula


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture
def url() -> str:
    return os.environ["URSULA_URL"]


@pytest.fixture
def guarded_url() -> str:
    """A server with a host name, and the tokens of `tests/python/package_test.ts`."""
    return os.environ["URSULA_GUARDED_URL"].replace("127.0.0.1", "localhost")


@pytest.fixture
def bucket() -> str:
    return f"test-{uuid.uuid4().hex[:8]}"


@pytest.fixture
async def ursula(url: str) -> AsyncIterator[AsyncUrsula]:
    async with AsyncUrsula(url) as client:
        yield client


@pytest.fixture
def plain(url: str) -> Iterator[Ursula]:
    with Ursula(url) as client:
        yield client
