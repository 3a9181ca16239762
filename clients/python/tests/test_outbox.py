"""Enqueueing on real servers, with every driver."""

import asyncio
import gc
from contextlib import suppress
from datetime import UTC, datetime, timedelta, timezone

import psycopg
import pytest
from django.db import connection, transaction
from sqlalchemy import String, create_engine, event, text
from sqlalchemy.ext.asyncio import create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column, scoped_session, sessionmaker

from backends import ASYNC, SESSIONS, Backend, Django, done
from outrider import (
    AsyncInbox,
    AsyncOutbox,
    ConfigurationError,
    Event,
    MissingTableError,
    NotAwaitedError,
    NoTransactionError,
    Outbox,
    Task,
    ValidationError,
)
from outrider.testing import assert_enqueued, read_events
from servers import Database, new_database

PLACED = Event("order", 42, "OrderPlaced", {"total": 7})
AWKWARD = "김 🎉 \\n \\\\x41 'a' \"b\" %s %(x)s $1 ? :name"
TRACE = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
INSERT_ORDER = "insert into orders values (1, 'new')"

never_awaited = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")


def counts(database):
    [row] = database.run("select (select count(*) from orders), (select count(*) from outbox_events)")
    return row


async def test_all_fields_arrive_unchanged(db):
    outbox, at = db.Outbox(), datetime(2031, 2, 3, 4, 5, 6, 789, timezone(timedelta(hours=9)))
    events = [
        Event(AWKWARD, AWKWARD, AWKWARD, AWKWARD, key=AWKWARD, headers={AWKWARD: AWKWARD}, available_at=at),
        Event("a", 1, "Binary", bytes(range(256)), content_type="application/octet-stream", unordered=True),
        Event("a", 1, "Json", {"text": AWKWARD}, schema_version=2, traceparent=TRACE, delay=timedelta(hours=5)),
        Event("a", 1, "Empty", b""),
        Event("a", 1, "Null"),
    ]
    async with db.begin() as tx:
        ids = await done(outbox.add_all(tx, events))
        ids += [await done(outbox.add(tx, e)) for e in events]
        assert await done(outbox.add_all(tx, [])) == []
        stored = await done(db.read_events(outbox, tx))
        assert counts(db.database) == (0, 0)
    assert counts(db.database) == (0, 10)
    assert [e.id for e in stored] == ids == sorted(ids)
    for first, binary, json, empty, null in (stored[:5], stored[5:]):
        assert {first.aggregate_type, first.aggregate_id, first.type, first.key, first.body.decode()} == {AWKWARD}
        assert (first.headers, first.available_at) == ({AWKWARD: AWKWARD}, at)
        assert (binary.payload, binary.key, binary.content_type) == (
            bytes(range(256)),
            None,
            "application/octet-stream",
        )
        assert (json.payload, json.key) == ({"text": AWKWARD}, "1")
        assert json.headers == {"schema_version": "2", "traceparent": TRACE}
        assert timedelta(hours=4) < json.available_at - datetime.now(UTC) <= timedelta(hours=5)
        assert (empty.body, null.body, null.available_at) == (b"", None, None)


async def test_rollback_discards_the_event(db):
    with pytest.raises(ZeroDivisionError):  # noqa: PT012
        async with db.begin() as tx:
            await done(db.Outbox().add(tx, PLACED))
            raise ZeroDivisionError
    assert counts(db.database) == (0, 0)


async def test_unique_tasks_are_counted(db):
    outbox = db.Outbox()
    async with db.begin() as tx:
        assert await done(outbox.add_task(tx, Task("Mail", {"to": AWKWARD}, unique_key=1, once=True))) is True
        assert await done(outbox.add_task(tx, Task("Mail", unique_key=1))) is False
        assert await done(outbox.add_tasks(tx, [Task("Mail", unique_key=k) for k in (1, 2, 2, None)])) == 2
        assert await done(outbox.add_tasks(tx, [Task("Mail"), Task("Mail")])) == 2
        tasks = await done(db.read_tasks(outbox, tx))
    assert [t.unique_key for t in tasks] == ["1", "2", None, None, None]
    assert assert_enqueued(tasks, "Mail", payload={"to": AWKWARD}).once


async def test_refusal_leaves_the_transaction_usable(db):
    outbox = db.Outbox()
    async with db.begin() as tx:
        await done(db.execute(tx, INSERT_ORDER))
        with pytest.raises(ValidationError, match=r"item 1: headers\['Type'\] is reserved"):
            await done(outbox.add_all(tx, [PLACED, Event("a", 1, "T", headers={"Type": "x"})]))
        await done(outbox.add(tx, PLACED))
    assert counts(db.database) == (1, 1)


async def test_autocommit_is_refused(db):
    async with db.begin(autocommit=True) as tx:
        with pytest.raises(NoTransactionError):
            await done(db.Outbox().add(tx, PLACED))
        with pytest.raises(NoTransactionError):
            await done(db.Inbox().once(tx, "c", "1", pytest.fail))
        assert await done(db.read_events(db.Outbox(), tx)) == []


async def test_missing_table_names_the_command(db):
    outbox, inbox = db.Outbox(schema="absent"), db.Inbox(schema="absent")
    for call, flags in (
        (lambda tx: outbox.add(tx, PLACED), ""),
        (lambda tx: outbox.add_task(tx, Task("T")), " --set tasks"),
        (lambda tx: inbox.once(tx, "c", "1", pytest.fail), " --set inbox"),
    ):
        command = "sql --format django .*" if isinstance(db, Django) else f"up{flags}"
        events = "" if flags else "only with the option to.*"
        with pytest.raises(MissingTableError, match=f"{events}outrider migrate {command} --schema absent"):
            async with db.begin() as tx:
                await done(call(tx))


async def test_schema_with_placeholder_characters(db):
    schema = f"{db.database.parts['database']} %s 5% ? $1 :a"
    postgres = db.database.server == "postgres"
    quoted = f'"{schema}"' if postgres else f"`{schema}`"
    like = "(like {} including all)" if postgres else "like {}"
    tables = [f"create table {quoted}.{t} {like.format(t)}" for t in ("outbox_tasks", "inbox_events")]
    db.database.run(f"create schema {quoted}", *tables)
    try:
        outbox = db.Outbox(schema=schema)
        async with db.begin() as tx:
            await done(db.Inbox(schema=schema).once(tx, "c", "1", lambda: outbox.add_task(tx, Task("T"))))
            assert len(await done(db.read_tasks(outbox, tx))) == 1
        assert db.database.run(f"select event_id from {quoted}.inbox_events") == [("1",)]
    finally:
        db.database.run(f"drop schema {quoted}" + (" cascade" if postgres else ""))


@pytest.mark.parametrize("db", ["connection-asyncpg"], indirect=True)
async def test_batch_beyond_asyncpg_parameter_limit(db):
    async with db.begin() as tx:
        await db.Outbox().add_all(tx, [PLACED] * 6554)
    assert counts(db.database) == (0, 6554)


@pytest.mark.parametrize("db", ["pymysql", "django-mysql", "connection-aiomysql", "connection-asyncmy"], indirect=True)
async def test_no_backslash_escapes_mode(db):
    outbox, payload = db.Outbox(), AWKWARD.encode() + bytes(range(256))
    async with db.begin() as tx:
        await done(db.execute(tx, "set sql_mode = concat(@@sql_mode, ',NO_BACKSLASH_ESCAPES')"))
        event_id = await done(
            outbox.add(tx, Event("a", AWKWARD, "T", payload, id="5c5c5c5c-2727-7000-8000-000a0d1a2200"))
        )
        [stored] = await done(db.read_events(outbox, tx))
        await done(db.execute(tx, "set sql_mode = default"))
    assert (stored.id, stored.aggregate_id, stored.body) == (event_id, AWKWARD, payload)


@pytest.fixture(scope="module")
def json_database(databases):
    if "postgres" not in databases:
        pytest.skip("OUTRIDER_TEST_POSTGRES is not set")
    with new_database("postgres") as database:
        database.migrate("--payload", "json")
        yield database


@pytest.mark.parametrize("db", ["psycopg", "connection-asyncpg"], indirect=True)
async def test_json_column(db, json_database):
    db.database, outbox, body = json_database, db.Outbox(payload_column="json"), b'{"b": 1.0,  "a": "\\\\"}'
    async with db.begin() as tx:
        await done(outbox.add(tx, Event("a", 1, "T", body)))
        assert (await done(db.read_events(outbox, tx)))[-1].body == body
    with pytest.raises(ConfigurationError, match="payload_column"):
        async with db.begin() as tx:
            await done(db.Outbox().add(tx, PLACED))


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[int] = mapped_column(primary_key=True)
    status: Mapped[str] = mapped_column(String(20))


@pytest.mark.parametrize("db", SESSIONS, indirect=True)
async def test_session_locks_the_aggregate_before_the_event(db):
    db.database.run(INSERT_ORDER)
    statements = []
    async with db.begin() as session:
        order = await done(session.get(Order, 1))
        event.listen(session.get_bind(), "before_cursor_execute", lambda *args: statements.append(args[2].split()[0]))
        order.status = "paid"
        await done(db.Outbox().add_all(session, [PLACED, PLACED]))
    assert statements == ["UPDATE", "INSERT"]


@pytest.mark.parametrize("db", ["session-psycopg"], indirect=True)
async def test_after_flush_listener(db):
    async with db.begin() as session:
        event.listen(session, "after_flush", lambda s, _: db.Outbox().add(s.connection(), PLACED))
        session.add(Order(id=1, status="new"))
    assert counts(db.database) == (1, 1)


@never_awaited
@pytest.mark.parametrize("db", ASYNC, indirect=True)
async def test_missing_await_prevents_the_commit(db):
    for call in (lambda tx: db.Outbox().add(tx, PLACED), lambda tx: db.Inbox().once(tx, "c", "1", pytest.fail)):
        with pytest.raises(NotAwaitedError):  # noqa: PT012
            async with db.begin() as tx:
                await db.execute(tx, INSERT_ORDER)
                kept = call(tx)
        kept.close()
        assert counts(db.database) == (0, 0)


@never_awaited
async def test_psycopg_connection_is_usable_after_a_missing_await(postgres):
    outbox = AsyncOutbox()
    async with await psycopg.AsyncConnection.connect(postgres.url, autocommit=True) as conn:
        with pytest.raises(NotAwaitedError):  # noqa: PT012
            async with conn.transaction():
                await conn.execute(INSERT_ORDER)
                outbox.add(conn, PLACED)
        async with conn.transaction():
            await outbox.add(conn, PLACED)
    assert counts(postgres) == (0, 1)


@never_awaited
async def test_pooled_connection_is_clean_after_a_missing_await(postgres):
    outbox, engine = AsyncOutbox(), create_async_engine(postgres.sqlalchemy_url("asyncpg"), pool_size=1)
    async with engine.connect() as conn:
        await conn.execute(text(INSERT_ORDER))
        outbox.add(conn, PLACED)
        with pytest.raises(NotAwaitedError):
            await conn.commit()
    async with engine.begin() as conn:
        await outbox.add(conn, PLACED)
    await engine.dispose()
    gc.collect()
    assert counts(postgres) == (0, 1)


@pytest.mark.parametrize("db", ASYNC, indirect=True)
async def test_call_does_not_continue_in_the_next_transaction(db):
    for call in (lambda tx: db.Outbox().add(tx, PLACED), lambda tx: db.Inbox().once(tx, "c", "1", pytest.fail)):
        with suppress(NotAwaitedError):
            async with db.begin() as tx:
                await db.execute(tx, INSERT_ORDER)
                late = call(tx)
                await tx.rollback()
        with pytest.raises(NoTransactionError if db.driver else (NoTransactionError, psycopg.OperationalError)):
            await late
        assert counts(db.database) == (0, 0)


@pytest.mark.parametrize("db", [name for name in ASYNC if name != "psycopg-async"], indirect=True)
async def test_call_does_not_outlive_its_savepoint(db: Backend) -> None:
    async with db.begin() as tx:
        await db.execute(tx, INSERT_ORDER)
        savepoint = await tx.begin_nested()
        late = db.Outbox().add(tx, PLACED)
        await savepoint.rollback()
        with pytest.raises(NoTransactionError):
            await late
    assert counts(db.database) == (1, 0)


async def test_savepoint_rollback_after_a_sibling_raises(postgres: Database) -> None:
    async with await psycopg.AsyncConnection.connect(postgres.url) as conn:
        await conn.execute(INSERT_ORDER)
        async with conn.transaction():
            running = asyncio.ensure_future(AsyncOutbox().add_all(conn, [Event("a", 1, "T", bytes(1 << 20))] * 9))
            await asyncio.sleep(0)  # the first of two statements takes the connection's lock
            raise psycopg.Rollback
        with pytest.raises(NoTransactionError):
            await running
    assert counts(postgres) == (1, 0)


@pytest.mark.parametrize("db", ASYNC, indirect=True)
async def test_row_is_fixed_by_the_call(db: Backend) -> None:
    outbox, payload, headers = db.Outbox(), {"items": [1]}, {"tenant": "a"}
    async with db.begin() as tx:
        call = outbox.add_task(tx, Task("T", payload, headers=headers))
        payload["items"].append(2)
        headers["tenant"] = "b"
        await call
        [task] = await db.read_tasks(outbox, tx)
    assert (task.payload, task.headers) == ({"items": [1]}, {"tenant": "a"})


@never_awaited
async def test_derived_engine(postgres: Database) -> None:
    outbox, engine = AsyncOutbox(), create_async_engine(postgres.sqlalchemy_url("asyncpg"))
    derived = engine.execution_options(isolation_level="SERIALIZABLE")
    async with derived.begin() as conn:
        await outbox.add(conn, PLACED)
    with pytest.raises(NotAwaitedError):
        async with derived.begin() as conn:
            outbox.add(conn, PLACED)
    await engine.dispose()
    assert counts(postgres) == (0, 1)


@pytest.mark.parametrize("autocommit", [False, True])
@pytest.mark.parametrize("case", ["batch", "inbox", "late"])
async def test_rollback_after_a_sibling_raises(postgres, autocommit, case):
    outbox, large = AsyncOutbox(), Event("a", 1, "T", bytes(1 << 20))

    async def enqueue(conn):
        if case == "batch":
            await outbox.add_all(conn, [large] * 9)
        elif case == "inbox":
            await AsyncInbox().once(conn, "c", "1", lambda: conn.execute(INSERT_ORDER))
        else:
            await conn.execute("select pg_sleep(0.05)")  # the ROLLBACK waits for the connection's lock
            await outbox.add(conn, PLACED)

    async def fail():
        raise LookupError

    async with await psycopg.AsyncConnection.connect(postgres.url, autocommit=autocommit) as conn:
        with suppress(LookupError):
            async with conn.transaction():
                running = asyncio.ensure_future(enqueue(conn))
                await asyncio.gather(running, fail())
        with pytest.raises(NoTransactionError):
            await running
        await conn.commit()
    assert counts(postgres) == (0, 0)
    assert postgres.run("select * from inbox_events") == []


async def test_wrong_kind_of_transaction(postgres):
    async with await psycopg.AsyncConnection.connect(postgres.url) as conn:
        with pytest.raises(TypeError, match="use AsyncOutbox"):
            Outbox().add(conn, PLACED)
    with postgres.connect() as conn, pytest.raises(TypeError, match="use Outbox"):
        AsyncOutbox().add(conn, PLACED)
    for tx in (None, create_engine(postgres.sqlalchemy_url("psycopg"))):
        with pytest.raises(TypeError, match="is not a transaction"):
            Outbox().add(tx, PLACED)


def test_explicit_transaction_on_an_autocommit_connection(postgres, mysql):
    with postgres.connect(autocommit=True, cursor_factory=psycopg.RawCursor) as conn, conn.transaction():
        Outbox().add(conn, PLACED)
    with mysql.connect(autocommit=True) as conn:
        conn.begin()
        Outbox().add(conn, PLACED)
        conn.commit()
        with pytest.raises(NoTransactionError):
            Outbox().add(conn, PLACED)
    assert counts(postgres) == counts(mysql) == (0, 1)


def test_pipeline_mode_is_refused(postgres):
    with postgres.connect() as conn, conn.pipeline(), pytest.raises(ConfigurationError, match="pipeline"):
        Outbox().add(conn, PLACED)


def test_proxies(postgres):
    outbox, engine = Outbox(), create_engine(postgres.sqlalchemy_url("psycopg"))
    with transaction.atomic():
        outbox.add(connection, PLACED)
    session = scoped_session(sessionmaker(engine))
    outbox.add(session, PLACED)
    assert len(read_events(outbox, session)) == 2
    session.remove()
    engine.dispose()
    assert counts(postgres) == (0, 1)
