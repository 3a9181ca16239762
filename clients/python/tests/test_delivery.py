"""The fixture for real delivery, with the outrider binary."""

import asyncio
import os
from collections.abc import Iterator
from contextlib import asynccontextmanager, nullcontext
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest
from django.db import connection
from fastapi import FastAPI
from fastapi.testclient import TestClient
from sqlalchemy.ext.asyncio import create_async_engine

from conftest import empty_database
from outrider import (
    AsyncOutbox,
    ConfigurationError,
    Event,
    Fail,
    Outbox,
    OutriderError,
    Retry,
    Task,
    TaskFailure,
    TaskRequest,
    Tasks,
    run,
)
from outrider.testing import Delivery, FakeOutbox
from servers import Database, new_database
from test_outbox import TRACE
from test_tasks import SECRET, Receipt


@pytest.fixture(scope="module", params=["postgres", "mysql"])
def database(request: pytest.FixtureRequest, databases: dict[str, Database]) -> Iterator[Database]:
    """A database that starts without tables. The tests leave their rows to the next ones."""
    with new_database(empty_database(databases, request.param).server) as database:
        yield database


def commit(database: Database, *messages: Event | Task, schema: str | None = None) -> None:
    outbox = Outbox(schema=schema)
    with database.connect() as conn:
        for message in messages:
            outbox.add(conn, message) if isinstance(message, Event) else outbox.add_task(conn, message)
        conn.commit()


def test_task_is_retried_and_its_event_is_recorded(database: Database) -> None:
    tasks, attempts = Tasks(SECRET), []

    @tasks.handler("Send")
    def send(receipt: Receipt, task: TaskRequest) -> None:
        attempts.append(task.attempt)
        if task.attempt < 3:
            raise Retry("busy", after=timedelta(hours=1))
        commit(database, Task("Confirm", f"order-{receipt.order}"))

    @tasks.handler("Confirm")
    async def confirm(order) -> None:
        commit(database, Event("order", order, "Sent"))

    with Delivery(database.url, tasks) as delivery:
        commit(database, Task("Send", Receipt(7)), Task("Send", Receipt(8), delay=timedelta(hours=1)))
        delivery.wait()
        assert (attempts, [event.aggregate_id for event in delivery.events]) == ([1, 2, 3], ["order-7"])


def test_events_are_recorded_as_enqueued(database: Database) -> None:
    events = [
        Event("a", 1, "Json", {"n": 2**63, "s": "김 <\u2028"}, headers={"X": "y"}, schema_version=2, traceparent=TRACE),
        Event("a", 1, "Binary", b"\xff", content_type="image/png", key="k"),
        Event("a", 1, "Null", unordered=True),
    ]
    expected = FakeOutbox()
    ids = expected.add_all(None, events)
    with Delivery(database.url):
        commit(database, Event("a", 1, "Earlier"))
    with Delivery(database.url) as delivery:
        commit(database, *(replace(event, id=given) for event, given in zip(events, ids, strict=True)))
        delivery.wait()
    assert sorted(delivery.events, key=lambda event: event.id) == expected.events


def test_system_exit_fails_only_its_task(database: Database) -> None:
    tasks = Tasks(SECRET)

    @tasks.handler("Close")
    def close() -> None:
        raise SystemExit("the month is open")

    @tasks.handler("Export")
    async def export() -> None:
        raise SystemExit("the disk is full")

    with Delivery(database.url, tasks, properties={"worker.max-attempts": "2"}) as delivery:
        commit(database, Task("Close"), Task("Export"))
        with pytest.raises(AssertionError, match=r"(?s)SystemExit: the month is open.*SystemExit: the disk is full"):
            delivery.wait()


def test_failed_and_remaining_tasks_are_named(database: Database) -> None:
    tasks = Tasks(SECRET)
    tasks.handler("Broken")(lambda: 1 / 0)
    tasks.handler("Refused")(lambda: Fail("no such order"))
    with Delivery(database.url, tasks, properties={"worker.max-attempts": "2"}) as delivery:
        commit(database, Task("Broken"), Task("Refused"))
        with pytest.raises(
            AssertionError, match=r"delivery failed:\n.*Broken.*ZeroDivision.*\n.*Refused.*no such order"
        ):
            delivery.wait()
        commit(database, Task("Unhandled"))
        with pytest.raises(AssertionError, match=r"(?s)did not finish in 0.1 s.*task Unhandled \(row \d+\) is"):
            delivery.wait(0.1)
    with Delivery(database.url, tasks) as delivery:
        delivery.wait()  # the rows of earlier tests do not count
    database.run("delete from outbox_tasks")


def test_handler_has_its_own_max_attempts(postgres: Database) -> None:
    tasks = Tasks()
    tasks.handler("Once", max_attempts=1)(lambda: 1 / 0)
    tasks.handler("Other")(lambda: 1 / 0)
    with Delivery(postgres.url, tasks, properties={"worker.max-attempts": "2"}) as delivery:
        commit(postgres, Task("Once"), Task("Other"))
        with pytest.raises(AssertionError, match="is failed: the handler threw an exception: ZeroDivisionError"):
            delivery.wait()
    assert postgres.run("select attempts from outbox_tasks order by id") == [(1,), (2,)]


async def test_async_handler_runs_on_the_loop_of_the_test(postgres: Database) -> None:
    tasks, loops = Tasks(SECRET), []

    @tasks.handler("T")
    async def handle() -> None:
        loops.append(asyncio.get_running_loop())

    postgres.run("create schema app")
    async with Delivery(postgres.sqlalchemy_url("asyncpg"), tasks, schema="app") as delivery:
        commit(postgres, Task("T"), schema="app")
        await delivery.wait_async()
    assert loops == [asyncio.get_running_loop()]


@pytest.mark.parametrize("is_open", [True, False])
def test_async_handler_shares_the_pool_of_a_test_client(postgres: Database, is_open: bool) -> None:
    tasks, engine, calls = Tasks(), create_async_engine(postgres.sqlalchemy_url("asyncpg")), []

    @tasks.handler("T")
    async def handle() -> None:
        calls.append(1)
        async with engine.begin() as conn:
            await conn.exec_driver_sql("select 1")

    @asynccontextmanager
    async def lifespan(app: FastAPI):
        async with run("unused", tasks):
            yield
        await engine.dispose()

    app = FastAPI(lifespan=lifespan)

    @app.post("/")
    async def enqueue() -> None:
        async with engine.begin() as conn:
            await AsyncOutbox().add_task(conn, Task("T"))

    client = TestClient(app)
    with Delivery(postgres.url, tasks) as delivery, client if is_open else nullcontext():
        client.post("/")
        with nullcontext() if is_open else pytest.raises(AssertionError, match="use async with Delivery"):
            delivery.wait()
    assert calls == [1]


def test_django_connection_of_a_handler_is_closed(postgres: Database) -> None:
    tasks, opened = Tasks(SECRET), []
    tasks.handler("T")(lambda: opened.append(connection.cursor().connection))
    with Delivery(postgres.url, tasks) as delivery:
        commit(postgres, Task("T"))
        delivery.wait()
    assert [conn.closed for conn in opened] == [True]


def test_error_of_the_child_is_reported(postgres: Database) -> None:
    delivery = Delivery(postgres.url, Tasks(SECRET), properties={"worker.atempts": "2"})
    with pytest.raises(OutriderError, match=r"(?s)exit status 1.*worker\.atempts"), delivery:
        pass


def test_silent_child_is_killed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    program = tmp_path / "outrider"
    program.write_text("#!/bin/sh\nexec sleep 600\n")
    program.chmod(0o700)
    monkeypatch.setenv("OUTRIDER_BIN", str(program))
    monkeypatch.setattr("outrider._child._PATIENCE", 0.1)
    with pytest.raises(OutriderError, match="did not respond, and was killed"), Delivery("unused"):
        pass


def test_missing_binary_names_the_package(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("OUTRIDER_BIN")
    with pytest.raises(ConfigurationError, match="outrider-bin"), Delivery("unused"):
        pass


def test_binary_is_found_after_pip_install_target(
    postgres: Database, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    info = tmp_path / "outrider_bin-1.dist-info"
    for directory in info, tmp_path / "bin":
        directory.mkdir()
    (info / "METADATA").write_text("Name: outrider-bin\n")
    (info / "RECORD").write_text("../../bin/outrider,,\n")
    (tmp_path / "bin/outrider").symlink_to(os.environ["OUTRIDER_BIN"])
    monkeypatch.delenv("OUTRIDER_BIN")
    monkeypatch.syspath_prepend(tmp_path)
    with Delivery(postgres.url) as delivery:
        commit(postgres, Event("a", 1, "Sent"))
        delivery.wait()
    assert [event.type for event in delivery.events] == ["Sent"]


def test_batch_grows_and_is_followed_once(database: Database) -> None:
    tasks, outbox, calls = Tasks(), Outbox(), []

    @tasks.handler("Page")
    def page(number: int, task: TaskRequest) -> None:
        calls.append(number)
        with database.connect() as conn:
            outbox.add_to_batch(conn, task.batch, [Task("Page", 2, member_key=2)])
            conn.commit()

    tasks.handler("Sum")(lambda name: calls.append(name["of"]))
    with Delivery(database.url, tasks) as delivery, database.connect() as conn:
        outbox.add_batch(conn, "outer", [], then=Task("Sum", {"of": "outer"}))
        outbox.add_batch(conn, "김 %41+", [Task("Page", 1)], then=Task("Sum", {"of": "pages"}), parent="outer")
        conn.commit()
        delivery.wait()
        assert calls == [1, 2, "pages", "outer"]
        assert outbox.find_batch(conn, "outer").state == "Completed"


def test_failure_handler_runs_before_the_wait_reports_the_failure(database: Database) -> None:
    tasks, failures = Tasks(), []

    @tasks.handler("Pay", max_attempts=2)
    def pay(receipt: Receipt) -> None:
        raise Retry("the bank is down")

    @tasks.on_failed("Pay")
    def failed(receipt: Receipt | None, failure: TaskFailure) -> None:
        failures.append((failure.unique_key, receipt, failure.may_have_run, "the bank is down" in failure.error))

    with Delivery(database.url, tasks) as delivery:
        commit(database, Task("Pay", Receipt(7), unique_key="a"), Task("Pay", {"renamed": 7}, unique_key="b"))
        with pytest.raises(AssertionError, match="delivery failed"):
            delivery.wait()
    assert sorted(failures) == [("a", Receipt(7), True, True), ("b", None, False, False)]
