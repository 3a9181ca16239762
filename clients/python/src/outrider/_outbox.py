"""Enqueueing in the caller's transaction."""

from collections.abc import Callable, Coroutine, Iterable
from datetime import datetime, timedelta
from typing import Any, Literal, TypeVar
from uuid import UUID

from ._batches import Addition, Batches, BatchStatus, new_batch, new_members
from ._changes import Call, Change
from ._drivers import async_driver, driver, guarded, transaction
from ._drivers.base import AsyncDriver
from ._errors import ConfigurationError
from ._lookup import Lookup, TaskStatus, lookup_id, status_query, to_status
from ._messages import LARGEST_KEY, Event, Limits, Task
from ._rows import Row, RowBuilder, batch_text
from ._sql import InsertBuilder, Syntax, Table
from ._steps import Steps, run, run_async
from ._unique import insert_tasks

_T = TypeVar("_T")


class BaseOutbox:
    def __init__(
        self,
        *,
        schema: str | None = None,
        payload_column: Literal["bytea", "json"] = "bytea",
        limits: Limits | None = None,
    ) -> None:
        """Create an outbox. It holds no connection, and threads can share it.

        schema is the PostgreSQL schema or MySQL database of the tables; the default is the connection's.
        payload_column is the type that the migration gave the payload column on PostgreSQL.
        """
        if payload_column not in ("bytea", "json"):
            raise ConfigurationError('payload_column must be "bytea" or "json"')
        self._limits = limits or Limits()
        self._json_only = payload_column == "json"
        self._rows = RowBuilder(self._limits, self._json_only)
        self._events = InsertBuilder(Table(schema, "outbox_events", "stream"), payload_column)
        self._tasks = InsertBuilder(Table(schema, "outbox_tasks", "tasks"), payload_column)
        self._batches = Batches(self._tasks)

    def _change(self, call: Call, task: Task) -> Change:
        return Change(self._tasks, call, self._rows.keyed_task(task))

    def _check_dialect(self, syntax: Syntax) -> None:
        if syntax is Syntax.MYSQL:
            if self._json_only:
                raise ConfigurationError('payload_column="json" is supported on PostgreSQL only')
            if self._limits.max_type is None or self._limits.max_type > LARGEST_KEY:
                raise ConfigurationError(f"max_type must be at most {LARGEST_KEY}, the column size on MySQL")


class Outbox(BaseOutbox):
    """Writes events and tasks in the caller's transaction, and never commits it.

    tx is a psycopg or PyMySQL connection, a SQLAlchemy Session or Connection, or django.db.connection.
    Change or lock the aggregate's row before you add its event; a Session is flushed for you.
    After a ValidationError the transaction is still usable. After a database error, roll back.
    """

    def add(self, tx: object, event: Event) -> str:
        """Enqueue an event, and return its ID."""
        rows = self._rows.events((event,))
        self._write(tx, self._events, rows)
        return rows[0].id

    def add_all(self, tx: object, events: Iterable[Event]) -> list[str]:
        """Enqueue events in order, and return their IDs. If one is invalid, none is written."""
        rows = self._rows.events(events)
        self._write(tx, self._events, rows)
        return [row.id for row in rows]

    def add_task(self, tx: object, task: Task) -> bool:
        """Enqueue a task. Return False if a task has its type and unique key, and is not being canceled."""
        return self._write(tx, self._tasks, self._rows.tasks((task,))) == 1

    def add_tasks(self, tx: object, tasks: Iterable[Task]) -> int:
        """Enqueue tasks, and return how many were not duplicates. If one is invalid, none is written."""
        return self._write(tx, self._tasks, self._rows.tasks(tasks))

    def cancel_task(self, tx: object, task_type: str, unique_key: str | int | UUID) -> bool:
        """Discard a waiting or failed task, and free its key. Return False if there is none.

        A running task is left alone, unless it has a replacement: then the worker asks the handler to stop,
        and discards the replacement. A failed task is found only with the privilege of find_task_by_key.
        """
        return self._apply(tx, self._change("cancel", Task(task_type, unique_key=unique_key)))

    def stop_task_by_key(self, tx: object, task_type: str, unique_key: str | int | UUID) -> bool:
        """Like cancel_task, but also ask a running task to stop, without waiting for it.

        The handler is not interrupted, even if it is async: it must check TaskRequest.canceled.
        If it then fails, the task is canceled; if it succeeds, the task is complete.
        Return False if no waiting, running or failed task has the type and unique key.
        """
        return self._apply(tx, self._change("stop", Task(task_type, unique_key=unique_key)))

    def stop_task(self, tx: object, task_id: str | UUID) -> bool:
        """Like stop_task_by_key, for the task that find_task returns. It also needs that call's privilege."""
        return self._apply(tx, Change(self._tasks, "stop", lookup_id(task_id)))

    def move_task(
        self,
        tx: object,
        task_type: str,
        unique_key: str | int | UUID,
        *,
        delay: timedelta | None = None,
        available_at: datetime | None = None,
    ) -> bool:
        """Set the time of a waiting task or a replacement, by default to now. Return False if there is none."""
        task = Task(task_type, unique_key=unique_key, delay=delay, available_at=available_at)
        return self._apply(tx, self._change("move", task))

    def replace_task(self, tx: object, task: Task) -> bool:
        """Enqueue a task in place of the one with its type and unique key, or after it if that one is running.

        Return False only if a finished task with once holds the key.
        """
        return self._apply(tx, self._change("replace", task))

    def find_task(self, db: object, task_id: str | UUID) -> TaskStatus | None:
        """Return the status of the task with an ID, or of the newest one if several have it.

        Return None if task_id is not a UUID, or if there is no such task, as after retention has deleted it
        or replace_task has overwritten it. db is like tx, but needs no transaction and is not flushed.
        Its user needs the privilege that outrider migrate grants --with task-lookup prints.
        """
        checked = lookup_id(task_id)
        return None if checked is None else self._find(db, checked)

    def find_task_by_key(self, db: object, task_type: str, unique_key: str | int | UUID) -> TaskStatus | None:
        """Like find_task, for the task that holds a type and unique key.

        A task holds its key while it waits or runs, and with once also afterwards. If no task holds the key,
        and the newest task that had it has failed, return that task.
        """
        return self._find(db, self._rows.keyed_task(Task(task_type, unique_key=unique_key)))

    def add_batch(
        self, tx: object, name: str, tasks: Iterable[Task], *, then: Task | None = None, parent: str | None = None
    ) -> int:
        """Create a batch whose members are tasks, and return how many were added.

        then is enqueued once, when every member has completed. It cannot have a unique key, a member key or a time.
        A batch without members completes after the commit. parent makes then a member of another batch, which must be
        open; if that one is canceled, nothing is added.

        Raise BatchExistsError if the name is in use, BatchClosedError for the parent, or UniqueKeyTakenError.
        The calls for batches need the privileges that outrider migrate grants --with batches prints.
        """
        return self._add_members(tx, new_batch(self._rows, name, tasks, then, parent))

    def add_to_batch(self, tx: object, name: str, tasks: Iterable[Task]) -> int:
        """Add members to an open batch, and return how many were new. Nothing is added to a canceled batch.

        A member's handler can call it before it returns. That handler can run twice, so each task needs a member_key.
        The batch is locked until the transaction ends. Raise BatchClosedError or UniqueKeyTakenError.
        """
        return self._add_members(tx, new_members(self._rows, name, tasks))

    def cancel_batch(self, tx: object, name: str) -> bool:
        """Cancel a batch, the task that follows it and later additions, and ask the running members to stop.

        For a completed batch, it is stop_task for the task that follows. Return False if there was nothing to cancel.
        """
        return self._cancel_batch(tx, batch_text("name", name))

    def find_batch(self, db: object, name: str) -> BatchStatus | None:
        """Count a batch's members by state, or return None if there is no such batch. It needs no transaction."""
        return self._find_batch(db, batch_text("name", name))

    def _add_members(self, tx: object, addition: Addition) -> int:
        return self._run(tx, lambda syntax: self._batches.add(syntax, addition), self._batches.explain)

    def _cancel_batch(self, tx: object, name: str) -> bool:
        return self._run(tx, lambda syntax: self._batches.cancel(syntax, name), self._batches.explain)

    def _find_batch(self, db: object, name: str) -> BatchStatus | None:
        conn = driver(db)
        try:
            return run(conn, self._batches.find(conn.syntax, name))
        except Exception as error:
            self._batches.explain(error)
            raise

    def _find(self, db: object, lookup: Lookup) -> TaskStatus | None:
        conn, table = driver(db), self._tasks.table
        try:
            return to_status(conn.query(*status_query(table, conn.syntax, lookup)))
        except Exception as error:
            table.explain_lookup(error)
            raise

    def _apply(self, tx: object, change: Change) -> bool:
        return self._run(tx, change.steps, change.explain)

    def _run(self, tx: object, steps: Callable[[Syntax], Steps[_T]], explain: Callable[[Exception], None]) -> _T:
        db = transaction(tx)
        self._check_dialect(db.syntax)
        db.flush()
        try:
            return run(db, steps(db.syntax))
        except Exception as error:
            explain(error)
            raise

    def _write(self, tx: object, builder: InsertBuilder, rows: list[Row]) -> int:
        db = transaction(tx)
        self._check_dialect(db.syntax)
        db.flush()
        added = 0
        try:
            if builder is self._tasks:
                return run(db, insert_tasks(db.syntax, builder, rows))
            for insert in builder.statements(db.syntax, rows):
                added += insert.added(db.execute(insert.sql, insert.args))
        except Exception as error:
            builder.table.explain(error)
            raise
        return added


class AsyncOutbox(BaseOutbox):
    """Outbox for psycopg's AsyncConnection, and SQLAlchemy's AsyncSession and AsyncConnection.

    Await each call before you use tx again. Otherwise the transaction raises NotAwaitedError and does not commit.
    """

    # These are not "async def", because validation and the commit guard must run even if the call is not awaited.

    def add(self, tx: object, event: Event) -> Coroutine[Any, Any, str]:
        """See Outbox.add."""
        rows = self._rows.events((event,))
        return self._write(tx, self._events, rows, lambda _: rows[0].id)

    def add_all(self, tx: object, events: Iterable[Event]) -> Coroutine[Any, Any, list[str]]:
        """See Outbox.add_all."""
        rows = self._rows.events(events)
        return self._write(tx, self._events, rows, lambda _: [row.id for row in rows])

    def add_task(self, tx: object, task: Task) -> Coroutine[Any, Any, bool]:
        """See Outbox.add_task."""
        return self._write(tx, self._tasks, self._rows.tasks((task,)), bool)

    def add_tasks(self, tx: object, tasks: Iterable[Task]) -> Coroutine[Any, Any, int]:
        """See Outbox.add_tasks."""
        return self._write(tx, self._tasks, self._rows.tasks(tasks), int)

    def cancel_task(self, tx: object, task_type: str, unique_key: str | int | UUID) -> Coroutine[Any, Any, bool]:
        """See Outbox.cancel_task."""
        return self._apply(tx, self._change("cancel", Task(task_type, unique_key=unique_key)))

    def stop_task_by_key(self, tx: object, task_type: str, unique_key: str | int | UUID) -> Coroutine[Any, Any, bool]:
        """See Outbox.stop_task_by_key."""
        return self._apply(tx, self._change("stop", Task(task_type, unique_key=unique_key)))

    def stop_task(self, tx: object, task_id: str | UUID) -> Coroutine[Any, Any, bool]:
        """See Outbox.stop_task."""
        return self._apply(tx, Change(self._tasks, "stop", lookup_id(task_id)))

    def move_task(
        self,
        tx: object,
        task_type: str,
        unique_key: str | int | UUID,
        *,
        delay: timedelta | None = None,
        available_at: datetime | None = None,
    ) -> Coroutine[Any, Any, bool]:
        """See Outbox.move_task."""
        task = Task(task_type, unique_key=unique_key, delay=delay, available_at=available_at)
        return self._apply(tx, self._change("move", task))

    def replace_task(self, tx: object, task: Task) -> Coroutine[Any, Any, bool]:
        """See Outbox.replace_task."""
        return self._apply(tx, self._change("replace", task))

    def add_batch(
        self, tx: object, name: str, tasks: Iterable[Task], *, then: Task | None = None, parent: str | None = None
    ) -> Coroutine[Any, Any, int]:
        """See Outbox.add_batch."""
        return self._add_members(tx, new_batch(self._rows, name, tasks, then, parent))

    def add_to_batch(self, tx: object, name: str, tasks: Iterable[Task]) -> Coroutine[Any, Any, int]:
        """See Outbox.add_to_batch."""
        return self._add_members(tx, new_members(self._rows, name, tasks))

    def cancel_batch(self, tx: object, name: str) -> Coroutine[Any, Any, bool]:
        """See Outbox.cancel_batch."""
        return self._cancel_batch(tx, batch_text("name", name))

    # A lookup writes nothing, so it needs no commit guard.

    async def find_batch(self, db: object, name: str) -> BatchStatus | None:
        """See Outbox.find_batch."""
        return await self._find_batch(db, batch_text("name", name))

    async def find_task(self, db: object, task_id: str | UUID) -> TaskStatus | None:
        """See Outbox.find_task."""
        checked = lookup_id(task_id)
        return None if checked is None else await self._find(db, checked)

    async def find_task_by_key(self, db: object, task_type: str, unique_key: str | int | UUID) -> TaskStatus | None:
        """See Outbox.find_task_by_key."""
        return await self._find(db, self._rows.keyed_task(Task(task_type, unique_key=unique_key)))

    async def _find(self, db: object, lookup: Lookup) -> TaskStatus | None:
        conn, table = async_driver(db), self._tasks.table
        await conn.open()
        try:
            return to_status(await conn.query(*status_query(table, conn.syntax, lookup)))
        except Exception as error:
            table.explain_lookup(error)
            raise

    async def _find_batch(self, db: object, name: str) -> BatchStatus | None:
        conn = async_driver(db)
        await conn.open()
        try:
            return await run_async(conn, self._batches.find(conn.syntax, name))
        except Exception as error:
            self._batches.explain(error)
            raise

    def _add_members(self, tx: object, addition: Addition) -> Coroutine[Any, Any, int]:
        return self._run(tx, lambda syntax: self._batches.add(syntax, addition), self._batches.explain)

    def _cancel_batch(self, tx: object, name: str) -> Coroutine[Any, Any, bool]:
        return self._run(tx, lambda syntax: self._batches.cancel(syntax, name), self._batches.explain)

    def _apply(self, tx: object, change: Change) -> Coroutine[Any, Any, bool]:
        return self._run(tx, change.steps, change.explain)

    def _run(
        self, tx: object, steps: Callable[[Syntax], Steps[_T]], explain: Callable[[Exception], None]
    ) -> Coroutine[Any, Any, _T]:
        async def apply(db: AsyncDriver) -> _T:
            self._check_dialect(db.syntax)
            await db.flush()
            try:
                return await run_async(db, steps(db.syntax))
            except Exception as error:
                explain(error)
                raise

        return guarded(tx, apply)

    def _write(
        self, tx: object, builder: InsertBuilder, rows: list[Row], result: Callable[[int], _T]
    ) -> Coroutine[Any, Any, _T]:
        async def write(db: AsyncDriver) -> _T:
            self._check_dialect(db.syntax)
            await db.flush()
            added = 0
            try:
                if builder is self._tasks:
                    added = await run_async(db, insert_tasks(db.syntax, builder, rows))
                else:
                    for insert in builder.statements(db.syntax, rows):
                        added += insert.added(await db.execute(insert.sql, insert.args))
            except Exception as error:
                builder.table.explain(error)
                raise
            return result(added)

        return guarded(tx, write)
