"""A task's payload reaches its handler as an equal value, or is refused at enqueueing."""

import enum
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, make_dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from random import Random
from types import MappingProxyType
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest

from outrider import ConfigurationError, Event, Task, Tasks, ValidationError
from outrider.testing import FakeOutbox, run_task
from test_tasks import SECRET
from test_values import NAIVE, NOW, Status

Sample = tuple[Any, Any]  # an annotation and a value


class Level(enum.IntEnum):
    HIGH = 2


@dataclass
class Other:
    f0: Any = None


SCALARS = {
    int: [0, -1, 2**53 + 1, 10**30],
    float: [0.1, -0.0, 1e300, 5e-324, float("nan"), float("inf")],
    bool: [True, False],
    Decimal: [Decimal("0.10"), Decimal("1E+30"), Decimal("NaN")],
    UUID: [UUID(int=1)],
    date: [date.min, NOW.date()],
    time: [time(1, 2, 3, 4), NOW.timetz()],
    datetime: [NOW, NAIVE, NOW.replace(microsecond=1, tzinfo=timezone(timedelta(hours=9)))],
    timedelta: [timedelta(days=-400, microseconds=1)],
    Level: [Level.HIGH],
}
TEXTS = {
    str: ["", "1", "true", '김 🎉 \0\\"', "\ud800", "2030-01-02"],
    bytes: [b"", b"text", b"\xff"],
    Status: [Status.PAID],
    pydantic.SecretStr: [pydantic.SecretStr("token")],
}


def scalar(random: Random, values: dict[Any, list[Any]]) -> Sample:
    kind = random.choice(list(values))
    return kind, random.choice(values[kind])


def model(random: Random, members: list[Sample]) -> Sample:
    """Generate a model, of which some fields are renamed, left out or declared with a union."""
    values = {f"f{i}": value for i, (_, value) in enumerate(members)}
    kinds = {name: widen(random, kind) for name, (kind, _) in zip(values, members, strict=True)}
    if random.random() < 0.5:
        fields = [(name, kind, field(default=None, init=random.random() < 0.9)) for name, kind in kinds.items()]
        value = make_dataclass("Data", fields)()
        vars(value).update(values)
        return type(value), value
    options = [{}] * 6 + [{"exclude": True}, {"serialization_alias": "out"}, {"alias": "both"}]
    fields = {name: (kind, pydantic.Field(None, **random.choice(options))) for name, kind in kinds.items()}
    kind = pydantic.create_model("Model", **fields)
    return kind, kind().model_copy(update=values)


def widen(random: Random, kind: Any) -> Any:
    other = random.choice([*SCALARS, Other])
    return other | kind if random.random() < 0.2 else kind


def sample(random: Random, depth: int) -> Sample:
    if depth == 0:
        return scalar(random, SCALARS | TEXTS)
    (kind, value), second = sample(random, depth - 1), sample(random, random.randrange(depth))
    key_kind, key = scalar(random, SCALARS | TEXTS)
    shapes: list[Callable[[], Sample]] = [
        lambda: (list[kind | None], [value, None]),
        lambda: (tuple[kind, second[0]], (value, second[1])),
        lambda: (dict[str, kind], {"a": value}),
        lambda: (dict[key_kind, kind], {key: value}),
        lambda: (set[key_kind], {key}),
        *[lambda: model(random, [(kind, value), second])] * 4,
    ]
    return random.choice(shapes)()


def received(annotation: Any, payload: object, content_type: str | None = None) -> object:
    outbox, tasks, seen = FakeOutbox(), Tasks(SECRET), []
    outbox.add_task(None, Task("T", payload, content_type=content_type))

    @tasks.handler("T")
    def handle(value: annotation) -> None:
        seen.append(value)

    outcome = run_task(tasks, outbox.tasks[0])
    assert outcome.kind == "complete", outcome.message
    return seen[0]


@pytest.mark.filterwarnings("ignore:Pydantic serializer warnings")
@pytest.mark.parametrize("seed", range(2))
def test_generated_payload_arrives_equal_or_is_refused(seed: int) -> None:
    random, outcomes = Random(seed), Counter[str]()
    for _ in range(250):
        annotation, value = sample(random, random.randint(1, 3))
        try:
            assert received(annotation, value) == value
            outcomes["equal"] += 1
        except ValidationError:
            outcomes["refused"] += 1
        except ConfigurationError:  # the application would not start with such a handler
            outcomes["no handler"] += 1
    assert min(outcomes["equal"], outcomes["refused"]) > 50 > outcomes["no handler"]


class Login(pydantic.BaseModel):
    token: pydantic.SecretStr


class RevealedLogin(Login):
    @pydantic.field_serializer("token", when_used="json")
    def reveal(self, token: pydantic.SecretStr) -> str:
        return token.get_secret_value()


class Untyped(pydantic.BaseModel):
    value: Any


@dataclass
class Note:
    value: Any


@dataclass
class Reminder(Note):
    at: datetime = NOW


@dataclass
class Folder:
    note: Note


@pytest.mark.parametrize(
    "payload",
    [
        Login(token="secret"),
        [Note(Login(token="secret"))],
        {1: "a", "1": "b"},
        Note([{True: "a", "true": "b"}]),
        MappingProxyType({None: "a", "null": "b"}),
        Untyped(value={1: "a", "1": "b"}),
    ],
)
def test_value_that_json_would_lose_is_refused(payload: object) -> None:
    with pytest.raises(ValidationError, match=r"asterisks|two keys"):
        FakeOutbox().add(None, Event("a", 1, "T", payload))
    with pytest.raises(ValidationError, match=r"asterisks|two keys"):
        FakeOutbox().add_task(None, Task("T", payload))


def test_only_a_task_needs_a_model_that_can_be_decoded() -> None:
    outbox, payload = FakeOutbox(), {"folders": [Folder(Reminder(1))]}
    with pytest.raises(ValidationError, match=r"Folder\.note would change"):
        outbox.add_task(None, Task("T", payload))
    outbox.add(None, Event("a", 1, "T", payload))
    assert outbox.events[0].payload == {"folders": [{"note": {"value": 1, "at": NOW.isoformat()}}]}


def test_secret_with_a_serializer_is_stored() -> None:
    outbox = FakeOutbox()
    outbox.add(None, Event("a", 1, "T", RevealedLogin(token="secret")))
    assert outbox.events[0].payload == {"token": "secret"}


@pytest.mark.parametrize("kind", [Note, Untyped])
def test_field_without_a_type_gets_the_json_form(kind: type) -> None:
    value = {1: (NOW.date(), Decimal("0.10"), Note(None))}
    expected = {"1": ["2030-01-02", "0.10", {"value": None}]}
    assert received(kind, kind(value=value)).value == expected


def test_time_in_a_repeated_hour_arrives() -> None:
    at = datetime(2030, 11, 3, 1, 30, fold=1, tzinfo=ZoneInfo("America/New_York"))
    assert received(Reminder, Reminder(1, at)).at.isoformat() == "2030-11-03T01:30:00-05:00"


@pytest.mark.parametrize("payload", ["order-42", "", "{", b"\xff", b"", Status.PAID])
def test_text_and_bytes_need_no_content_type(payload: object) -> None:
    assert received(Any, payload) == received(type(payload), payload) == payload
    with pytest.raises(ValidationError, match="is not valid JSON"):
        received(Any, payload, "application/json")


def test_text_that_is_json_stays_json() -> None:
    assert received(Any, '{"a": 1}') == {"a": 1}
    assert received(str, "42") == "42"
