"""Canceling, stopping, moving and replacing a task.

A + at the end of claimed_by marks a running task whose row holds a replacement.
"""

from typing import Literal

from ._lookup import NEWEST, UNFINISHED, has_id, status_query, to_status
from ._rows import Row
from ._sql import DO_NOTHING, MYSQL_NOW, InsertBuilder, Syntax, time_argument
from ._steps import DENIED, Statement, Steps
from ._takeover import Takeover, replacement

Call = Literal["cancel", "stop", "move", "replace"]

_REPLACED = "status = 'RUNNING' AND claimed_by LIKE '%+'"
_CONDITIONS = {
    "cancel": f"{UNFINISHED} AND (status <> 'RUNNING' OR {_REPLACED})",
    "stop": UNFINISHED,
    "move": f"{UNFINISHED} AND (status = 'PENDING' OR {_REPLACED})",
    "replace": UNFINISHED,
}
# Unlike DO NOTHING, this locks the existing row.
_LOCK_DUPLICATE = (
    f" ON CONFLICT (task_type, unique_key) WHERE unique_kept OR {UNFINISHED} DO UPDATE SET attempts = 0 WHERE false"
)


class Change:
    """One call."""

    def __init__(self, builder: InsertBuilder, call: Call, target: Row | str | None) -> None:
        """target has the type and unique key. For "stop", it can also be the result of lookup_id."""
        self._builder, self.call, self.target = builder, call, target

    def explain(self, error: Exception) -> None:
        if isinstance(self.target, str):
            self._builder.table.explain_lookup(error)
        self._builder.table.explain_change(error)

    def steps(self, syntax: Syntax) -> Steps[bool]:
        if not isinstance(self.target, Row):
            return self.target is not None and (yield from self._stop_by_id(syntax, self.target))
        row, table = self.target, self._builder.table
        assignments, args = self._assignments(row, syntax is Syntax.MYSQL)

        def update(where: str, *values: object) -> Statement:
            after = f" SET {assignments} WHERE {where} AND {_CONDITIONS[self.call]}"
            return Statement(table.statement(syntax, "UPDATE ", after), [*args, *values])

        if syntax is Syntax.MYSQL:  # an UPDATE of an absent key would lock a range of the unique index
            where, key = "task_type = ? AND unique_now = ?", (row.type, f"{row.unique_key}.")
            found = yield Statement(table.statement(syntax, "SELECT id FROM ", f" WHERE {where}"), key, is_query=True)
            changed = bool(found) and (yield update("id = ?", found[0][0])) > 0
        else:
            where, key = "task_type = ? AND unique_key = ?", (row.type, f"{row.unique_key}")
            changed = (yield update(where, *key)) > 0
        if self.call != "replace":
            return changed or (self.call != "move" and (yield from self._cancel_failed(syntax, row)))
        if not changed:
            [insert] = self._builder.statements(syntax, [row])
            sql = insert.sql if syntax is Syntax.MYSQL else insert.sql.removesuffix(DO_NOTHING) + _LOCK_DUPLICATE
            if insert.added((yield Statement(sql, insert.args))):
                return True
            # The INSERT has locked the row that holds the key, so that row cannot finish before this UPDATE.
            if not (yield update(where, *key)):
                return False
        yield from Takeover(syntax, self._builder).leave_canceled_batch(row)
        return True

    def _cancel_failed(self, syntax: Syntax, row: Row) -> Steps[bool]:
        """Discard the failed task that has freed a key, which an operator could still redrive."""
        table = self._builder.table
        if syntax is not Syntax.MYSQL:  # a denied query would abort the transaction
            check = table.statement(syntax, "SELECT 1 WHERE has_table_privilege(?::text, 'SELECT')")
            if not (yield Statement(check, [table.qualified(syntax)], is_query=True)):
                return False
        status = to_status((yield Statement(*status_query(table, syntax, row), is_query=True, ignored=DENIED)))
        if status is None or status.state != "Failed" or status.id is None:
            return False
        return (yield from self._stop_by_id(syntax, status.id))

    def _stop_by_id(self, syntax: Syntax, task_id: str) -> Steps[bool]:
        table, mysql = self._builder.table, syntax is Syntax.MYSQL
        query = table.statement(syntax, "SELECT id FROM ", f" WHERE {has_id(mysql)}{NEWEST}")
        found = yield Statement(query, [task_id], is_query=True)
        if not found:
            return False
        # The UPDATE checks the ID again, because a replacement may have taken the row.
        # Without coalesce, MariaDB would use the index of task_id, and lock a range of it.
        after = f" SET {_cancellation(mysql)} WHERE id = ? AND coalesce({has_id(mysql)}, false) AND {UNFINISHED}"
        return bool((yield Statement(table.statement(syntax, "UPDATE ", after), [found[0][0], task_id])))

    def _assignments(self, row: Row, mysql: bool) -> tuple[str, list[object]]:
        if self.call in ("cancel", "stop"):
            return _cancellation(mysql), []
        if self.call == "replace":
            return replacement(self._builder, row, mysql)
        rest = ", asked = asked + 1" if mysql else ""  # MySQL counts only the rows that change
        time = self._builder.placeholder("available_at", mysql, row.delay > 0)
        return f"available_at = {time}{rest}", [time_argument(row, mysql)]


def _cancellation(mysql: bool) -> str:
    now = MYSQL_NOW if mysql else "clock_timestamp()"
    return (  # status is last, because on MySQL an assignment sees the earlier ones
        f"cancel_requested_at = CASE WHEN status = 'RUNNING' THEN {now} END, "
        f"done_at = CASE WHEN status <> 'RUNNING' THEN {now} END, "
        "unique_kept = (unique_kept AND status = 'RUNNING'), "
        "status = CASE WHEN status = 'RUNNING' THEN 'RUNNING' ELSE 'DISCARDED' END"
    )
