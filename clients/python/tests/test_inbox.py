"""The inbox on real servers, with every driver."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from django.db import connection, transaction

from backends import SESSIONS, done
from outrider import Inbox
from test_outbox import Order


def state(database):
    return database.run("select id from orders order by id"), database.run("select event_id from inbox_events")


async def test_event_is_handled_once_per_consumer(db):
    inbox, calls = db.Inbox(), []
    for expected in (True, False):
        async with db.begin() as tx:
            assert await done(inbox.once(tx, "billing", "1", lambda: calls.append("billing"))) is expected
            assert await done(inbox.once(tx, "mail", "1", lambda: calls.append("mail"))) is expected
    async with db.begin() as tx:
        await done(inbox.forget(tx, "mail", "1"))
        assert await done(inbox.once(tx, "mail", "1", lambda: calls.append("replay")))
    assert calls == ["billing", "mail", "replay"]


async def test_failed_work_does_not_hide_a_conflict(db, monkeypatch):
    """The statement after the work imitates Galera's report of an aborted transaction."""
    monkeypatch.setattr("outrider._inbox._PROBE", "signal sqlstate '40001' set mysql_errno = 1213")
    async with db.begin() as tx:
        with pytest.raises(Exception, match="division" if db.database.server == "postgres" else "1213"):
            await done(db.Inbox().once(tx, "c", "1", lambda: 1 / 0))


async def test_caught_error_undoes_the_work_and_the_record(db):
    async with db.begin() as tx:

        def fail():
            db.execute(tx, "insert into orders values (2, 'partial')")
            raise ZeroDivisionError

        async def fail_async():
            await db.execute(tx, "insert into orders values (2, 'partial')")
            raise ZeroDivisionError

        await done(db.execute(tx, "insert into orders values (1, 'kept')"))
        with pytest.raises(ZeroDivisionError):
            await done(db.Inbox().once(tx, "c", "1", fail_async if db.is_async else fail))
        with pytest.raises(Exception, match=r"(?i)duplicate"):
            await done(db.Inbox().once(tx, "c", "2", lambda: db.execute(tx, "insert into orders values (1, 'x')")))
    assert state(db.database) == ([(1,)], [])


@pytest.mark.parametrize("db", SESSIONS, indirect=True)
async def test_failed_flush_does_not_count_as_handled(db):
    db.database.run("insert into orders values (1, 'new')")
    async with db.begin() as session:
        with pytest.raises(Exception, match=r"(?i)duplicate"):
            await done(db.Inbox().once(session, "c", "1", lambda: session.add(Order(id=1, status="x"))))
        await done(db.Inbox().once(session, "c", "2", lambda: session.add(Order(id=2, status="x"))))
    assert state(db.database) == ([(1,), (2,)], [("2",)])


def test_async_work_is_refused_by_the_synchronous_inbox(postgres):
    async def work():
        pass

    with postgres.connect() as conn, pytest.raises(TypeError, match="AsyncInbox"):
        Inbox().once(conn, "c", "1", work)
    assert state(postgres) == ([], [])


def test_result_instead_of_a_function_is_refused_for_a_duplicate(postgres):
    with postgres.connect() as conn:
        Inbox().once(conn, "c", "1", lambda: None)
        with pytest.raises(TypeError, match="must be a function"):
            Inbox().once(conn, "c", "1", None)


def test_work_that_django_rolls_back_is_not_reported_as_handled(postgres):
    with transaction.atomic(), pytest.raises(transaction.TransactionManagementError):
        Inbox().once(connection, "c", "1", lambda: transaction.set_rollback(True))
    assert state(postgres) == ([], [])


@pytest.mark.parametrize("server", ["postgres", "mysql"])
def test_concurrent_copies(request, server):
    database, barrier, calls = request.getfixturevalue(server), threading.Barrier(4, timeout=300), []

    def consume(_):
        with database.connect() as conn:
            barrier.wait()
            handled = Inbox().once(conn, "c", "1", lambda: calls.append(1))
            conn.commit()
            return handled

    with ThreadPoolExecutor(4) as pool:
        assert sorted(pool.map(consume, range(4))) == [False, False, False, True]
    assert calls == [1]
