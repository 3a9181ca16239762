"""Deduplication in the consumer's transaction."""

import inspect
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import contextmanager
from typing import Any
from uuid import UUID

from ._drivers import guarded, transaction
from ._drivers.base import AsyncDriver
from ._errors import ValidationError
from ._rows import text_size
from ._sql import Syntax, Table, error_code

_MYSQL_DUPLICATE = 1062
_MYSQL_DEADLOCK = 1213
# Galera reports a conflict only to the next statement. That must not be the savepoint's rollback, whose errors
# are ignored: the caller's COMMIT would then succeed, and commit nothing.
_PROBE = "do 0"


def inbox_key(consumer: str, event_id: str | UUID) -> tuple[str, str]:
    text_id = str(event_id) if isinstance(event_id, UUID) else event_id
    for field, text in (("consumer", consumer), ("event_id", text_id)):
        if not text_size(field, text):
            raise ValidationError(field, "is empty")
        if len(text) > 255:
            raise ValidationError(field, "has more than 255 characters")
        if text.endswith(" "):  # MySQL ignores trailing spaces in comparisons
            raise ValidationError(field, "ends with a space")
    return str.__str__(consumer), str.__str__(text_id)


def require_callable(work: object) -> None:
    if not callable(work):  # the caller has probably run the work already, for duplicates too
        raise TypeError(f"work must be a function, not {type(work).__name__}")


def run_work(work: Callable[[], object]) -> None:
    """Call synchronous work, and refuse a result which shows that the work has not run."""
    result = work()
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        if inspect.iscoroutine(result):
            result.close()
        raise TypeError(f"work returned a {type(result).__name__} and has not run; async work needs AsyncInbox")


class BaseInbox:
    def __init__(self, *, schema: str | None = None) -> None:
        """Create an inbox. schema is the PostgreSQL schema or MySQL database of the table inbox_events."""
        self._table = Table(schema, "inbox_events", "inbox")

    def _insert(self, syntax: Syntax) -> str:
        conflict = "" if syntax is Syntax.MYSQL else " on conflict do nothing"
        return self._table.statement(
            syntax, "insert into ", f" (consumer, event_id) values (?, ?){conflict}", quote=False
        )

    def _delete(self, syntax: Syntax) -> str:
        return self._table.statement(syntax, "delete from ", " where consumer = ? and event_id = ?", quote=False)

    def _raise_unless_duplicate(self, error: Exception) -> None:
        if error_code(error) != _MYSQL_DUPLICATE:
            self._table.explain(error)
            raise error


class Inbox(BaseInbox):
    """Applies each event once, by recording its ID in the transaction that does the work."""

    def once(self, tx: object, consumer: str, event_id: str | UUID, work: Callable[[], object]) -> bool:
        """Call work and return True, or return False if the consumer has already handled the event.

        work must write through tx and must not commit. Commit afterwards, and then acknowledge the message.
        If work raises, its writes and the record are undone, even if the caller catches the error and commits.
        If Galera has aborted the transaction meanwhile, error 1213 is raised instead.
        A concurrent call for the same event waits for this transaction to end.
        """
        require_callable(work)
        key = inbox_key(consumer, event_id)
        db = transaction(tx)
        sql = self._insert(db.syntax)
        with db.savepoint():
            try:
                is_new = db.execute(sql, key) > 0
            except Exception as error:
                self._raise_unless_duplicate(error)
                is_new = False
            if is_new:
                try:
                    run_work(work)
                except Exception:
                    if db.syntax is Syntax.MYSQL:
                        with _only_deadlock():
                            db.execute(_PROBE, ())
                    raise
        return is_new

    def forget(self, tx: object, consumer: str, event_id: str | UUID) -> None:
        """Let the consumer handle the event again, for example before a replay."""
        key = inbox_key(consumer, event_id)
        db = transaction(tx)
        try:
            db.execute(self._delete(db.syntax), key)
        except Exception as error:
            self._table.explain(error)
            raise


class AsyncInbox(BaseInbox):
    """Inbox for the connections that AsyncOutbox accepts, with the same protection against a missing await."""

    def once(
        self, tx: object, consumer: str, event_id: str | UUID, work: Callable[[], Awaitable[object] | None]
    ) -> Coroutine[Any, Any, bool]:
        """See Inbox.once. If work returns an awaitable, it is awaited."""
        require_callable(work)
        key = inbox_key(consumer, event_id)

        async def once(db: AsyncDriver) -> bool:
            sql = self._insert(db.syntax)
            async with db.savepoint():
                try:
                    is_new = await db.execute(sql, key) > 0
                except Exception as error:
                    self._raise_unless_duplicate(error)
                    is_new = False
                if is_new:
                    await db.confirm_transaction()
                    try:
                        await run_async_work(work)
                    except Exception:
                        if db.syntax is Syntax.MYSQL:
                            with _only_deadlock():
                                await db.execute(_PROBE, ())
                        raise
            return is_new

        return guarded(tx, once)

    def forget(self, tx: object, consumer: str, event_id: str | UUID) -> Coroutine[Any, Any, None]:
        """See Inbox.forget."""
        key = inbox_key(consumer, event_id)

        async def forget(db: AsyncDriver) -> None:
            try:
                await db.execute(self._delete(db.syntax), key)
            except Exception as error:
                self._table.explain(error)
                raise

        return guarded(tx, forget)


@contextmanager
def _only_deadlock() -> Iterator[None]:
    try:
        yield
    except Exception as error:
        if error_code(error) == _MYSQL_DEADLOCK:
            raise


async def run_async_work(work: Callable[[], Awaitable[object] | None]) -> None:
    result = work()
    if inspect.isawaitable(result):
        await result
    else:
        run_work(lambda: result)
