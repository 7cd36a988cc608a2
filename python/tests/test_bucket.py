import asyncio
from datetime import timedelta

import httpx
import pytest
from network import Forward, Proxy

from ursula import AsyncUrsula, Ursula, UrsulaError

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


@pytest.mark.anyio
async def test_streams_are_listed_and_deleted_by_prefix(
    ursula: AsyncUrsula, plain: Ursula, bucket: str
) -> None:
    names = [f"{bucket}/k m/{n:04}" for n in range(1003)]
    await ursula.stream(other := f"{bucket}/k m2").create()
    await asyncio.gather(*(ursula.stream(name).create() for name in names))
    end = plain.stream(other).append("tea")
    found = plain.bucket(bucket)
    assert [stream.name for stream in found.streams("k m/")] == names
    [last] = found.streams(after="k m/1002")
    assert (last.name, last.offset, last.closed) == (other, end, False)
    deletion = found.delete_streams("k m/00")
    assert (deletion.deleted, deletion.left) == (100, [])
    assert [stream.name for stream in found.streams()] == [*names[100:], other]


@pytest.mark.parametrize(("fault", "left"), [("unexpected_response", 3), ("forbidden", 2)])
def test_a_deletion_that_fails_says_so(
    url: str, plain: Ursula, bucket: str, fault: str, left: int
) -> None:
    async def gateway(request: httpx.Request, forward: Forward) -> httpx.Response:
        if fault == "unexpected_response":
            request.url = request.url.copy_with(query=None)
        elif request.url.path.endswith("kim/a"):
            return httpx.Response(403, json={"error": {"code": fault, "message": "no"}})
        return await forward(request)

    for name in ("kim/a", "kim/b", "lee/a"):
        plain.stream(f"{bucket}/{name}").create()
    with Ursula(url, transport=Proxy(gateway)) as client, pytest.raises(UrsulaError, match=fault):
        client.bucket(bucket).delete_streams("kim/")
    assert len(list(plain.bucket(bucket).streams())) == left


@pytest.mark.parametrize("server", ["current", "previous", "upgrading", "forbidding"])
def test_a_deletion_has_no_date_while_forks_may_keep_data(
    url: str, plain: Ursula, bucket: str, server: str
) -> None:
    async def gateway(request: httpx.Request, forward: Forward) -> httpx.Response:
        if request.url.path == f"/{bucket}":
            return httpx.Response(200, json={"erased_within_ms": 1000})
        if "deleted" not in request.url.params or server == "current":
            return await forward(request)
        if server == "previous":
            request.url = request.url.copy_remove_param("deleted")
            return await forward(request)
        status, code = (503, "no_leader") if server == "upgrading" else (403, "forbidden")
        return httpx.Response(status, json={"error": {"code": code, "message": "no"}})

    plain.stream(source := f"{bucket}/kim/a").create()
    headers = {"stream-forked-from": f"/v1/stream/{source}"}
    httpx.put(f"{url}/{bucket}/fork", headers=headers, trust_env=False).raise_for_status()
    with Ursula(url, transport=Proxy(gateway), retry_for=timedelta(hours=1)) as client:
        deletion = client.bucket(bucket).delete_streams("kim/")
        assert (deletion.deleted, deletion.erased_by) == (1, None)
        assert deletion.kept_for_forks == ([source] if server == "current" else [])
        assert (deletion.forks_unchecked is None) == (server == "current")
        if server == "current":
            assert client.bucket(bucket).delete_streams("").erased_by is not None


def test_the_fold_of_a_bucket_applies_to_its_streams(plain: Ursula, bucket: str) -> None:
    stream = plain.stream(f"{bucket}/a")
    stream.create()
    assert plain.bucket(bucket).set_fold("json-merge-patch")
    stream.extend([{"a": 1}, {"b": 2}])
    assert stream.state().state == {"a": 1, "b": 2}
