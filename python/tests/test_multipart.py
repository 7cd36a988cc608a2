"""`last()` parses all parts at once, and still keeps them apart."""

from datetime import UTC, datetime
from typing import Any

import httpx
import pytest

from ursula import AsyncUrsula, Page, UrsulaError

pytestmark = pytest.mark.anyio

JSON = b"\r\n--b\r\nContent-Type: application/json\r\nStream-First-Offset: 0\r\n\r\n"
END = b"\r\n--b--"


async def page_of(body: bytes) -> Page[Any]:
    headers = {
        "content-type": 'multipart/mixed; boundary="b"',
        "stream-first-offset": "0",
        "stream-next-offset": "9",
    }
    transport = httpx.MockTransport(lambda _: httpx.Response(200, headers=headers, content=body))
    async with AsyncUrsula("http://127.0.0.1", transport=transport) as client:
        return await client.stream("a").last(9)


async def test_headers_may_have_any_order_and_data_any_bytes() -> None:
    data = b"\r\n\r\nstream-first-offset: 7\r\n--" + bytes(range(256))
    page = await page_of(
        b"preamble\r\n--b \r\nSTREAM-APPENDED-AT:2030-01-01T00:00:00Z\r\nOther: 1\r\n"
        b"stream-first-offset: 3 \r\ncontent-type: a/b\r\n\r\n" + data + JSON + b"1" + END
    )
    assert (page.messages, page.offsets) == ([data, 1], ["3", "0"])
    assert page.times == [datetime(2030, 1, 1, tzinfo=UTC), None]


async def test_each_part_is_one_message() -> None:
    assert (await page_of(END)).messages == []
    body = JSON + '"é\uffff🐻"'.encode() + JSON + b"[1,2]" + END
    assert (await page_of(body)).messages == ["é\uffff🐻", [1, 2]]
    for texts in ([b"1,2"], [b"[1", b"2]"], [b"1", b"9" * 5000]):
        with pytest.raises(UrsulaError) as caught:
            await page_of(b"".join(JSON + text for text in texts) + END)
        assert caught.value.code == "unreadable_message"


async def test_a_broken_response_is_refused() -> None:
    whole = JSON + b"1" + JSON + b"2" + END
    cut = [whole[:end] for end in range(len(whole))]
    for body in (*cut, JSON + b"1\r\n--bx" + END, whole.replace(b"Stream-First", b"Other", 1)):
        with pytest.raises(UrsulaError) as caught:
            await page_of(body)
        assert caught.value.code == "unexpected_response"
