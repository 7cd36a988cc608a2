"""An output's position for an input belongs to the subscription that has last moved it."""

from typing import NamedTuple
from urllib.parse import quote, unquote

from ._connection import Connection
from ._errors import UrsulaError
from ._paths import subscription_path


class Owner(NamedTuple):
    """The subscription that has last moved the position of an input."""

    bucket: str
    name: str
    since: str = ""
    """The offset in the input where the results begin. Empty for its start, or if it is unknown."""

    @staticmethod
    def parse(header: str) -> Owner:
        return Owner(*map(unquote, header.split("/")))

    def format(self) -> str:
        parts = self if int(self.since or 0) > 0 else self[:2]
        return "/".join(quote(part, safe="") for part in parts)


class Coverage(NamedTuple):
    """The results that an output has for an input, in the input's present offsets."""

    input: str
    output: str
    since: str
    """Where they begin. Empty for the input's start, or if that is unknown."""
    end: str
    """Where they end. Empty if there are none."""
    other_owner: Owner | None
    """Set if another subscription has stored the last of them."""


async def check_skip(connection: Connection, own: str, coverage: Coverage, offset: str) -> None:
    """Checks that the subscription `own` may skip from `offset` to the end of the results.

    Raises:
        UrsulaError: `output_in_use` if the results begin later, or their owner still exists.
    """
    input, output, since, _, other_owner = coverage
    if offset < since:
        raise UrsulaError(
            "output_in_use",
            f"{output} only has all results for {input} from offset {since} on, and can't take "
            f"earlier ones: give {own} its own output, which runs all its waiting events",
        )
    if other_owner and not await _is_deleted(connection, other_owner):
        name = "/".join(filter(None, other_owner[:2]))
        raise UrsulaError(
            "output_in_use",
            f"{output} has the results of the subscription {name} for {input}: "
            f"give {own} its own output, or if it replaces {name}, delete that when its jobs are "
            "done",
        )


async def _is_deleted(connection: Connection, owner: Owner) -> bool:
    try:
        path = subscription_path(owner.name, owner.bucket)
        await connection.send("GET", path, query={"limit": 0})
    except UrsulaError as error:
        if error.code == "SUBSCRIPTION_NOT_FOUND":
            return True
        if error.status != 403:
            raise
    return False
