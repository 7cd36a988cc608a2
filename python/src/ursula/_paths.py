"""Converts names to paths. No other module puts a name or an argument into a path.

Some names look like routes: `/shop/streams/fold` is the fold of the bucket `shop`, and not that of
its stream `streams`. These functions raise `ValueError` instead of returning such a path.
"""

from dataclasses import dataclass
from urllib.parse import quote, unquote

CONTROL_ROOT = "/v1/stream/__ds"
"""The root of subscriptions and their keys."""


@dataclass(frozen=True)
class Paths:
    """Where a stream is on the server."""

    flat: str
    """`/v1/stream/demo/a/b`, for creating, appending and reading."""
    batch: str
    key: str
    """`demo/a%2Fb`. It is the same for the two names of a stream in the default bucket."""

    @staticmethod
    def of(name: str) -> Paths:
        segments = [_segment(segment, name) for segment in name.split("/")]
        bucket, *rest = segments if len(segments) > 1 else ["_default", *segments]
        if bucket == "__ds":
            raise ValueError(f"not a valid name: {name!r}")
        path = "/".join(segments)
        return Paths(
            f"/v1/stream/{path}", f"/v1/append-batch/{path}", f"{bucket}/{'%2F'.join(rest)}"
        )

    def below(self, resource: str, argument: str | None = None) -> str:
        """Returns a path such as `/demo/a%2Fb/snapshot/5`."""
        if (
            self.key in ("v1/stream", "v1/append-batch")
            or self.key.startswith("__ursula/")
            or (self.key.endswith("/streams") and resource == "fold")
            or (self.key == "v1/streams" and resource == "later")
            or (self.key == "v1/proxy" and argument is None)
            or (self.key in ("v1/proxy", "v1/state", "v1/streams") and resource == "checkpoint")
        ):
            name = unquote(self.key)
            raise ValueError(f'the stream {name} has no route for "{resource}": use another name')
        last = "" if argument is None else f"/{_segment(argument)}"
        return f"/{self.key}/{resource}{last}"


def bucket_path(name: str, resource: str | None = None) -> str:
    """Returns the path of a bucket, or of a resource such as `streams`."""
    if resource:
        return f"/{_segment(name)}/{resource}"
    if name in ("metrics", "healthz", "readyz"):
        raise ValueError(f"{name} is a reserved name")
    return f"/{_segment(name)}"


def subscription_path(name: str, bucket: str = "") -> str:
    root = bucket_path(bucket, "__ds") if bucket else CONTROL_ROOT
    return f"{root}/subscriptions/{_segment(name)}"


def _segment(text: str, name: str | None = None) -> str:
    """Encodes a part of a path. Refuses those that would lead to another path."""
    if text in ("", ".", ".."):
        raise ValueError(f"not a valid name: {name or text!r}")
    return quote(text, safe="")
