"""Reading a task by its ID, or by its type and unique key."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Literal
from uuid import UUID

from ._errors import ValidationError
from ._ids import parse_id
from ._rows import Row
from ._sql import EPOCH, MYSQL_NOW, Syntax, Table

UNFINISHED = "status IN ('PENDING', 'RUNNING', 'FAILED')"
NEWEST = " ORDER BY id + 0 DESC LIMIT 1"  # the addition prevents a scan of the primary key
TRUNCATED_MARK = " [truncated]"  # ends a result of which only the start could be kept

TaskState = Literal["Queued", "Scheduled", "Retrying", "Running", "Cancel requested", "Completed", "Failed", "Canceled"]


@dataclass(frozen=True, kw_only=True)
class TaskStatus:
    """What find_task and find_task_by_key return."""

    id: str | None
    """None only for a row that plain SQL has inserted without an ID on MySQL."""
    state: TaskState
    """As outrider show displays it."""
    attempts: int = 0
    """Includes a running or successful attempt, but no deferral or interruption."""
    due_at: datetime | None = None
    """The earliest time of the next attempt, or else of the latest one, in UTC. None if the task was due at once."""
    last_error: str | None = None
    """None once the task is completed. It is not masked, and can contain personal data."""
    result: str | None = None
    """What the handler of a completed task returned."""
    result_truncated: bool = False
    """True if result is only the start of the result. The limit is 1 MiB."""


# A checked ID, or a row with a type and unique key.
Lookup = str | Row

_SELECT = (
    "SELECT {id} AS task_id, CASE"
    " WHEN status = 'DONE' THEN 'Completed' WHEN status = 'FAILED' THEN 'Failed'"
    " WHEN status = 'DISCARDED' THEN 'Canceled'"
    " WHEN status = 'RUNNING' AND cancel_requested_at IS NOT NULL THEN 'Cancel requested'"
    " WHEN status = 'RUNNING' THEN 'Running'"
    " WHEN available_at IS NULL OR available_at <= {now} THEN 'Queued'"
    " WHEN attempts > 0 OR substr(error, 1, 10) = 'deferred: ' THEN 'Retrying' ELSE 'Scheduled' END AS state"
    ", attempts, {due} AS due, CASE WHEN status <> 'DONE' THEN {error} END AS error"
    ", CASE WHEN status = 'DONE' THEN {result} END AS result FROM "
)
_POSTGRES_SELECT = _SELECT.format(
    id="task_id::text",
    now="clock_timestamp()",
    due="(extract(epoch from available_at) * 1000000)::bigint",
    error="error",
    result="result",
)
_MYSQL_SELECT = _SELECT.format(  # bytes do not depend on the connection's character set
    id="lower(insert(insert(insert(insert(hex(task_id), 9, 0, '-'), 14, 0, '-'), 19, 0, '-'), 24, 0, '-'))",
    now=MYSQL_NOW,
    due="available_at",
    error="CAST(error AS BINARY)",
    result="CAST(coalesce(long_result, result) AS BINARY)",
)


def lookup_id(task_id: object) -> str | None:
    """Return an ID in lower case, or None if no task can have it."""
    if not isinstance(task_id, str | UUID):
        raise ValidationError("task_id", "is neither a string nor a UUID")
    try:
        return parse_id(task_id)
    except ValidationError:
        return None


def has_id(mysql: bool) -> str:
    return "task_id = unhex(replace(?, '-', ''))" if mysql else "task_id = ?::uuid"


def status_query(table: Table, syntax: Syntax, lookup: Lookup) -> tuple[str, list[object]]:
    mysql = syntax is Syntax.MYSQL
    select = _MYSQL_SELECT if mysql else _POSTGRES_SELECT
    if isinstance(lookup, str):
        return table.statement(syntax, select, " WHERE " + has_id(mysql) + NEWEST), [lookup]
    key = lookup.unique_key
    holds = "unique_now = ?" if mysql else f"unique_key = ? AND (unique_kept OR {UNFINISHED})"
    # Without a holder, the newest task that had the key counts if it has failed.
    # The lengths are compared because MySQL ignores trailing spaces.
    sql = table.statement(
        syntax,
        select,
        " WHERE id = coalesce((SELECT id FROM ",
        f" WHERE task_type = ? AND {holds}), (SELECT max(id) FROM ",
        " AS f WHERE task_type = ? AND failed_key = ? AND length(failed_key) = length(?)"
        " AND status = 'FAILED' AND NOT superseded AND NOT EXISTS (SELECT 1 FROM ",
        " AS n WHERE n.unique_key = ? AND length(n.unique_key) = length(?)"
        " AND n.task_type = f.task_type AND n.id > f.id)))",
    )
    return sql, [lookup.type, f"{key}." if mysql else key, lookup.type, key, key, key, key]


def to_status(rows: Sequence[Sequence[Any]]) -> TaskStatus | None:
    if not rows:
        return None
    values: list[Any] = [value.decode() if isinstance(value, bytes) else value for value in rows[0]]
    task_id, state, attempts, due, error, result = values
    due_at = None if due is None else EPOCH + timedelta(microseconds=due)
    return TaskStatus(
        id=task_id,
        state=state,
        attempts=attempts,
        due_at=due_at,
        last_error=error,
        result=result,
        result_truncated=result is not None and result.endswith(TRUNCATED_MARK),
    )
