"""Reading tasks, with every driver and with the fakes."""

import os
import subprocess
from dataclasses import replace
from datetime import UTC, datetime
from uuid import UUID

import pytest

from backends import done
from outrider import ConfigurationError, Outbox, Task, TaskStatus, ValidationError, new_id
from outrider.testing import FakeAsyncOutbox, FakeOutbox
from servers import Database, new_database

AT = datetime(2040, 2, 3, 4, 5, 6, 789, UTC)
TEXT = "김 🎉 %s ?"


async def check_waiting_tasks(outbox, tx):
    first, second = new_id(), new_id()
    await done(outbox.add_task(tx, Task("T", id=first, unique_key=TEXT)))
    assert await done(outbox.find_task(tx, UUID(first))) == TaskStatus(id=first, state="Queued")
    await done(outbox.replace_task(tx, Task("T", id=second, unique_key=TEXT, available_at=AT)))
    assert await done(outbox.find_task(tx, first)) is None
    assert await done(outbox.find_task_by_key(tx, "T", TEXT)) == TaskStatus(id=second, state="Scheduled", due_at=AT)
    await done(outbox.cancel_task(tx, "T", TEXT))
    assert await done(outbox.find_task_by_key(tx, "T", TEXT)) is None
    assert await done(outbox.find_task(tx, second)) == TaskStatus(id=second, state="Canceled", due_at=AT)
    assert await done(outbox.find_task(tx, "42")) is None
    with pytest.raises(ValidationError, match="task_id"):
        await done(outbox.find_task(tx, True))


async def test_in_a_transaction(db):
    async with db.begin() as tx:
        await check_waiting_tasks(db.Outbox(), tx)


@pytest.mark.parametrize("kind", [FakeOutbox, FakeAsyncOutbox])
async def test_fakes(kind):
    await check_waiting_tasks(kind(), None)


async def test_without_a_transaction(db):
    outbox, task_id = db.Outbox(), new_id()
    async with db.begin() as tx:
        await done(outbox.add_task(tx, Task("T", id=task_id, unique_key=7, once=True, available_at=AT)))
    retrying = TaskStatus(id=task_id, state="Retrying", attempts=2, due_at=AT, last_error=TEXT)
    async with db.begin(autocommit=True) as conn:
        db.database.run(f"update outbox_tasks set attempts = 2, error = '{TEXT}'")
        assert await done(outbox.find_task(conn, task_id)) == retrying
        db.database.run(f"update outbox_tasks set status = 'DONE', result = '{TEXT}'")
        completed = replace(retrying, state="Completed", last_error=None, result=TEXT)
        assert await done(outbox.find_task_by_key(conn, "T", 7)) == completed
        db.database.run("update outbox_tasks set result = 'start [truncated]'")
        assert (await done(outbox.find_task(conn, task_id))).result_truncated


async def test_failed_task_is_found_and_canceled_by_the_key_that_it_freed(db):
    outbox = db.Outbox()
    async with db.begin() as tx:
        await done(outbox.add_task(tx, Task("T", unique_key="k")))
    db.database.run("update outbox_tasks set status = 'FAILED', failed_key = 'k', unique_key = null")
    async with db.begin() as tx:
        assert (await done(outbox.find_task_by_key(tx, "T", "k"))).state == "Failed"
        assert [await done(outbox.cancel_task(tx, "T", "k")) for _ in range(2)] == [True, False]


def grant(database: Database, user: str, feature: str) -> None:
    command = ["migrate", "grants", "--db", database.url, "--tasks", "--role", f"app={user}", "--with", feature]
    printed = subprocess.check_output([os.environ["OUTRIDER_BIN"], *command], text=True)
    database.run(*(line for line in printed.splitlines() if line.startswith("grant")))


@pytest.mark.parametrize("server", ["postgres", "mysql"])
def test_lookup_needs_only_the_printed_grant(server: str, request: pytest.FixtureRequest) -> None:
    admin = request.getfixturevalue(server)
    with new_database(server) as database:
        user = database.parts["database"]
        admin.run(f"create user {user}")
        request.addfinalizer(lambda: admin.run(f"drop user {user}"))
        database.migrate("--set", "tasks")
        database.run("insert into outbox_tasks (task_type, unique_key, status) values ('T', 'k', 'RUNNING')")
        grant(database, user, "tasks")
        app = Database(server, f"{server}://{user}@{database.url.rpartition('@')[2]}")
        with app.connect(autocommit=True) as conn:
            with pytest.raises(ConfigurationError, match="outrider migrate grants --with task-lookup"):
                Outbox().find_task_by_key(conn, "T", "k")
            with app.connect(autocommit=False) as tx:
                assert not Outbox().add_task(tx, Task("T", unique_key="k"))
            with app.connect(autocommit=False) as tx, pytest.raises(ConfigurationError, match="--with task-lookup"):
                Outbox().stop_task(tx, new_id())
            grant(database, user, "task-lookup")
            assert Outbox().find_task_by_key(conn, "T", "k").state == "Running"
