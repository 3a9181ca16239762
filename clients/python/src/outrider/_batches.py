"""Creating, extending, reading and canceling a batch. The task that follows a batch waits in the batch's row."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import batched
from typing import Any, Literal

from ._changes import Change
from ._errors import BatchClosedError, BatchExistsError, UniqueKeyTakenError, ValidationError
from ._messages import Task
from ._rows import Row, RowBuilder, batch_text
from ._sql import DO_NOTHING, ON_DUPLICATE, InsertBuilder, Syntax
from ._steps import Statement, Steps
from ._unique import insert_tasks

_MAX_LOOKUP = 500  # member keys in one query
_COUNTS = {
    "pending": "PENDING",
    "running": "RUNNING",
    "completed": "DONE",
    "failed": "FAILED",
    "canceled": "DISCARDED",
}

BatchState = Literal["Open", "Completed", "Canceled"]


@dataclass(frozen=True, kw_only=True)
class BatchStatus:
    """What find_batch returns. Retention deletes members only after their batch has ended."""

    state: BatchState
    total: int
    """The sum of the other counts."""
    pending: int = 0
    """Members that are queued, scheduled or retrying, or that follow a batch which is still open."""
    running: int = 0
    completed: int = 0
    failed: int = 0
    canceled: int = 0
    then_id: str | None = None
    """The ID of the task that follows the batch. find_task finds it once the batch has ended."""


@dataclass(frozen=True, slots=True)
class Addition:
    """The checked arguments of add_batch or add_to_batch."""

    name: str
    members: list[Row]
    creates: bool
    then: Row | None = None
    parent: str | None = None

    @property
    def open_batch(self) -> str | None:
        """The batch that must be open."""
        return self.parent if self.creates else self.name


def new_batch(builder: RowBuilder, name: str, tasks: Iterable[Task], then: Task | None, parent: str | None) -> Addition:
    name = batch_text("name", name)
    if parent is not None:
        parent = batch_text("parent", parent)
        if then is None:
            raise ValidationError("parent", "requires then")
    follower = None if then is None else builder.follower(then)
    return Addition(name, _distinct(builder.tasks(tasks, name)), True, follower, parent)


def new_members(builder: RowBuilder, name: str, tasks: Iterable[Task]) -> Addition:
    name = batch_text("name", name)
    rows = builder.tasks(tasks, name)
    for index, row in enumerate(rows):
        if row.member_key is None:
            error = ValidationError("member_key", "is required; use a key that is the same if the caller runs again")
            error.index = index
            raise error
    return Addition(name, _distinct(rows), False)


def _distinct(rows: list[Row]) -> list[Row]:
    first: dict[str | int, Row] = {}
    for index, row in enumerate(rows):
        first.setdefault(row.member_key or index, row)
    return list(first.values())


def _text(value: Any) -> Any:
    return value.decode() if isinstance(value, bytes) else value


def _follower_id(syntax: Syntax) -> str:
    return "task_id" if syntax is Syntax.MYSQL else "task_id::text"


class Batches:
    def __init__(self, tasks: InsertBuilder) -> None:
        self._tasks = tasks
        self._table = replace(tasks.table, name="outbox_task_batches")

    def explain(self, error: Exception) -> None:
        self._table.explain_batch(error)

    def add(self, syntax: Syntax, addition: Addition) -> Steps[int]:
        if addition.open_batch is not None:  # the lock keeps workers from completing the batch
            status = yield from self._lock(syntax, addition.open_batch)
            if status == "CANCELED":
                return 0
            if status != "OPEN":
                raise BatchClosedError(addition.open_batch)
        rows = addition.members
        if addition.creates:
            if (yield self._insert(syntax, addition)) != 1:
                raise BatchExistsError(addition.name)
        elif syntax is Syntax.MYSQL:  # an INSERT of a duplicate would lock the end of the table
            known: set[str] = set()
            for chunk in batched(rows, _MAX_LOOKUP, strict=False):
                found = yield self._select_members(syntax, "CAST(member_key AS BINARY)", chunk)
                known.update(_text(key) for [key] in found)
            rows = [row for row in rows if row.member_key not in known]
        added = yield from insert_tasks(syntax, self._tasks, rows)
        # The INSERT drops a duplicate of either key. With a unique key, the batch would not wait for that work.
        if added < len(rows) and any(row.unique_key for row in rows):
            for chunk in batched(rows, _MAX_LOOKUP, strict=False):
                [[present]] = yield self._select_members(syntax, "count(*)", chunk)
                if present < len(chunk):
                    raise UniqueKeyTakenError(addition.name)
        return added

    def _lock(self, syntax: Syntax, name: str) -> Steps[str | None]:
        """Lock a batch, and return its status. One that does not exist is neither OPEN nor CANCELED.

        On MySQL, the lock of an absent name would block the creation of other batches. An ended batch is therefore
        inserted if the name is absent, and then renamed to free the name. Workers delete that row.
        """
        table, mysql = self._table, syntax is Syntax.MYSQL
        if mysql:
            values = " (name, status, ended_at) VALUES (?, 'COMPLETED', 0) ON DUPLICATE KEY UPDATE asked = asked"
            yield Statement(table.statement(syntax, "INSERT INTO ", values), [name])
        lock = table.statement(syntax, "SELECT status FROM ", " WHERE name = ? FOR UPDATE")
        found = yield Statement(lock, [name], is_query=True)
        status: str | None = _text(found[0][0]) if found else None
        if mysql and status == "COMPLETED":
            rename = " SET name = uuid() WHERE name = ? AND ended_at = 0"
            yield Statement(table.statement(syntax, "UPDATE ", rename), [name])
        return status

    def _insert(self, syntax: Syntax, addition: Addition) -> Statement:
        """Return an INSERT that affects exactly one row if the name is new."""
        columns: list[tuple[str, str, object]] = [("name", "", addition.name)]
        if then := addition.then:
            columns += [
                ("task_id", "::uuid", then.id),
                ("task_type", "", then.type),
                ("payload", "::bytea", then.payload),
                ("content_type", "", then.content_type),
                ("headers", "::json", then.headers),
                ("group_key", "", then.group),
                ("priority", "::smallint", then.priority),
                ("parent", "", addition.parent),
            ]
        names, casts, args = zip(*columns, strict=True)
        mysql = syntax is Syntax.MYSQL
        values = ", ".join("?" if mysql else f"?{cast}" for cast in casts)
        after = f" ({', '.join(names)}) VALUES ({values}){ON_DUPLICATE if mysql else DO_NOTHING}"
        return Statement(self._table.statement(syntax, "INSERT INTO ", after), args)

    def _select_members(self, syntax: Syntax, column: str, rows: Sequence[Row]) -> Statement:
        """Return a query for the stored members that have the keys of rows."""
        where = f" WHERE batch = ? AND member_key IN ({', '.join('?' * len(rows))})"
        query = self._tasks.table.statement(syntax, f"SELECT {column} FROM ", where)
        return Statement(query, [rows[0].batch, *(row.member_key or "" for row in rows)], is_query=True)

    def find(self, syntax: Syntax, name: str) -> Steps[BatchStatus | None]:
        status = "batch_status" if syntax is Syntax.MYSQL else "status"  # the column of the index
        counts = ", ".join(f"count(CASE WHEN {status} = '{value}' THEN 1 END) AS {n}" for n, value in _COUNTS.items())
        query = self._table.statement(
            syntax,
            f"SELECT b.status, {_follower_id(syntax)} AS task_id, (SELECT count(*) FROM ",
            " AS c WHERE c.parent = b.name AND c.ended_at IS NULL) AS waiting, m.* FROM ",
            f" AS b, (SELECT {counts} FROM ",
        )
        query += self._tasks.table.statement(syntax, "", " WHERE batch = ?) AS m WHERE b.name = ?")
        found = yield Statement(query, [name, name], is_query=True)
        if not found:
            return None
        state, then_id, waiting, pending, running, completed, failed, canceled = map(_text, found[0])
        pending += waiting
        if state == "CANCELED":  # no worker starts these, but they may not have been discarded yet
            pending, failed, canceled = 0, 0, canceled + pending + failed
        return BatchStatus(
            state=state.capitalize(),
            total=pending + running + completed + failed + canceled,
            pending=pending,
            running=running,
            completed=completed,
            failed=failed,
            canceled=canceled,
            then_id=then_id,
        )

    def cancel(self, syntax: Syntax, name: str) -> Steps[bool]:
        query = self._table.statement(syntax, f"SELECT {_follower_id(syntax)} FROM ", " WHERE name = ?")
        find = Statement(query, [name], is_query=True)
        if syntax is Syntax.MYSQL and not (yield find):  # an UPDATE of an absent name would block new batches
            return False
        update = self._table.statement(syntax, "UPDATE ", " SET status = 'CANCELED' WHERE name = ? AND status = 'OPEN'")
        if (yield Statement(update, [name])):
            return True
        found = yield find
        return (yield from Change(self._tasks, "stop", _text(found[0][0]) if found else None).steps(syntax))
