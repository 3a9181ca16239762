"""Payloads, IDs, trace context and the fakes. These tests need no database."""

import asyncio
import enum
import os
import signal
import subprocess
import sys
from dataclasses import dataclass, field
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any
from uuid import UUID

import pydantic
import pytest
from opentelemetry import trace

import outrider
from outrider import Defer, Event, Task, TaskRequest, Tasks, ValidationError, new_id
from outrider.testing import (
    FakeAsyncInbox,
    FakeAsyncOutbox,
    FakeInbox,
    FakeOutbox,
    assert_enqueued,
    run_task,
    run_task_async,
)
from test_tasks import SECRET

NOW = datetime(2030, 1, 2, 3, 4, 5, tzinfo=UTC)
NAIVE = NOW.replace(tzinfo=None)


class Status(str, enum.Enum):  # noqa: UP042 (unlike that of a StrEnum, its str() is not its value)
    PAID = "paid"


class Price(pydantic.BaseModel):
    net_amount: float = pydantic.Field(alias="netAmount")
    at: datetime = NOW


@dataclass
class Order:
    id: UUID
    total: Decimal
    status: Status
    at: datetime
    due: date | None
    prices: dict[int, Price]
    parts: list["Order"] = field(default_factory=list)  # noqa: UP037 (applications can quote annotations)


PART = Order(UUID(int=2), Decimal("0.10"), Status.PAID, NOW, None, {})
ORDER = Order(UUID(int=1), Decimal("9.90"), Status.PAID, NOW, NOW.date(), {1: Price(netAmount=1.5)}, [PART])


@pytest.mark.parametrize("value", [ORDER, Price(netAmount=2), {"a": [1, None, "🎉"]}, "text\\", b"\xff"])
def test_payload_reaches_the_handler_unchanged(value):
    tasks, seen = Tasks(SECRET), []

    @tasks.handler("T")
    def handle(payload: type(value)):
        seen.append(payload)

    assert run_task(tasks, Task("T", value)).kind == "complete"
    assert seen == [value]


@pytest.mark.parametrize(
    "payload",
    [
        float("nan"),
        {"a": [float("inf")]},
        Decimal("NaN"),
        Price(netAmount=float("nan")),
        [Price(netAmount=1, at=NAIVE)],
        {"at": NAIVE},
        {"a": "\ud800"},
        {"a": b"bytes"},
        object(),
        Order,
    ],
)
def test_payload_without_a_json_form_is_refused(payload):
    with pytest.raises(ValidationError, match="payload"):
        FakeOutbox().add(None, Event("a", 1, "T", payload))


@pytest.mark.parametrize(
    ("event", "problem"),
    [
        (Event("a", None, "T"), "aggregate_id is None; .* flush"),
        (Event("a", 1.5, "T"), "aggregate_id must be"),
        (Event("a", 1, "T", available_at=NAIVE), "available_at .* time zone"),
        (Event("a", 1, "T", delay=5), "delay must be a timedelta"),
        (Event("a", 1, "T", headers={"tenant": 5}), "must be a string"),
    ],
)
def test_wrong_type_is_refused(event, problem):
    with pytest.raises(ValidationError, match=problem):
        FakeOutbox().add(None, event)


def test_enum_members_are_stored_as_plain_strings():
    outbox = FakeOutbox()
    outbox.add(None, Event(Status.PAID, Status.PAID, Status.PAID, key=Status.PAID))
    [e] = outbox.events
    assert {(type(v), v) for v in (e.aggregate_type, e.aggregate_id, e.type, e.key)} == {(str, "paid")}


def test_current_span_is_the_default_traceparent():
    outbox, span = FakeOutbox(), trace.NonRecordingSpan(trace.SpanContext(1, 2, False, trace.TraceFlags(1)))
    with trace.use_span(span):
        outbox.add_all(None, [Event("a", 1, "T"), Event("a", 1, "T", traceparent="")])
    outbox.add(None, Event("a", 1, "T"))
    assert [e.headers for e in outbox.events] == [{"traceparent": f"00-{1:032x}-{2:016x}-01"}, {}, {}]


@pytest.mark.filterwarnings("ignore:.*fork")
def test_forked_child_generates_its_own_ids():
    reader, writer = os.pipe()
    with outrider._ids._source._lock:  # as if another thread were generating an ID
        pid = os.fork()
        if pid == 0:
            try:
                signal.alarm(120)
                os.write(writer, new_id().encode())
            finally:
                os._exit(0)
    os.close(writer)
    child = os.read(reader, 36).decode()
    os.close(reader)
    os.waitpid(pid, 0)
    assert UUID(child).version == 7
    assert child[19:] != new_id()[19:]


def test_import_needs_no_other_package():
    source = Path(outrider.__file__).parents[1]
    subprocess.run([sys.executable, "-S", "-c", "import outrider, outrider.testing"], cwd=source, check=True)


def test_assert_enqueued():
    outbox = FakeOutbox()
    event_id = outbox.add(None, Event("order", 42, "Placed", ORDER))
    outbox.add_all(None, [Event("order", 42, "Twice")] * 2)
    assert assert_enqueued(outbox.events, "Placed", aggregate_id=42, payload=ORDER).id == event_id
    for kind, expected in (("Placed", {"payload": PART}), ("Placed", {"key": "1"}), ("Twice", {}), ("Other", {})):
        with pytest.raises(AssertionError, match=event_id):
            assert_enqueued(outbox.events, kind, **expected)
    with pytest.raises(TypeError, match="paylod"):
        assert_enqueued(outbox.events, "Placed", paylod=1)


async def test_enqueued_task_runs_once():
    outbox, tasks = FakeAsyncOutbox(), Tasks(SECRET)

    @tasks.handler("T")
    async def handle(payload, task: TaskRequest):
        raise Defer(f"{payload} {task.unique_key} {task.attempt} {task.last_attempt}", after=0.2)

    assert await outbox.add_tasks(None, [Task("T", unique_key=1)] * 2) == 1
    outcome = await run_task_async(tasks, assert_enqueued(outbox.tasks, "T"), attempt=2, max_attempts=2)
    assert (outcome.kind, outcome.message, outcome.retry_after) == ("defer", "{} 1 2 True", 1)


async def test_fake_inboxes():
    inbox, async_inbox = FakeInbox(), FakeAsyncInbox()
    with pytest.raises(ZeroDivisionError):
        inbox.once(None, "c", "1", lambda: 1 / 0)
    assert [inbox.once(None, "c", "1", lambda: None) for _ in range(2)] == [True, False]
    assert [await async_inbox.once(None, "c", "1", lambda: None) for _ in range(2)] == [True, False]


@dataclass
class Payout:
    amounts: list[Decimal | None]
    rate: float
    extra: Any


def test_decimal_has_the_stored_digits():
    tasks, received = Tasks(SECRET), []

    @tasks.handler("T")
    def pay(payout: Payout):
        received.append(payout)

    amounts = ["19.90", "1.234567890123456789", "98765432109876543.21", "1E+400", "7"]
    body = f'{{"amounts": [{", ".join(amounts)}], "rate": 0.10, "extra": {{"a": [0.5]}}}}'
    assert run_task(tasks, Task("T", body)).kind == "complete"
    [payout] = received
    assert [str(amount) for amount in payout.amounts] == amounts
    assert [(type(v), v) for v in (payout.rate, payout.extra["a"][0])] == [(float, 0.1), (float, 0.5)]


@pytest.mark.parametrize("code", ["the month is not closed", 0])
def test_system_exit_is_an_ordinary_failure(code, caplog):
    tasks = Tasks(SECRET)

    @tasks.handler("T")
    def close():
        sys.exit(code)

    @tasks.handler("Async")
    async def close_later():
        sys.exit(code)

    for task in Task("T"), Task("Async"):
        for outcome in run_task(tasks, task), asyncio.run(run_task_async(tasks, task)):
            assert (outcome.kind, outcome.message) == ("retry", f"SystemExit: {code}")
    assert caplog.text.count("sys.exit(code)") == 4


class Fee(pydantic.BaseModel):
    model_config = pydantic.ConfigDict(strict=True)
    net_amount: Decimal = pydantic.Field(alias="netAmount", gt=0)
    tax: Decimal | None = pydantic.Field(None, validation_alias=pydantic.AliasPath("taxes", 0))


class Invoice(pydantic.BaseModel):
    total: Decimal
    fees: dict[str, list[Fee]]
    pair: tuple[float, Decimal]
    payout: Payout
    previous: Invoice | None = None


@dataclass
class Batch:
    invoice: Invoice


@pytest.mark.parametrize("amount", ["19.90", "1.234567890123456789", "98765432109876543.21", "1E+400"])
def test_decimal_of_a_model_has_the_stored_digits(amount):
    tasks, received = Tasks(SECRET), []

    @tasks.handler("Model")
    def bill(invoice: Invoice):
        received.append(invoice)

    @tasks.handler("Dataclass")
    def bill_batch(batch: Batch):
        received.append(batch.invoice.previous)

    members = """ "total": X, "fees": {"a": [{"netAmount": X, "taxes": [X]}]}, "pair": [0.10, X],
        "payout": {"amounts": [X], "rate": 0.10, "extra": 0.10}""".replace("X", amount)
    body = f'{{{members}, "previous": {{{members}}}}}'
    for task in Task("Model", body), Task("Dataclass", f'{{"invoice": {body}}}'):
        assert run_task(tasks, task).kind == "complete"
    for each in received:
        [fee] = each.fees["a"]
        assert {str(v) for v in (each.total, fee.net_amount, fee.tax, each.pair[1], *each.payout.amounts)} == {amount}
        assert {(type(v), v) for v in (each.pair[0], each.payout.rate, each.payout.extra)} == {(float, 0.1)}
