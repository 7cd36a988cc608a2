from datetime import timedelta

import pytest

from ursula import AsyncUrsula, UrsulaError

pytestmark = pytest.mark.anyio


async def test_bucket_has_a_default_ttl_and_quotas(ursula: AsyncUrsula, bucket: str) -> None:
    users, stream = ursula.bucket(bucket), ursula.stream(f"{bucket}/kim/a")
    await users.create(default_ttl=timedelta(hours=1), folder_quota=10_000)
    await stream.create()
    info = await stream.info()
    assert info is not None
    assert info.ttl == timedelta(hours=1)
    with pytest.raises(UrsulaError) as refusal:
        await stream.append("x" * 20_000)
    assert refusal.value.code == "bucket_full"

    await users.set_quota("kim", 50_000)
    await stream.append("x" * 20_000)
    usage = await users.usage("kim")
    assert (usage.bytes // 10_000, usage.quota) == (2, 50_000)
    await users.set_quota("kim", 0)
    assert (await users.usage("kim")).quota == 10_000
