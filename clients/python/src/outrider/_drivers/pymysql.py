"""PyMySQL."""

from collections.abc import Sequence
from typing import Any

from pymysql.constants.SERVER_STATUS import SERVER_STATUS_IN_TRANS
from pymysql.cursors import Cursor

from .._sql import Syntax
from .base import Driver, autocommit_error


class PyMySQL(Driver):
    syntax = Syntax.MYSQL

    def __init__(self, conn: Any) -> None:
        self._conn = conn

    def require_transaction(self) -> None:
        if not self._conn.get_autocommit():
            return
        self._conn.ping(reconnect=False)  # an error does not update the status, even if it rolls back
        if not self._conn.server_status & SERVER_STATUS_IN_TRANS:
            raise autocommit_error("call connection.begin() first")

    def execute(self, sql: str, args: Sequence[object]) -> int:
        return int(self._conn.cursor(Cursor).execute(sql, args))  # without a result set, there is nothing to close

    def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]:
        with self._conn.cursor(Cursor) as cursor:
            cursor.execute(sql, args)
            return list(cursor.fetchall())
