"""Test support. Only Delivery needs the outrider binary, and the fakes need no database."""

import asyncio
import base64
import json
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, fields, replace
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, TypeVar
from uuid import UUID

from . import _django_tests, _payloads
from ._changes import Change
from ._child import Child
from ._databases import database_url, is_django
from ._drivers import async_driver, driver
from ._embedded import test_deliveries
from ._handlers import Handler, Outcome, TaskRequest
from ._ids import new_id
from ._inbox import AsyncInbox, Inbox, inbox_key, require_callable, run_async_work, run_work
from ._listener import Listener
from ._lookup import Lookup, TaskStatus
from ._loops import Wait, wait_on
from ._messages import Limits, Task
from ._outbox import AsyncOutbox, BaseOutbox, Outbox
from ._rows import Row
from ._sql import EPOCH, InsertBuilder, Syntax, Table
from ._tasks import Tasks
from ._test_loop import ApplicationLoop, wait_in_thread

__all__ = [
    "Delivery",
    "EnqueuedEvent",
    "EnqueuedTask",
    "FakeAsyncInbox",
    "FakeAsyncOutbox",
    "FakeInbox",
    "FakeOutbox",
    "assert_enqueued",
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
    key, once, group, priority = values[6:]
    return EnqueuedTask(**_common(values[:6]), unique_key=key, once=bool(once), group=group or None, priority=priority)


def _values(row: Row) -> tuple[object, ...]:
    at = datetime.now(UTC) + timedelta(microseconds=row.delay) if row.delay else row.available_at
    micros = None if at is None else (at - EPOCH) // timedelta(microseconds=1)
    return row.id, row.type, row.payload, row.content_type, row.headers, micros


def _recorded_task(row: Row) -> EnqueuedTask:
    return _task((*_values(row), row.unique_key, row.once, row.group, row.priority))


def _select(syntax: Syntax, outbox: BaseOutbox, table: Table) -> str:
    kind, rest = "event", "aggregate_type, aggregate_id, event_key"
    where = ""
    if table.migration_set == "tasks":
        kind, rest = "task", "unique_key, unique_kept, group_key, priority"
        # The join supplies the columns that an older table lacks.
        where = " NATURAL LEFT JOIN (SELECT '' AS group_key, 0 AS priority) absent WHERE status <> 'DISCARDED'"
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
                    self.tasks[i] = replace(given, once=task.once)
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


class FakeOutbox(_Recorder, Outbox):
    """Validates like Outbox, and records in the lists events and tasks. It ignores tx, so nothing rolls back."""

    def _write(self, tx: object, builder: InsertBuilder, rows: list[Row]) -> int:
        return self._record(builder, rows)

    def _apply(self, tx: object, change: Change) -> bool:
        return self._record_change(change)

    def _find(self, db: object, lookup: Lookup) -> TaskStatus | None:
        return self._recorded_status(lookup)


class FakeAsyncOutbox(_Recorder, AsyncOutbox):
    """The asynchronous form of FakeOutbox. A call that is not awaited records nothing."""

    async def _write(self, tx: object, builder: InsertBuilder, rows: list[Row], result: Callable[[int], _T]) -> _T:
        return result(self._record(builder, rows))

    async def _apply(self, tx: object, change: Change) -> bool:
        return self._record_change(change)

    async def _find(self, db: object, lookup: Lookup) -> TaskStatus | None:
        return self._recorded_status(lookup)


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


def _attempt(
    tasks: Tasks, task: Task | EnqueuedTask, attempt: int, max_attempts: int | None
) -> tuple[Handler, TaskRequest]:
    if isinstance(task, Task):
        outbox = FakeOutbox(limits=Limits(max_payload=None))
        outbox.add_task(None, task)
        task = outbox.tasks[0]
    if task.type not in tasks._handlers:
        raise LookupError(f"no handler is registered for the task type {task.type!r}")
    return tasks._handlers[task.type], TaskRequest(
        id=task.id or new_id(),
        type=task.type,
        body=task.body or (b"{}" if "json" in task.content_type.lower() else b""),  # as the worker sends it
        unique_key=task.unique_key,
        schema_version=task.headers.get("schema_version"),
        attempt=attempt,
        max_attempts=max_attempts or tasks._handlers[task.type].max_attempts,
        headers={"content-type": task.content_type} | {name.lower(): value for name, value in task.headers.items()},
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

    Committed tasks reach their handlers, and committed events are recorded in the list events.
    The binary is OUTRIDER_BIN, or else that of the package outrider-bin. It creates missing event and task tables.
    With async with, async handlers run on the test's event loop. Otherwise, they run on that of an open TestClient
    or of uvicorn, or else on a new loop. Inside the block, outrider.run starts nothing.
    """

    def __init__(
        self,
        dsn: object,
        tasks: Tasks | None = None,
        *,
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
        self._running.close()

    async def __aenter__(self) -> Delivery:
        if is_django(self._database):
            await _django_tests.check_async(self._database, self._schema)
        return await asyncio.to_thread(self._start, wait_on(asyncio.get_running_loop()))

    async def __aexit__(self, *error: object) -> None:
        await asyncio.to_thread(self._running.close)

    def _start(self, wait: Wait) -> Delivery:
        url = database_url(self._database)
        with ExitStack() as stack:
            if is_django(self._database):
                _django_tests.empty_tables(url, self._schema)
                stack.callback(_django_tests.empty_tables, url, self._schema)
            endpoint = stack.enter_context(closing(Listener(self._tasks, wait))).settings if self._tasks else None
            self._child = Child({"sent": self._record})
            stack.callback(self._child.stop)
            self._child.start(self._settings | {"dsn": url, "tasks": endpoint})
            self._settle(2, begin=True)  # for the rows of earlier tests
            self.events.clear()
            test_deliveries.append(self)
            stack.callback(test_deliveries.remove, self)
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
