"""Django's database connections."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from django.db import connections, transaction

from .._errors import ConfigurationError
from .._sql import Syntax
from .base import Driver, autocommit_error

_SYNTAX = {"postgresql": Syntax.POSTGRES, "mysql": Syntax.MYSQL}


class Django(Driver):
    def __init__(self, connection: Any) -> None:
        # Each attribute of django.db.connection costs a thread-local lookup, so resolve the proxy once.
        conn = self._conn = connection if hasattr(type(connection), "cursor") else connections[connection.alias]
        if conn.vendor not in _SYNTAX:
            raise ConfigurationError(f"{conn.vendor} is not supported; use PostgreSQL or MySQL")
        self.syntax = _SYNTAX[conn.vendor]

    def require_transaction(self) -> None:
        if not self._conn.in_atomic_block and self._conn.get_autocommit():
            raise autocommit_error(f"use transaction.atomic(using={self._conn.alias!r})")

    def execute(self, sql: str, args: Sequence[object]) -> int:
        with self._conn.cursor() as cursor:
            cursor.execute(sql, args)
            return int(cursor.rowcount)

    def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]:
        with self._conn.cursor() as cursor:
            cursor.execute(sql, args)
            return list(cursor.fetchall())

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        with transaction.atomic(using=self._conn.alias):
            yield
            if self._conn.needs_rollback:  # atomic would undo the block without an error
                raise transaction.TransactionManagementError("the work caught a database error, so it was rolled back")
