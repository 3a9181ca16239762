"""Canceling, moving and replacing tasks, with every driver and with the fakes."""

from datetime import UTC, datetime, timedelta

import pytest

from backends import done
from outrider import ConfigurationError, Outbox, Task, new_id
from outrider.testing import FakeAsyncOutbox, FakeOutbox
from servers import new_database

AT = datetime(2031, 2, 3, 4, 5, 6, 789, UTC)
KEY = "🎉 %s ?"
CHANGED = [("moved", None, "a", 1, AT), (KEY, {"v": 2}, "7", -2, None)]


async def change(outbox, tx):
    assert await done(outbox.add_task(tx, Task("T", unique_key="canceled")))
    assert await done(outbox.add_task(tx, Task("T", unique_key="moved", group="a", priority=1)))
    assert await done(outbox.replace_task(tx, Task("T", {"v": 1}, unique_key=KEY, delay=timedelta(hours=1))))
    assert await done(outbox.replace_task(tx, Task("T", {"v": 2}, unique_key=KEY, group=7, priority=-2)))
    for when in ({"delay": timedelta(days=1)}, {}, {}, {"available_at": AT}):
        assert await done(outbox.move_task(tx, "T", "moved", **when))
    assert await done(outbox.cancel_task(tx, "T", "canceled"))
    assert not await done(outbox.cancel_task(tx, "T", "canceled"))
    assert not await done(outbox.move_task(tx, "T", "canceled"))
    task_id = new_id()
    await done(outbox.add_tasks(tx, [Task("T", id=task_id), Task("T", unique_key="stopped")]))
    for found in (True, False):
        assert await done(outbox.stop_task(tx, "no UUID")) is False
        assert await done(outbox.stop_task(tx, task_id.upper())) is found
        assert await done(outbox.stop_task_by_key(tx, "T", "stopped")) is found


def summary(tasks):
    return [(t.unique_key, t.payload, t.group, t.priority, t.available_at) for t in tasks]


async def test_changes(db):
    outbox = db.Outbox()
    async with db.begin() as tx:
        await change(outbox, tx)
        assert summary(await done(db.read_tasks(outbox, tx))) == CHANGED


@pytest.mark.parametrize("kind", [FakeOutbox, FakeAsyncOutbox])
async def test_fake_changes(kind):
    outbox = kind()
    await change(outbox, None)
    assert summary(outbox.tasks) == CHANGED


async def test_running_and_finished_tasks(db):
    db.database.run(
        "insert into outbox_tasks (task_type, unique_key, unique_kept, status, claimed_by)"
        " values ('T', 'running', false, 'RUNNING', 'w'), ('T', 'done', true, 'DONE', null)"
    )
    outbox = db.Outbox()
    async with db.begin() as tx:
        assert not await done(outbox.replace_task(tx, Task("T", unique_key="done")))
        assert not await done(outbox.cancel_task(tx, "T", "running"))
        assert not await done(outbox.stop_task_by_key(tx, "T", "done"))
        assert await done(outbox.stop_task_by_key(tx, "T", "running"))
        running = await done(outbox.find_task_by_key(tx, "T", "running"))
        assert running.state == "Cancel requested"
        assert await done(outbox.stop_task(tx, running.id))
        assert await done(outbox.replace_task(tx, Task("T", unique_key="running")))
        assert await done(outbox.cancel_task(tx, "T", "running"))
    requested = "select status, claimed_by from outbox_tasks where cancel_requested_at is not null"
    assert db.database.run(requested) == [("RUNNING", "w+")]


@pytest.mark.parametrize("server", ["postgres", "mysql"])
def test_outdated_table_names_the_check(server: str, request: pytest.FixtureRequest) -> None:
    request.getfixturevalue(server)  # skips without the server
    with new_database(server) as database:
        database.migrate("--set", "tasks", "--to", "1")
        with database.connect(autocommit=False) as tx, pytest.raises(ConfigurationError, match="status --set tasks"):
            Outbox().find_task_by_key(tx, "T", "k")
