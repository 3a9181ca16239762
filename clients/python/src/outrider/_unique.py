"""The lock order of unique tasks, and the lookup of duplicates on MySQL.

Under REPEATABLE READ, an INSERT of a duplicate locks the end of the table until the transaction ends.
Known duplicates are therefore counted by primary key instead.
"""

from collections.abc import Iterator

from ._rows import Row
from ._sql import InsertBuilder, Syntax, Table
from ._steps import DENIED, Statement, Steps
from ._takeover import Takeover

_MAX_LOOKUP = 100
# The comment disables the lookup on MariaDB 11.6.2 and later, where a snapshot makes concurrent updates fail.
_FIND = " WHERE task_type = ? AND unique_now = ? /*M!110602 AND FALSE */"
# Changes no row if the task has released its key since the transaction's snapshot.
_COUNT = " SET asked = asked + 1 WHERE id = ? AND unique_now IS NOT NULL"


def insert_tasks(syntax: Syntax, builder: InsertBuilder, rows: list[Row]) -> Steps[int]:
    """Count the known duplicates, insert the other tasks in lock order, and return how many were new."""
    added = 0
    for group, sql, args in _lookups(syntax, builder.table, rows):
        found = (yield Statement(sql, args, is_query=True, ignored=DENIED)) if sql else ()
        start = 0
        for position, row_id in sorted(map(tuple, found)):
            added += yield from _insert(syntax, builder, group[start:position])
            start = position + (yield Statement(builder.table.statement(syntax, "UPDATE ", _COUNT), (row_id,)))
        added += yield from _insert(syntax, builder, group[start:])
    if added < len(rows):
        added += yield from Takeover(syntax, builder).store_dropped(rows)
    return added


def _insert(syntax: Syntax, builder: InsertBuilder, rows: list[Row]) -> Steps[int]:
    added = 0
    for insert in builder.statements(syntax, rows):
        added += insert.added((yield Statement(insert.sql, insert.args)))
    return added


def _index_key(row: Row) -> tuple[str, ...]:
    """Return the values of task_type and unique_now, or nothing for a task without a unique key."""
    return () if row.unique_key is None else (row.type, row.unique_key + ".")


def _lookups(syntax: Syntax, table: Table, rows: list[Row]) -> Iterator[tuple[list[Row], str, list[str]]]:
    """Sort the unique tasks, and yield groups with the query for their duplicates, which can be empty."""
    unique = iter(sorted(filter(_index_key, rows), key=_index_key))
    rows = [row if row.unique_key is None else next(unique) for row in rows]
    if syntax is not Syntax.MYSQL or not any(map(_index_key, rows)):
        yield rows, "", []
        return
    for group in _groups(rows):
        positions = (i for i, row in enumerate(group) if row.unique_key is not None)
        sql = " UNION ALL ".join(table.statement(syntax, f"SELECT {i} AS n, id FROM ", _FIND) for i in positions)
        yield group, sql, [value for row in group for value in _index_key(row)]


def _groups(rows: list[Row]) -> Iterator[list[Row]]:
    """A group ends before a repeated key, which the next lookup then finds."""
    start = 0
    previous: tuple[str, ...] | None = None
    for i, key in enumerate(map(_index_key, rows)):
        if i - start == _MAX_LOOKUP or key == previous:
            yield rows[start:i]
            start = i
        previous = key or previous
    yield rows[start:]
