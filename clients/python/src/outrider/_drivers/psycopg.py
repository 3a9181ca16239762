"""psycopg 3."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Any

import psycopg
from psycopg.pq import TransactionStatus
from psycopg.rows import tuple_row

from .._errors import ConfigurationError, NotAwaitedError
from .._sql import Syntax
from .base import AsyncDriver, Driver, autocommit_error, ended_error

_OPEN = (TransactionStatus.INTRANS, TransactionStatus.INERROR)
_RAW_CURSORS = (psycopg.RawCursor, psycopg.AsyncRawCursor)


def _require_transaction(conn: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> None:
    if conn.autocommit and not conn.closed and conn.pgconn.transaction_status not in _OPEN:
        raise autocommit_error("use connection.transaction()")


def _syntax(conn: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> Syntax:
    if conn.pgconn.pipeline_status:
        raise ConfigurationError("psycopg's pipeline mode is not supported, because it delays row counts and errors")
    return Syntax.POSTGRES_NUMBERED if issubclass(conn.cursor_factory, _RAW_CURSORS) else Syntax.POSTGRES


@lru_cache(maxsize=16)
def _checked_cursor(factory: Any) -> Any:
    """Return a cursor class that calls its attribute check once it holds the connection's lock.

    An earlier check would miss a ROLLBACK that is waiting for the lock.
    """

    class CheckedCursor(factory):  # type: ignore[misc]
        def _execute_gen(self, *args: Any, **kwargs: Any) -> Any:
            self.check()
            return super()._execute_gen(*args, **kwargs)

    return CheckedCursor


class _Scope:
    """The transaction or savepoint in which a call was made."""

    def __init__(self, conn: psycopg.Connection[Any] | psycopg.AsyncConnection[Any]) -> None:
        self._conn = conn
        # Without autocommit, the first statement begins the transaction.
        self._begun = conn.autocommit or conn.pgconn.transaction_status != TransactionStatus.IDLE
        self._depth = conn._num_transactions  # changes when a savepoint's block begins or ends

    def check(self) -> None:
        if self._conn._num_transactions != self._depth:
            raise ended_error()
        if self._begun and self._conn.pgconn.transaction_status == TransactionStatus.IDLE:
            raise ended_error()
        self._begun = True


class Psycopg(Driver):
    def __init__(self, conn: psycopg.Connection[Any]) -> None:
        self._conn = conn
        self._check = _Scope(conn).check  # another thread can roll back
        self.syntax = _syntax(conn)

    def require_transaction(self) -> None:
        _require_transaction(self._conn)

    def execute(self, sql: str, args: Sequence[object]) -> int:
        factory: type = self._conn.cursor_factory
        cursor = _checked_cursor(factory)(self._conn)
        cursor.check = self._check
        return int(cursor.execute(sql, args).rowcount)

    def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]:
        return self._conn.cursor(row_factory=tuple_row).execute(sql, args).fetchall()


class _WaitGuard:
    """Replaces one connection's wait method while a call has not been awaited.

    psycopg has no commit hook, but every operation passes through wait.
    """

    def __init__(self, conn: psycopg.AsyncConnection[Any]) -> None:
        self._conn = conn
        self.calls = 0

    def release(self) -> None:
        self.calls -= 1
        if not self.calls and vars(self._conn).get("wait") is self:
            del vars(self._conn)["wait"]

    async def __call__(self, *args: Any, **kwargs: Any) -> None:
        conn = self._conn
        del vars(conn)["wait"]
        # Abort the transaction on the server, which turns COMMIT into ROLLBACK. The operation
        # still runs, so that psycopg's record of open transaction blocks stays correct.
        try:
            if conn.pgconn.transaction_status == TransactionStatus.INTRANS:
                conn.pgconn.exec_(b"SELECT 'an Outrider call was not awaited'::integer")
            elif conn.pgconn.transaction_status == TransactionStatus.IDLE:
                raise NotAwaitedError
        except psycopg.Error:
            conn.pgconn.finish()
        with suppress(psycopg.Error):
            await conn.wait(*args, **kwargs)
        raise NotAwaitedError


class AsyncPsycopg(AsyncDriver):
    def __init__(self, conn: psycopg.AsyncConnection[Any]) -> None:
        self._conn = conn
        self._check = _Scope(conn).check

    def guard(self) -> Callable[[], None]:
        guard = vars(self._conn).get("wait")
        if not isinstance(guard, _WaitGuard):
            guard = vars(self._conn)["wait"] = _WaitGuard(self._conn)
        guard.calls += 1
        return guard.release

    async def open(self) -> None:
        self.syntax = _syntax(self._conn)

    def require_transaction(self) -> None:
        _require_transaction(self._conn)

    async def confirm_transaction(self) -> None:
        async with self._conn.lock:
            self._check()

    async def execute(self, sql: str, args: Sequence[object]) -> int:
        factory: type = self._conn.cursor_factory
        cursor = _checked_cursor(factory)(self._conn)
        cursor.check = self._check
        return int((await cursor.execute(sql, args)).rowcount)

    async def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]:
        return await (await self._conn.cursor(row_factory=tuple_row).execute(sql, args)).fetchall()
