"""Test support. Only Delivery needs the outrider binary, and the fakes need no database."""

import asyncio
import base64
import json
import os
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, fields, replace
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, TypeVar
from uuid import UUID

from . import _django_tests, _payloads
from ._batches import Addition, BatchStatus
from ._changes import Change
from ._channel import Channel
from ._child import Child
from ._databases import database_url, is_django
from ._drivers import async_driver, driver
from ._embedded import test_deliveries
from ._errors import BatchClosedError, BatchExistsError, UniqueKeyTakenError
from ._failures import SUFFIX, TaskFailure
from ._handlers import Handler, Outcome, TaskRequest
from ._ids import new_id
from ._inbox import AsyncInbox, Inbox, inbox_key, require_callable, run_async_work, run_work
from ._listeners import Listeners
from ._lookup import Lookup, TaskStatus
from ._loops import Wait
from ._messages import Limits, Task
from ._outbox import AsyncOutbox, BaseOutbox, Outbox
from ._rows import Row
from ._sql import EPOCH, InsertBuilder, Syntax, Table
from ._tasks import Tasks
from ._test_loop import ApplicationLoop, wait_in_thread

__all__ = [
    "Delivery",
    "EnqueuedBatch",
    "EnqueuedEvent",
    "EnqueuedTask",
    "FakeAsyncInbox",
    "FakeAsyncOutbox",
    "FakeInbox",
    "FakeOutbox",
    "assert_enqueued",
    "failure_task",
    "read_events",
    "read_events_async",
    "read_tasks",
    "read_tasks_async",
    "run_task",
    "run_task_async",
]

_T = TypeVar("_T")


@dataclass(frozen=True, kw_only=True)
class _Enqueued:
    id: str | None
    """None only if plain SQL on MySQL has left the ID to the relay."""
    type: str
    payload: Any
    """The decoded JSON, or the bytes if the payload is not JSON."""
    body: bytes | None
    content_type: str
    headers: dict[str, str]
    """Includes schema_version and traceparent."""
    available_at: datetime | None


@dataclass(frozen=True, kw_only=True)
class EnqueuedEvent(_Enqueued):
    aggregate_type: str
    aggregate_id: str
    key: str | None
    """The ordering key in effect, or None for an unordered event."""


@dataclass(frozen=True, kw_only=True)
class EnqueuedTask(_Enqueued):
    unique_key: str | None
    once: bool
    group: str | None = None
    priority: int = 0
    batch: str | None = None
    member_key: str | None = None
    failure: TaskFailure | None = None
    """Set only by failure_task."""


@dataclass(kw_only=True)
class EnqueuedBatch:
    """A batch of a fake outbox. Its members are in the outbox's list of tasks."""

    then: EnqueuedTask | None
    parent: str | None
    canceled: bool = False


def _common(values: Sequence[Any]) -> dict[str, Any]:
    row_id, kind, body, content_type, headers, available_at = values
    if body is not None:
        body = body.encode() if isinstance(body, str) else bytes(body)
    is_json = body is not None and "json" in content_type.lower() and _payloads.is_json(body)
    return {
        "id": str(UUID(bytes=row_id)) if isinstance(row_id, bytes) else row_id,
        "type": kind,
        "payload": _payloads.from_json(body) if is_json else body,
        "body": body,
        "content_type": content_type,
        "headers": _payloads.from_json(headers.encode()) if headers else {},
        "available_at": None if available_at is None else EPOCH + timedelta(microseconds=available_at),
    }


def _event(values: Sequence[Any]) -> EnqueuedEvent:
    aggregate_type, aggregate_id, key = values[6:]
    key = aggregate_id if key is None else key or None
    return EnqueuedEvent(**_common(values[:6]), aggregate_type=aggregate_type, aggregate_id=aggregate_id, key=key)


def _task(values: Sequence[Any]) -> EnqueuedTask:
    key, once, group, priority, batch, member_key = values[6:]
    options = {"group": group or None, "priority": priority, "batch": batch, "member_key": member_key}
    return EnqueuedTask(**_common(values[:6]), unique_key=key, once=bool(once), **options)


def _values(row: Row) -> tuple[object, ...]:
    at = datetime.now(UTC) + timedelta(microseconds=row.delay) if row.delay else row.available_at
    micros = None if at is None else (at - EPOCH) // timedelta(microseconds=1)
    return row.id, row.type, row.payload, row.content_type, row.headers, micros


def _recorded_task(row: Row) -> EnqueuedTask:
    return _task((*_values(row), row.unique_key, row.once, row.group, row.priority, row.batch, row.member_key))


def _select(syntax: Syntax, outbox: BaseOutbox, table: Table) -> str:
    kind, rest = "event", "aggregate_type, aggregate_id, event_key"
    where = ""
    if table.migration_set == "tasks":
        kind, rest = "task", "unique_key, unique_kept, group_key, priority, batch, member_key"
        where = " WHERE status <> 'DISCARDED'"
    columns = f"{kind}_id, {kind}_type, payload, content_type, headers, available_at"
    if syntax is not Syntax.MYSQL:  # casts, because drivers decode uuid, json and timestamptz differently
        payload = "payload::text" if outbox._json_only else "payload"
        micros = "(extract(epoch from available_at) * 1000000)::bigint"
        columns = f"{kind}_id::text, {kind}_type, {payload}, content_type, headers::text, {micros}"
    return table.statement(syntax, f"SELECT {columns}, {rest} FROM ", f"{where} ORDER BY id")


def _read(tx: object, outbox: BaseOutbox, table: Table) -> Sequence[Sequence[Any]]:
    db = driver(tx)
    try:
        return db.query(_select(db.syntax, outbox, table))
    except Exception as error:
        table.explain(error)
        raise


async def _read_async(tx: object, outbox: BaseOutbox, table: Table) -> Sequence[Sequence[Any]]:
    db = async_driver(tx)
    await db.open()
    try:
        return await db.query(_select(db.syntax, outbox, table))
    except Exception as error:
        table.explain(error)
        raise


def read_events(outbox: Outbox | AsyncOutbox, tx: object) -> list[EnqueuedEvent]:
    """Return the events that tx can see, oldest first: its own, and those that were committed earlier."""
    return [_event(row) for row in _read(tx, outbox, outbox._events.table)]


def read_tasks(outbox: Outbox | AsyncOutbox, tx: object) -> list[EnqueuedTask]:
    """Return the tasks that tx can see, oldest first, without the canceled ones."""
    return [_task(row) for row in _read(tx, outbox, outbox._tasks.table)]


async def read_events_async(outbox: Outbox | AsyncOutbox, tx: object) -> list[EnqueuedEvent]:
    """read_events for an asynchronous connection or session."""
    return [_event(row) for row in await _read_async(tx, outbox, outbox._events.table)]


async def read_tasks_async(outbox: Outbox | AsyncOutbox, tx: object) -> list[EnqueuedTask]:
    """read_tasks for an asynchronous connection or session."""
    return [_task(row) for row in await _read_async(tx, outbox, outbox._tasks.table)]


def assert_enqueued[Item: (EnqueuedEvent, EnqueuedTask)](items: Iterable[Item], type: str, **expected: object) -> Item:
    """Assert that exactly one event or task has the type and the expected fields, and return it.

    The expected values may have the types that Event and Task accept, such as a dataclass for the payload.
    """
    __tracebackhide__ = True
    known = {field.name for kind in (EnqueuedEvent, EnqueuedTask) for field in fields(kind)}
    if unknown := expected.keys() - known:
        raise TypeError(f"unknown fields: {', '.join(sorted(unknown))}")
    candidates = list(items)
    matches = [
        item
        for item in candidates
        if item.type == type and all(_matches(item, name, value) for name, value in expected.items())
    ]
    if len(matches) != 1:
        listing = "".join(f"\n  {item!r}" for item in candidates) or " nothing"
        raise AssertionError(f"expected one {type} with {expected!r}, found {len(matches)}; enqueued:{listing}")
    return matches[0]


def _matches(item: _Enqueued, name: str, expected: object) -> bool:
    actual = getattr(item, name)
    if name == "payload":
        body = _payloads.encode(expected)
        if body is None or not _payloads.is_json(body):
            return body == item.body
        return body == item.body or (item.body is not None and _payloads.from_json(body) == actual)
    if isinstance(actual, str) and isinstance(expected, int | UUID):
        return actual == str(expected)
    return bool(actual == expected)


class _Recorder(BaseOutbox):
    def __init__(self, *, payload_column: Literal["bytea", "json"] = "bytea", limits: Limits | None = None) -> None:
        super().__init__(payload_column=payload_column, limits=limits)
        self.events: list[EnqueuedEvent] = []
        self.tasks: list[EnqueuedTask] = []
        self.batches: dict[str, EnqueuedBatch] = {}
        self._canceled: list[EnqueuedTask] = []

    def _record(self, builder: InsertBuilder, rows: list[Row]) -> int:
        added = 0
        for row in rows:
            if builder is self._events:
                self.events.append(_event((*_values(row), row.aggregate_type, row.aggregate_id, row.key)))
            elif row.unique_key and any((t.type, t.unique_key) == (row.type, row.unique_key) for t in self.tasks):
                continue
            else:
                self.tasks.append(_recorded_task(row))
            added += 1
        return added

    def _record_change(self, change: Change) -> bool:
        """Treat every recorded task as waiting."""
        if not isinstance(change.target, Row):
            found = [i for i, task in enumerate(self.tasks) if task.id == change.target]
            if found:
                self._canceled.append(self.tasks.pop(found[-1]))
            return bool(found)
        given = _recorded_task(change.target)
        for i, task in enumerate(self.tasks):
            if (task.type, task.unique_key) == (given.type, given.unique_key):
                if change.call in ("cancel", "stop"):
                    self._canceled.append(self.tasks.pop(i))
                elif change.call == "move":
                    self.tasks[i] = replace(task, available_at=given.available_at)
                else:
                    self.tasks[i] = replace(given, once=task.once, batch=task.batch, member_key=task.member_key)
                return True
        if change.call == "replace":
            self.tasks.append(given)
        return change.call == "replace"

    def _recorded_status(self, lookup: Lookup) -> TaskStatus | None:
        """Report a task as queued, scheduled or canceled."""
        for task in reversed(self.tasks):
            key = task.type, task.unique_key
            if task.id == lookup if isinstance(lookup, str) else key == (lookup.type, lookup.unique_key):
                later = task.available_at is not None and task.available_at > datetime.now(UTC)
                return TaskStatus(id=task.id, state="Scheduled" if later else "Queued", due_at=task.available_at)
        for task in reversed(self._canceled):
            if task.id == lookup:
                return TaskStatus(id=task.id, state="Canceled", due_at=task.available_at)
        return None

    def _record_members(self, addition: Addition) -> int:
        """Treat every batch as open until it is canceled."""
        name = addition.name
        if addition.open_batch is not None:
            if addition.open_batch not in self.batches:
                raise BatchClosedError(addition.open_batch)
            if self.batches[addition.open_batch].canceled:
                return 0
        if addition.creates:
            if name in self.batches:
                raise BatchExistsError(name)
            then = _recorded_task(replace(addition.then, batch=addition.parent)) if addition.then else None
            self.batches[name] = EnqueuedBatch(then=then, parent=addition.parent)
        known = {task.member_key for task in self.tasks + self._canceled if task.batch == name and task.member_key}
        rows = [row for row in addition.members if row.member_key not in known]
        if self._record(self._tasks, rows) < len(rows):
            raise UniqueKeyTakenError(name)
        return len(rows)

    def _record_batch_cancellation(self, name: str) -> bool:
        if name not in self.batches or self.batches[name].canceled:
            return False
        batch = self.batches[name]
        batch.canceled = True
        self._canceled += [task for task in self.tasks if task.batch == name] + ([batch.then] if batch.then else [])
        self.tasks[:] = [task for task in self.tasks if task.batch != name]
        for child_name, child in self.batches.items():
            if child.parent == name:
                self._record_batch_cancellation(child_name)
        return True

    def _recorded_batch(self, name: str) -> BatchStatus | None:
        batch = self.batches.get(name)
        if batch is None:
            return None
        pending = sum(task.batch == name for task in self.tasks)
        pending += sum(child.parent == name and not child.canceled for child in self.batches.values())
        canceled = sum(task.batch == name for task in self._canceled)
        return BatchStatus(
            state="Canceled" if batch.canceled else "Open",
            total=pending + canceled,
            pending=pending,
            canceled=canceled,
            then_id=batch.then.id if batch.then else None,
        )


class FakeOutbox(_Recorder, Outbox):
    """Validates like Outbox, and records in events, tasks and batches. It ignores tx, so nothing rolls back."""

    def _write(self, tx: object, builder: InsertBuilder, rows: list[Row]) -> int:
        return self._record(builder, rows)

    def _apply(self, tx: object, change: Change) -> bool:
        return self._record_change(change)

    def _find(self, db: object, lookup: Lookup) -> TaskStatus | None:
        return self._recorded_status(lookup)

    def _add_members(self, tx: object, addition: Addition) -> int:
        return self._record_members(addition)

    def _cancel_batch(self, tx: object, name: str) -> bool:
        return self._record_batch_cancellation(name)

    def _find_batch(self, db: object, name: str) -> BatchStatus | None:
        return self._recorded_batch(name)


class FakeAsyncOutbox(_Recorder, AsyncOutbox):
    """The asynchronous form of FakeOutbox. A call that is not awaited records nothing."""

    async def _write(self, tx: object, builder: InsertBuilder, rows: list[Row], result: Callable[[int], _T]) -> _T:
        return result(self._record(builder, rows))

    async def _apply(self, tx: object, change: Change) -> bool:
        return self._record_change(change)

    async def _find(self, db: object, lookup: Lookup) -> TaskStatus | None:
        return self._recorded_status(lookup)

    async def _add_members(self, tx: object, addition: Addition) -> int:
        return self._record_members(addition)

    async def _cancel_batch(self, tx: object, name: str) -> bool:
        return self._record_batch_cancellation(name)

    async def _find_batch(self, db: object, name: str) -> BatchStatus | None:
        return self._recorded_batch(name)


class FakeInbox(Inbox):
    """Records pairs of consumer and event ID in the set handled. It ignores tx."""

    def __init__(self) -> None:
        super().__init__()
        self.handled: set[tuple[str, str]] = set()

    def once(self, tx: object, consumer: str, event_id: str | UUID, work: Callable[[], object]) -> bool:
        require_callable(work)
        key = inbox_key(consumer, event_id)
        if key in self.handled:
            return False
        run_work(work)
        self.handled.add(key)
        return True

    def forget(self, tx: object, consumer: str, event_id: str | UUID) -> None:
        self.handled.discard(inbox_key(consumer, event_id))


class FakeAsyncInbox(AsyncInbox):
    """The asynchronous form of FakeInbox."""

    def __init__(self) -> None:
        super().__init__()
        self.handled: set[tuple[str, str]] = set()

    async def once(
        self, tx: object, consumer: str, event_id: str | UUID, work: Callable[[], Awaitable[object] | None]
    ) -> bool:
        require_callable(work)
        key = inbox_key(consumer, event_id)
        if key in self.handled:
            return False
        await run_async_work(work)
        self.handled.add(key)
        return True

    async def forget(self, tx: object, consumer: str, event_id: str | UUID) -> None:
        self.handled.discard(inbox_key(consumer, event_id))


def _enqueued(task: Task | EnqueuedTask) -> EnqueuedTask:
    if isinstance(task, EnqueuedTask):
        return task
    outbox = FakeOutbox(limits=Limits(max_payload=None))
    outbox.add_task(None, task)
    return outbox.tasks[0]


def failure_task(
    task: Task | EnqueuedTask,
    error: str = "",
    *,
    error_class: str = "refused",
    may_have_run: bool = True,
    superseded: bool = False,
    canceled: bool = False,
) -> EnqueuedTask:
    """Return the task that a worker enqueues when task fails. Pass it to run_task to call the failure handler."""
    failed = _enqueued(task)
    failure = TaskFailure(
        id=failed.id or new_id(),
        unique_key=failed.unique_key,
        group=failed.group,
        batch=failed.batch,
        error_class=error_class,
        error=error,
        may_have_run=may_have_run,
        superseded=superseded,
        canceled=canceled,
    )
    unbatched = replace(failed, once=False, available_at=None, batch=None, member_key=None)
    return replace(unbatched, id=new_id(), type=failed.type + SUFFIX, unique_key=failure.id, failure=failure)


def _attempt(
    tasks: Tasks, task: Task | EnqueuedTask, attempt: int, max_attempts: int | None
) -> tuple[Handler, TaskRequest]:
    task = _enqueued(task)
    if task.type not in tasks._handlers:
        raise LookupError(f"no handler is registered for the task type {task.type!r}")
    if tasks._handlers[task.type].failure_of and not task.failure:
        raise TypeError(f"{task.type!r} is a failure task; create it with failure_task")
    return tasks._handlers[task.type], TaskRequest(
        id=task.id or new_id(),
        type=task.type,
        body=task.body or (b"{}" if "json" in task.content_type.lower() else b""),  # as the worker sends it
        unique_key=task.unique_key,
        schema_version=task.headers.get("schema_version"),
        batch=task.batch,
        attempt=attempt,
        max_attempts=max_attempts or tasks._handlers[task.type].max_attempts,
        headers={"content-type": task.content_type} | {name.lower(): value for name, value in task.headers.items()},
        _failure=task.failure,
    )


def run_task(tasks: Tasks, task: Task | EnqueuedTask, *, attempt: int = 1, max_attempts: int | None = None) -> Outcome:
    """Call the task's handler once, with the payload encoded and decoded as in production."""
    handler, request = _attempt(tasks, task, attempt, max_attempts)
    return handler.run(request, wait_in_thread)


async def run_task_async(
    tasks: Tasks, task: Task | EnqueuedTask, *, attempt: int = 1, max_attempts: int | None = None
) -> Outcome:
    """run_task for a test that has an event loop."""
    handler, request = _attempt(tasks, task, attempt, max_attempts)
    return await handler.run_async(request)


class Delivery:
    """Runs the outrider binary for one test, in a with or async with block.

    Committed tasks reach their handlers, and committed events reach their listeners and the list events.
    The binary is OUTRIDER_BIN, or else that of the package outrider-bin. It creates missing event and task tables.
    With async with, async handlers run on the test's event loop. Otherwise, they run on that of an open TestClient
    or of uvicorn, or else on a new loop. Inside the block, outrider.run starts nothing.
    """

    def __init__(
        self,
        dsn: object,
        tasks: Tasks | None = None,
        *,
        listeners: Listeners | None = None,
        schema: str | None = None,
        payload_column: Literal["bytea", "json"] = "bytea",
        properties: Mapping[str, str] | None = None,
    ) -> None:
        """dsn is a test database, in any form that run takes. schema and payload_column are those of its Outbox.

        A Django connection needs a TransactionTestCase. Outrider's tables are then emptied before and after the
        block, because Django empties only its own.

        properties configure the worker, as in {"worker.max-attempts": "3"}.
        """
        self.events: list[EnqueuedEvent] = []
        self._database = dsn
        self._schema = schema
        self._tasks = tasks
        self._listeners = listeners
        self._loop = ApplicationLoop()
        self._settings: dict[str, object] = {
            "mode": "test",
            "schema": schema,
            "create_tables": True,
            "json_payload": payload_column == "json",
            "properties": {"destinations.test.to": "{type}", **(properties or {})},
        }

    def wait(self, timeout: float = 30) -> None:
        """Wait for the committed tasks and events that are due, and skip retry delays. timeout is in seconds.

        Raise AssertionError, which names the rows, if any has failed or remains after the timeout.
        """
        __tracebackhide__ = True
        if rows := self._settle(timeout):
            problem = f"did not finish in {timeout} s" if "remaining" in dict(rows) else "failed"
            raise AssertionError(f"delivery {problem}:" + "".join(f"\n  {text}" for _, text in rows))

    async def wait_async(self, timeout: float = 30) -> None:  # noqa: ASYNC109 (the error names the remaining rows)
        """wait for an async with block."""
        await asyncio.to_thread(self.wait, timeout)

    def __enter__(self) -> Delivery:
        if is_django(self._database):
            _django_tests.check(self._database, self._schema)
        return self._start(self._loop.wait)

    def __exit__(self, *error: object) -> None:
        if os.getpid() == self._owner:  # A forked process must not stop its parent's child, or empty the tables.
            self._running.close()

    async def __aenter__(self) -> Delivery:
        if is_django(self._database):
            await _django_tests.check_async(self._database, self._schema)
        return await asyncio.to_thread(self._start, asyncio.get_running_loop())

    async def __aexit__(self, *error: object) -> None:
        await asyncio.to_thread(self.__exit__)

    def _start(self, loop: asyncio.AbstractEventLoop | Wait) -> Delivery:
        self._owner = os.getpid()
        url = database_url(self._database)
        with ExitStack() as stack:
            if is_django(self._database):
                _django_tests.empty_tables(url, self._schema)
                stack.callback(_django_tests.empty_tables, url, self._schema)
            channel = stack.enter_context(closing(Channel(self._tasks, self._listeners, loop)))
            self._child = Child(self._settings | {"dsn": url}, channel, self._record)
            stack.callback(self._child.stop)
            self._child.await_start()
            self._settle(2, begin=True)  # for the rows of earlier tests
            self.events.clear()
            test_deliveries[self] = self._listeners
            stack.callback(test_deliveries.pop, self)
            self._running = stack.pop_all()
        return self

    def _settle(self, seconds: float, *, begin: bool = False) -> list[tuple[str, str]]:
        self._loop.test_waits.set()
        *rows, _ = self._child.ask({"await_ms": round(seconds * 1000), "begin": begin}, "settled", seconds)
        self._loop.test_waits.clear()
        return rows

    def _record(self, text: str) -> None:
        sent = json.loads(text)
        headers = sent.get("headers", {}) | ({"traceparent": sent["traceparent"]} if "traceparent" in sent else {})
        body = base64.b64decode(sent["payload_base64"]) or None
        common = sent["id"], sent["type"], body, sent["content_type"], _payloads.to_json(headers), None
        self.events.append(_event((*common, sent["aggregate_type"], sent["aggregate_id"], sent.get("key", ""))))
