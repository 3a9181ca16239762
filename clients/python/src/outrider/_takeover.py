"""Replacements, and storing a task in the row of one that holds its key and is being canceled."""

import re
from collections.abc import Sequence
from dataclasses import replace
from enum import IntEnum
from itertools import batched, groupby

from ._lookup import UNFINISHED
from ._rows import Row
from ._sql import InsertBuilder, Syntax, id_argument, time_argument
from ._steps import Statement, Steps

_MAX_KEYS = 500  # in one query
# Marks a replaced task whose handler is asked to stop. cancel_requested_at would cancel the replacement.
_STOPPED = "++"
# The parent's cancellation reaches the batch only at the next sweep. See _count_holders for the lock.
_IN_CANCELED_BATCH = (
    "coalesce((SELECT 'CANCELED' IN (b.status, p.status) FROM {batches} AS b"
    " LEFT JOIN {batches} AS p ON p.name = b.parent WHERE b.name = batch%s), false)"
)
_READ_SIGHT = (
    "SELECT CASE WHEN count(*) = 8 AND has_table_privilege(to_regclass(?::text), 'SELECT') THEN 2"
    " WHEN count(*) FILTER (WHERE attname NOT IN ('batch', 'member_key')) = 6 THEN 1 ELSE 0 END"
    " FROM pg_attribute WHERE attrelid = to_regclass(?::text) AND attname IN ('task_type', 'unique_key',"
    " 'unique_kept', 'status', 'claimed_by', 'cancel_requested_at', 'batch', 'member_key')"
    " AND has_column_privilege(attrelid, attnum, 'SELECT') AND has_table_privilege(attrelid, 'UPDATE')"
)
_UNREADABLE = (1142, 1143)  # These are MySQL's errors for a missing privilege.


class _Sight(IntEnum):
    """The kinds of cancellation that the role can read."""

    NOTHING = 0
    STOPS = 1
    BATCHES = 2


def replacement(builder: InsertBuilder, row: Row, mysql: bool, mark: str = "+") -> tuple[str, list[object]]:
    """Return the assignments that store a task in the row of another one, and their arguments."""
    values = {
        "task_id": id_argument(row, mysql),
        "payload": builder.payload_argument(row),
        "content_type": row.content_type,
        "headers": row.headers,
        "available_at": time_argument(row, mysql),
        "group_key": row.group,
        "priority": row.priority,
    }
    bound = ", ".join(f"{name} = {builder.placeholder(name, mysql, row.delay > 0)}" for name in values)
    return (
        f"{bound}, created_at = DEFAULT, attempts = 0, error = NULL, errors = NULL, cancel_requested_at = NULL, "
        f"status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'PENDING' END, {_mark_claim(mysql, mark)}"
    ), list(values.values())


def _mark_claim(mysql: bool, mark: str) -> str:
    if mysql:
        return f"claimed_by = concat(trim(TRAILING '+' FROM claimed_by), '{mark}')"
    return f"claimed_by = rtrim(claimed_by, '+') || '{mark}'"


class Takeover:
    """Stores tasks in the rows of the tasks that hold their keys and are being canceled.

    A task keeps its unique key until a worker has finished canceling it. An INSERT drops a task with that key
    as a duplicate, and neither would run. A takeover therefore follows each INSERT that has dropped a task.

    A duplicate must not fail, so a takeover uses only the columns that the role can read. On PostgreSQL it asks
    the catalog first, because a denied query would abort the transaction.
    """

    def __init__(self, syntax: Syntax, builder: InsertBuilder) -> None:
        self._syntax, self._builder = syntax, builder
        self._mysql = syntax is Syntax.MYSQL
        self._key_column = "unique_now" if self._mysql else "unique_key"
        self._tables = {"batches": replace(builder.table, name="outbox_task_batches"), "tasks": builder.table}
        self._in_canceled_batch = _IN_CANCELED_BATCH % (" /*M!110602 LOCK IN SHARE MODE */" if self._mysql else "")
        self._sight = _Sight.BATCHES

    def store_dropped(self, rows: Sequence[Row]) -> Steps[int]:
        """Store those of some inserted or dropped tasks that no other task absorbs, and return their number."""
        first = {(row.type, f"{row.unique_key}."): row for row in reversed(rows) if row.unique_key is not None}
        if not first:
            return 0
        yield from self._read_sight()
        added = 0
        for _, of_type in groupby((first[key] for key in sorted(first)), lambda row: row.type):
            for chunk in batched(of_type, _MAX_KEYS, strict=False):
                added += yield from self._search(chunk)
        return added

    def leave_canceled_batch(self, row: Row) -> Steps[None]:
        """Keep a stored replacement from being canceled with the batch of the task that it has replaced."""
        yield from self._read_sight()
        if self._sight is not _Sight.BATCHES:
            return
        # The query is first, because on MySQL the UPDATE would also lock an open batch.
        found = yield self._count_holders([row], self._in_canceled_batch)
        if found and found[0][0]:
            yield from self._update(row, f"member_key = NULL, batch = NULL, {_mark_claim(self._mysql, _STOPPED)}", [])

    def _read_sight(self) -> Steps[None]:
        if not self._mysql:
            names = [table.qualified(self._syntax) for table in self._tables.values()]
            found = yield Statement(self._sql(_READ_SIGHT), names, is_query=True)
            self._sight = _Sight(found[0][0] if found else 0)

    def _search(self, rows: Sequence[Row]) -> Steps[int]:
        """Find by bisection the tasks of one type that are neither stored nor absorbed, and store them."""
        settled = yield from self._count_settled(rows)
        if settled == len(rows):
            return 0
        added = 0
        for part in batched(rows, (len(rows) + 1) // 2 if settled else 1, strict=False):
            added += yield from (self._search(part) if settled else self._store(part[0]))
        return added

    def _count_settled(self, rows: Sequence[Row]) -> Steps[int]:
        """Count the tasks that need no takeover. A member is settled if its batch has its member key.

        A key that is free does need one, because its task may have been canceled since the INSERT.
        """
        while self._sight is not _Sight.NOTHING:
            if all(row.member_key for row in rows):
                sql = f"SELECT count(*) FROM {{tasks}} WHERE batch = ? AND member_key IN ({_marks(rows)})"
                found = yield self._query(sql, [rows[0].batch, *(row.member_key for row in rows)])
            else:
                found = yield self._count_holders(rows, f"NOT ({self._being_canceled(for_member=False)})")
            if found:
                return int(found[0][0])
            self._sight = _Sight(self._sight - 1)
        return len(rows)

    def _store(self, row: Row) -> Steps[int]:
        """Write one task. The INSERT is for a key that has become free."""
        assignments, args = replacement(self._builder, row, self._mysql, _STOPPED)
        assignments += f", unique_kept = {self._builder.placeholder('unique_kept', self._mysql, False)}"
        args.append(row.once)
        if row.batch:
            assignments += ", member_key = ?, batch = ?"
            args += (row.member_key, row.batch)
        elif self._sight is _Sight.BATCHES:  # batch is last, because on MySQL an assignment sees the earlier ones
            kept = f"CASE WHEN NOT {self._in_canceled_batch} THEN"
            assignments += f", member_key = {kept} member_key END, batch = {kept} batch END"
        only = f" AND ({self._being_canceled(for_member=bool(row.batch))})"
        if (yield from self._update(row, assignments, args, only)):
            return 1
        [insert] = self._builder.statements(self._syntax, [row])
        return insert.added((yield Statement(insert.sql, insert.args)))

    def _being_canceled(self, *, for_member: bool) -> str:
        """Return the condition for a task that absorbs no enqueue."""
        stopped = "status = 'RUNNING' AND cancel_requested_at IS NOT NULL"
        if for_member:  # the row must not leave an open batch, which would then complete without it
            stopped += " AND batch IS NULL"
        if self._sight is _Sight.BATCHES:
            stopped += f" OR {self._in_canceled_batch}"
        return f"NOT unique_kept AND ({stopped})"

    def _count_holders(self, rows: Sequence[Row], condition: str) -> Statement:
        index, end = "", f" AND (unique_kept OR {UNFINISHED})"
        if self._mysql:  # on MariaDB 11.6.2 and later, a snapshot would make concurrent updates fail
            index, end = " /*M!110602 FORCE INDEX (outbox_tasks_unique_idx) */", " /*M!110602 FOR UPDATE */"
        where = f"task_type = ? AND {self._key_column} IN ({_marks(rows)}) AND {condition}{end}"
        return self._query(
            f"SELECT count(*) FROM {{tasks}}{index} WHERE {where}", [rows[0].type, *map(self._key, rows)]
        )

    def _update(self, row: Row, assignments: str, args: list[object], only: str = "") -> Steps[bool]:
        where = f"task_type = ? AND {self._key_column} = ?"
        values: list[object] = [row.type, self._key(row)]
        if self._mysql:  # an UPDATE by key can lock a range of the unique index
            found = yield Statement(self._sql(f"SELECT id FROM {{tasks}} WHERE {where}"), values, is_query=True)
            if not found:
                return False
            where, values = "id = ?", [found[0][0]]
        sql = f"UPDATE {{tasks}} SET {assignments} WHERE {where} AND {UNFINISHED}{only}"
        return bool((yield Statement(self._sql(sql), [*args, *values])))

    def _query(self, sql: str, args: Sequence[object]) -> Statement:
        return Statement(self._sql(sql), args, is_query=True, ignored=_UNREADABLE)

    def _key(self, row: Row) -> str:
        return f"{row.unique_key}." if self._mysql else f"{row.unique_key}"

    def _sql(self, template: str) -> str:
        """Convert the placeholders, and then insert the names of the tables, which can contain any character."""
        sql = self._builder.table.statement(self._syntax, template)
        return re.sub(r"\{(\w+)}", lambda name: self._tables[name[1]].statement(self._syntax, "", ""), sql)


def _marks(rows: Sequence[Row]) -> str:
    return ", ".join("?" * len(rows))
