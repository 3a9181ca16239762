"""Batches, in the database and in the fakes. test_delivery.py runs them."""

import json
from dataclasses import replace
from typing import Any

import pytest

from backends import done
from outrider import (
    BatchClosedError,
    BatchExistsError,
    BatchStatus,
    MissingTableError,
    NoTransactionError,
    Task,
    UniqueKeyTakenError,
    new_id,
)
from outrider.testing import FakeAsyncOutbox, FakeOutbox, assert_enqueued

AWKWARD = "김 🎉 \\ ' ? $1 %s"


def members(*keys):
    return [Task("Part", member_key=key) for key in keys]


def real_and_fake(db):
    return db.Outbox(), FakeAsyncOutbox() if db.is_async else FakeOutbox()


async def test_batch_is_created_extended_and_canceled(db):
    then = Task("Sum", {"text": AWKWARD}, id=new_id(), headers={"a": "b"}, group="g", priority=-3)
    for outbox in real_and_fake(db):
        async with db.begin() as tx:
            assert await done(outbox.find_batch(tx, AWKWARD)) is None
            assert not await done(outbox.cancel_batch(tx, AWKWARD))
            with pytest.raises(BatchClosedError):
                await done(outbox.add_to_batch(tx, AWKWARD, members("a")))
            assert await done(outbox.add_batch(tx, AWKWARD, members(0, AWKWARD, 0, None), then=then)) == 3
            with pytest.raises(BatchExistsError):
                await done(outbox.add_batch(tx, AWKWARD, members("z")))
            assert await done(outbox.add_to_batch(tx, AWKWARD, members(AWKWARD, "A", "A"))) == 1
            assert await done(outbox.add_batch(tx, "child", members(0), then=Task("Sum"), parent=AWKWARD)) == 1
            stored = outbox.tasks if hasattr(outbox, "tasks") else await done(db.read_tasks(outbox, tx))
            assert_enqueued(stored, "Part", batch="child", member_key=0)
            status = BatchStatus(state="Open", total=5, pending=5, then_id=then.id)
            assert await done(outbox.find_batch(tx, AWKWARD)) == status
            assert [await done(outbox.cancel_batch(tx, AWKWARD)) for _ in range(2)] == [True, False]
            assert await done(outbox.add_to_batch(tx, AWKWARD, members("b"))) == 0
        async with db.begin(autocommit=True) as conn:
            canceled = replace(status, state="Canceled", pending=0, canceled=5)
            assert await done(outbox.find_batch(conn, AWKWARD)) == canceled
    [(payload, priority)] = db.database.run("select payload, priority from outbox_task_batches where priority < 0")
    assert (json.loads(payload), priority) == (then.payload, -3)


async def test_member_whose_unique_key_is_taken_is_an_error(db):
    task = Task("Part", unique_key="k", member_key="a")
    for outbox in real_and_fake(db):
        async with db.begin() as tx:
            await done(outbox.add_batch(tx, "b", [task]))
            assert await done(outbox.add_to_batch(tx, "b", [task])) == 0
            with pytest.raises(UniqueKeyTakenError):
                await done(outbox.add_to_batch(tx, "b", [replace(task, member_key="b")]))
            with pytest.raises(UniqueKeyTakenError):
                await done(outbox.add_batch(tx, "other", [replace(task, member_key=None)]))


async def test_canceling_a_completed_batch_stops_the_task_that_follows(db):
    outbox, then = db.Outbox(), Task("Sum", id=new_id())
    async with db.begin() as tx:
        await done(outbox.add_batch(tx, "b", [], then=then))
        await done(outbox.add_task(tx, then))
    db.database.run("update outbox_task_batches set status = 'COMPLETED', ended_at = 1")
    async with db.begin() as tx:
        with pytest.raises(BatchClosedError):
            await done(outbox.add_to_batch(tx, "b", members("a")))
        assert await done(outbox.cancel_batch(tx, "b"))
        assert (await done(outbox.find_task(tx, then.id))).state == "Canceled"


async def test_batch_needs_a_transaction_and_its_table(db: Any) -> None:
    async with db.begin(autocommit=True) as conn:
        with pytest.raises(NoTransactionError):
            await done(db.Outbox().add_batch(conn, "b", []))
        with pytest.raises(MissingTableError, match=r"outbox_task_batches does not exist.*create it: outrider migrate"):
            await done(db.Outbox(schema="sys").find_batch(conn, "b"))


async def test_task_that_is_being_canceled_absorbs_nothing(db: Any) -> None:
    outbox = db.Outbox()

    def exports(keys: str, priority: int) -> list[Task]:
        return [Task("Export", unique_key=AWKWARD + key, priority=priority) for key in keys]

    async with db.begin() as tx:
        await done(outbox.add_tasks(tx, exports("sl", 0)))
        await done(outbox.add_batch(tx, "first", exports("arm", 0)))
    db.database.run("update outbox_tasks set status = 'RUNNING', claimed_by = 'w' where batch is null")
    async with db.begin() as tx:
        await done(outbox.stop_task_by_key(tx, "Export", AWKWARD + "s"))
        await done(outbox.cancel_batch(tx, "first"))
        assert await done(outbox.add_tasks(tx, exports("sla", 1))) == 2
        assert await done(outbox.replace_task(tx, *exports("r", 1)))
        assert await done(outbox.add_batch(tx, "second", exports("m", 1))) == 1
    stored = db.database.run("select right(unique_key, 1), priority, claimed_by, batch from outbox_tasks order by 1")
    assert list(map(tuple, stored)) == [
        ("a", 1, None, None),
        ("l", 0, "w", None),
        ("m", 1, None, "second"),
        ("r", 1, None, None),
        ("s", 1, "w++", None),
    ]
