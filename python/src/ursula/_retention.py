"""The retention limits of streams and buckets."""

from datetime import timedelta
from typing import Literal

from ._connection import Fields
from ._content import whole_seconds

MaxAge = timedelta | Literal["inherit", "unlimited"] | None
MaxBytes = int | Literal["inherit", "unlimited"] | None


def retention_headers(max_age: MaxAge, max_bytes: MaxBytes) -> Fields:
    age = max_age if isinstance(max_age, str) else whole_seconds(max_age)
    return {"stream-max-age": limit_text(age), "stream-max-bytes": limit_text(max_bytes)}


def limit_text(limit: int | str | None) -> int | str | None:
    """Returns the value of a header that sets a limit, or with 0 removes it."""
    return "none" if limit == 0 else limit
