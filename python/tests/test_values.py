"""Values arrive as they were meant."""

import dataclasses
import enum
import math
import threading
from collections import defaultdict
from datetime import UTC, datetime, timedelta
from types import MappingProxyType
from typing import Annotated, Any, NamedTuple, cast
from zoneinfo import ZoneInfo

import pydantic
import pytest
from pydantic import (
    AfterValidator,
    AliasChoices,
    AliasPath,
    BaseModel,
    ConfigDict,
    Field,
    RootModel,
    TypeAdapter,
)
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

from ursula import Event, Stream, Ursula


class Aliased(BaseModel):
    user_id: int = Field(default=0, alias="userId")


class ByName(Aliased):
    model_config = ConfigDict(populate_by_name=True)


class OutputAlias(BaseModel):
    user_id: int = Field(serialization_alias="userId")


class TwoAliases(BaseModel):
    model_config = ConfigDict(serialize_by_alias=True)
    a: int = Field(validation_alias="in", serialization_alias="out")


class Choices(BaseModel):
    a: int = Field(validation_alias=AliasChoices("x", "a"))
    b: int = Field(validation_alias=AliasChoices("y", "z"))
    c: int = Field(validation_alias=AliasPath("deep", 1, "c"))


class Swapped(BaseModel, extra="allow"):
    a: int = Field(alias="b")
    b: int = Field(alias="a")


class Nested(BaseModel):
    one: ByName
    many: dict[int, list[Aliased | None]]


@dataclasses.dataclass
class Line:
    unit_price: int


class Address(TypedDict):
    zip_code: str


class Camel(BaseModel):
    model_config = ConfigDict(alias_generator=to_camel)
    first_line: Line
    free_form: dict[str, int]
    ship_to: list[Address] | None


@pydantic.dataclasses.dataclass
class Stamped:
    sent_at: datetime = Field(alias="sentAt")


@dataclasses.dataclass
class Holder:
    inner: Aliased


class Derived(BaseModel):
    email: str | None = Field(default=None, validation_alias=AliasPath("customer", "email"))
    customer: str | dict[str, str]
    slug: Annotated[str, AfterValidator(str.lower)] = Field(validation_alias="name")
    name: str


@dataclasses.dataclass
class Counter:
    count: Annotated[int, Field(serialization_alias="n")] = 0


class Mixed(BaseModel):
    either: list[ByName | TwoAliases]
    unset: int = Field(default=cast(int, None), alias="Unset")
    next_one: Mixed | None = Field(alias="nextOne")


class Reshaped(BaseModel, alias_generator=to_camel):
    newest_parts: list[Aliased | Line]
    names_or_lines: list[str] | list[Line]

    @pydantic.field_serializer("newest_parts")
    def newest(self, parts: list[Aliased | Line]) -> list[Aliased | Line]:
        return parts[-1:]


class Enveloped(Aliased):
    @pydantic.model_serializer(mode="wrap")
    def wrap(self, handler: pydantic.SerializerFunctionWrapHandler) -> object:
        return {"data": handler(self)}


class Strict(BaseModel, extra="forbid"):
    json_data: pydantic.JsonValue = Field(default=None, validation_alias="jsonData")


@pytest.fixture
def stream(plain: Ursula, bucket: str) -> Stream[Any]:
    plain.stream(f"{bucket}/a").create()
    return plain.stream(f"{bucket}/a")


@pytest.mark.parametrize(
    ("kind", "stored"),
    [
        (Aliased, {"userId": 7}),
        (Aliased, {"userId": 0}),
        (
            Mixed,
            {
                "either": [{"in": 1}],
                "unset": None,
                "nextOne": {"either": [{"user_id": 2}], "Unset": 3, "nextOne": None},
            },
        ),
        (Derived, {"email": None, "customer": "c1", "slug": "kim", "name": "Kim"}),
        (RootModel[Counter], {"count": 7}),
        (ByName, {"user_id": 7}),
        (Strict, {"jsonData": None}),
        (OutputAlias, {"user_id": 7}),
        (TwoAliases, {"in": 7}),
        (Choices, {"a": 1, "y": 2, "deep": [None, {"c": 3}]}),
        (Swapped, {"a": 1, "b": 2, "more": 3}),
        (Nested, {"one": {"user_id": 1}, "many": {"5": [None, {"userId": 2}]}}),
        (
            Camel,
            {"firstLine": {"unitPrice": 1}, "freeForm": {"a_b": 2}, "shipTo": [{"zipCode": "1"}]},
        ),
        (RootModel[list[Aliased]], [{"userId": 7}]),
        (Stamped, {"sentAt": "2030-01-01T00:00:00Z"}),
        (Holder, {"inner": {"userId": 7}}),
    ],
)
def test_a_model_is_stored_as_it_validates(stream: Stream[Any], kind: type, stored: object) -> None:
    stream.append(TypeAdapter[Any](kind).validate_python(stored))
    assert stream.last(1).messages == [stored]


def test_aliases_survive_serializers_that_reshape(stream: Stream[Any]) -> None:
    stored = {"newestParts": [{"userId": 2}], "namesOrLines": [{"unitPrice": 3}]}
    stream.append(Reshaped.model_validate(stored | {"newestParts": [{"userId": 1}, {"userId": 2}]}))
    stream.append(Enveloped(userId=7))
    assert stream.last(2).messages == [stored, {"data": {"userId": 7}}]


def test_serializers_see_the_names_of_fields(stream: Stream[Any]) -> None:
    class Redacted(Aliased, alias_generator=to_camel):
        api_key: str = "secret"

        @pydantic.model_serializer(mode="wrap")
        def redact(self, handler: pydantic.SerializerFunctionWrapHandler) -> object:
            return {key: value for key, value in handler(self).items() if key != "api_key"}

    stream.append(Redacted(userId=7))
    assert stream.last(1).messages == [{"userId": 7}]


@pytest.mark.parametrize(("by_alias", "key"), [(True, "userId"), (False, "user_id")])
def test_by_alias_applies_to_all_writes(
    plain: Ursula, bucket: str, stream: Stream[Any], by_alias: bool, key: str
) -> None:
    value = ByName(userId=7) if by_alias else Aliased(userId=7)
    output = plain.stream(f"{bucket}/out", by_alias=by_alias)
    answer_once(plain, stream, output, value)
    output.append(value)
    end = output.extend([value])
    output.schedule(value, timedelta(1))
    assert output.last(9).messages + next(output.waiting()).messages == [{key: 7}] * 4
    output.publish_snapshot(value, end)
    assert (snapshot := next(output.batches()).snapshot)
    assert snapshot.state == {key: 7}


def answer_once(plain: Ursula, jobs: Stream[Any], output: Stream[Any], result: object) -> None:
    stop = threading.Event()

    def handle(_: Event[str]) -> object:
        stop.set()
        return result

    subscription = plain.subscription(jobs.name.replace("/", "-"))
    subscription.create(streams=[jobs.name])
    jobs.append("go")
    subscription.consume(handle, output=output, stop=stop)


@pytest.mark.parametrize("fold", [0, 1])
def test_times_in_the_repeated_hour_keep_their_offset(
    plain: Ursula, stream: Stream[Any], fold: int
) -> None:
    october = datetime(datetime.now(UTC).year, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
    days = [october, october.replace(year=october.year + 1)]
    sundays = [day - timedelta(day.isoweekday() % 7) for day in days]
    local = next(day for day in sundays if day > datetime.now(UTC)).replace(fold=fold)
    expected = local.replace(hour=fold, tzinfo=UTC)
    scheduled = stream.schedule("x", local.replace(microsecond=1))
    assert scheduled.deliver_at == expected + timedelta(milliseconds=1)
    other = plain.stream(f"{stream.name}2")
    other.create(expires_at=local)
    assert (info := other.info())
    assert info.expires_at == expected


class Kind(str, enum.Enum):  # noqa: UP042
    CALL = "call"


def test_an_enum_counts_as_its_value(stream: Stream[Any]) -> None:
    stream.schedule(Kind.CALL, timedelta(1), key=Kind.CALL)
    assert [(one.key, one.messages) for one in stream.waiting()] == [("call", ["call"])]
    assert stream.cancel(Kind.CALL)


class Point(NamedTuple):
    x: int
    y: int


def test_a_named_tuple_is_one_result(plain: Ursula, bucket: str, stream: Stream[Any]) -> None:
    answer_once(plain, stream, output := plain.stream(f"{bucket}/out"), Point(1, 2))
    assert output.last(9).messages == [[1, 2]]


def test_a_dataclass_can_hold_any_dict(stream: Stream[Any]) -> None:
    stream.append(dataclasses.make_dataclass("Counts", ["of"])(defaultdict(int, a=1)))
    assert stream.last(1).messages == [{"of": {"a": 1}}]


@pytest.mark.parametrize(
    "value", [Aliased(), Point(1, 2), bytearray(b"ab"), memoryview(b"ab"), MappingProxyType({1: 2})]
)
def test_extend_does_not_take_a_message_apart(stream: Stream[Any], value: Any) -> None:
    with pytest.raises(TypeError, match="expected messages"):
        stream.extend(value)


def test_an_append_runs_no_validator(stream: Stream[Any]) -> None:
    calls: list[int] = []

    class Counted(Aliased):
        def model_post_init(self, _: object) -> None:
            calls.append(self.user_id)

    stream.append(Counted(userId=7))
    assert (calls, stream.last(1).messages) == ([7], [{"userId": 7}])


class Reading(BaseModel):
    typed: float = 0
    untyped: Any = None
    fields: dict[str, Any] = Field(default={}, alias="extraFields")


@pytest.mark.parametrize("by_alias", [None, True, False])
def test_nan_in_a_model_is_refused_with_its_field(
    plain: Ursula, bucket: str, by_alias: bool | None
) -> None:
    stream = plain.stream(f"{bucket}/a", by_alias=by_alias)
    stream.create()
    readings = {
        "typed is nan": Reading(typed=math.nan),
        "untyped.1 is inf": Reading(untyped=[1, math.inf]),
        "extraFields.mean is nan": Reading(extraFields={"mean": math.nan}),
    }
    for message, reading in readings.items():
        with pytest.raises(ValueError, match=f"^value.{message}"):
            stream.append({"value": reading})
    stream.append(Reading())
    assert [one["untyped"] for one in stream.read(live=False)] == [None]
