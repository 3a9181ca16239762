"""SQLAlchemy's AsyncSession and AsyncConnection, which run the synchronous driver in a greenlet."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from sqlalchemy import Connection, Engine, event
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.ext.asyncio import AsyncConnection, AsyncSession, async_scoped_session
from sqlalchemy.orm import Session, SessionTransaction

from .._errors import NotAwaitedError, NoTransactionError
from .base import AsyncDriver, ended_error
from .sqlalchemy import SQLAlchemy

# The calls that have not been awaited, for each session or connection that has the listeners below.
_unawaited: WeakKeyDictionary[Session | Connection, set[object]] = WeakKeyDictionary()
# SQLAlchemy reports a transaction or savepoint as current until its ROLLBACK has finished, and a statement
# would be queued behind that. For the watched engines, _rolled_back has it from the start of the ROLLBACK.
_watched: WeakSet[Engine] = WeakSet()
_rolled_back: WeakSet[object] = WeakSet()


def _before_session_commit(session: Session) -> None:
    if _unawaited[session]:
        raise NotAwaitedError


def _after_session_transaction(session: Session, transaction: SessionTransaction) -> None:
    if transaction.parent is None:
        _unawaited[session].clear()


def _before_connection_commit(conn: Connection) -> None:
    if _unawaited[conn]:
        _unawaited[conn].clear()
        conn.connection.rollback()  # SQLAlchemy sends no ROLLBACK after a failed commit
        raise NotAwaitedError


def _before_connection_rollback(conn: Connection) -> None:
    _unawaited[conn].clear()


def _mark_rolled_back(conn: Connection, *_: object) -> None:
    if innermost := conn.get_nested_transaction() or conn.get_transaction():
        _rolled_back.add(innermost)


def _listen(target: Connection | Engine, name: str, listener: Callable[[Connection], None]) -> None:
    try:
        event.listen(target, name, listener)
    except InvalidRequestError:  # before 2.0.38, for an engine that execution_options has derived
        event.registry._EventKey(target, name, listener, target).listen()


class AsyncSQLAlchemy(AsyncDriver):
    def __init__(self, tx: AsyncSession | async_scoped_session[AsyncSession] | AsyncConnection) -> None:
        self._tx = tx() if isinstance(tx, async_scoped_session) else tx
        self._transaction: object = None
        self._conn: Connection | None = None

    def _target(self) -> Session | Connection:
        target = self._tx.sync_session if isinstance(self._tx, AsyncSession) else self._tx.sync_connection
        if target is None:
            raise NoTransactionError("the connection has not been started; use async with engine.begin()")
        return target

    def _innermost(self) -> object:
        target = self._target()
        return target.get_nested_transaction() or target.get_transaction()

    def guard(self) -> Callable[[], None]:
        target = self._target()
        self._transaction = self._innermost()
        calls = _unawaited.get(target)
        if calls is None:
            calls = _unawaited[target] = set()
            if isinstance(target, Session):
                event.listen(target, "before_commit", _before_session_commit)
                event.listen(target, "after_transaction_end", _after_session_transaction)
            else:
                _listen(target, "commit", _before_connection_commit)
                _listen(target, "rollback", _before_connection_rollback)
        call = object()
        calls.add(call)
        return lambda: calls.discard(call)

    def _check(self) -> None:
        """After a rollback, SQLAlchemy would begin another transaction, which the caller might commit."""
        current = self._innermost()
        if self._transaction is None:
            self._transaction = current
        elif current is not self._transaction:
            raise ended_error()
        if self._conn and (self._conn.get_nested_transaction() or self._conn.get_transaction()) in _rolled_back:
            raise ended_error()

    async def _watch(self, engine: Engine) -> None:
        _listen(engine, "rollback", _mark_rolled_back)
        _listen(engine, "rollback_savepoint", _mark_rolled_back)
        await self.query("SELECT 1")  # waits for a ROLLBACK that began before the listeners were added
        _watched.add(engine)

    async def confirm_transaction(self) -> None:
        self._check()

    async def open(self) -> None:
        self._check()
        self._driver = await self._tx.run_sync(SQLAlchemy)
        self.syntax = self._driver.syntax
        conn = self._conn = self._driver.conn
        # After a session's whole transaction, the pool rolls back the connection again.
        if conn.engine not in _watched and (conn is self._target() or conn.in_nested_transaction()):
            await self._watch(conn.engine)
        self._check()

    def require_transaction(self) -> None:
        self._driver.require_transaction()

    async def execute(self, sql: str, args: Sequence[object]) -> int:
        self._check()
        affected = await self._tx.run_sync(lambda _: self._driver.execute(sql, args))
        self._check()
        return affected

    async def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]:
        self._check()
        return await self._tx.run_sync(lambda _: self._driver.query(sql, args))

    async def flush(self) -> None:
        if isinstance(self._tx, AsyncSession):
            await self._tx.flush()

    @asynccontextmanager
    async def savepoint(self) -> AsyncIterator[None]:
        self._check()
        nested = self._transaction = await self._tx.run_sync(lambda _: self._driver.begin_nested())
        try:
            yield
            await self._tx.run_sync(lambda _: nested.commit())
        except BaseException:
            with suppress(Exception):  # see SQLAlchemy.savepoint
                await self._tx.run_sync(lambda _: nested.rollback())
            raise
