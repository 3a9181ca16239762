"""A call commits nothing if its transaction is rolled back before or during the call."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pymysql
import pytest
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

from backends import ASYNC, Backend, done
from outrider import Event, NoTransactionError, Outbox, Task
from servers import Database

EVENT = Event("order", 1, "OrderPlaced")
ROWS = "select 'event' from outbox_events union all select 'task' from outbox_tasks"
SQLALCHEMY = sorted({*ASYNC, "connection-psycopg-async"} - {"psycopg-async"})


async def test_kept_transaction(db: Backend) -> None:
    with suppress(LookupError):
        async with db.begin() as kept:
            await done(db.execute(kept, "select 1"))
            raise LookupError
    with suppress(Exception):  # a session begins another transaction, and the others refuse the call
        await done(db.Outbox().add(kept, EVENT))
    if db.orm:
        await done(kept.close())
    assert db.database.run(ROWS) == []


@pytest.mark.parametrize("db", SQLALCHEMY, indirect=True)
@pytest.mark.parametrize(("scope", "first_call"), [("begin", False), ("begin_nested", False), ("begin_nested", True)])
async def test_call_during_the_rollback(db: Backend, scope: str, first_call: bool) -> None:
    """A sibling of the call has raised. The connection's next commit must not include the task."""
    outbox, engine = db.Outbox(), db.engine()
    if not first_call:
        async with engine.connect() as earlier:
            await outbox.add(earlier, EVENT)
    async with AsyncSession(engine) if db.orm else engine.connect() as tx:

        async def enqueue() -> None:
            await outbox.add_task(tx, Task("T"))

        if scope == "begin_nested":
            await tx.execute(text("select 1"))
        with suppress(LookupError):
            async with getattr(tx, scope)():
                await tx.execute(text("select 1"))
                running = asyncio.ensure_future(enqueue())  # starts once the ROLLBACK has been sent
                raise LookupError
        [error] = await asyncio.gather(running, return_exceptions=True)
        await tx.execute(text("select 1"))
        await tx.commit()
    assert db.database.run(ROWS) == []
    assert isinstance(error, NoTransactionError)


@pytest.mark.parametrize("autocommit", [False, True])
def test_another_thread_rolls_back(postgres: Database, autocommit: bool) -> None:
    """Of the synchronous connections, only psycopg's can be shared by threads."""
    with postgres.connect(autocommit=autocommit) as conn, ThreadPoolExecutor() as threads:
        conn.execute("begin" if autocommit else "select 1")
        lock = conn.lock

        class Overtaken:
            def __enter__(self) -> None:
                conn.lock = lock
                threads.submit(conn.rollback).result()
                lock.acquire()

            def __exit__(self, *_: object) -> None:
                lock.release()

        conn.lock = Overtaken()
        with pytest.raises(NoTransactionError):
            Outbox().add(conn, EVENT)
    assert postgres.run(ROWS) == []


def test_deadlock_rolls_back_an_autocommit_connection(mysql: Database) -> None:
    mysql.run("insert into orders values (1, 'new'), (2, 'new'), (3, 'new')")
    with mysql.connect(autocommit=True) as victim, mysql.connect() as other, ThreadPoolExecutor() as threads:
        victim.begin()
        victim.query("update orders set status = 'a' where id = 1")
        other.query("update orders set status = 'b' where id = 2")
        other.query("update orders set status = 'b' where id = 3")  # the smaller transaction is the victim
        blocked = threads.submit(other.query, "update orders set status = 'b' where id = 1")
        with pytest.raises(pymysql.OperationalError, match="Deadlock"):
            victim.query("update orders set status = 'a' where id = 2")
        blocked.result()
        with pytest.raises(NoTransactionError):
            Outbox().add(victim, EVENT)
    assert mysql.run(ROWS) == []
