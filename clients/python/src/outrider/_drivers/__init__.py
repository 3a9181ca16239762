"""Selection of a driver by the type of the caller's object. A driver's module is imported on first use."""

from collections.abc import Awaitable, Callable, Coroutine
from functools import lru_cache
from importlib import import_module
from typing import Any

from .base import AsyncDriver, Driver

# The top-level package and the name of a class, and the module and the name of its driver.
_DRIVERS = {
    ("psycopg", "Connection"): ("psycopg", "Psycopg"),
    ("psycopg", "AsyncConnection"): ("psycopg", "AsyncPsycopg"),
    ("pymysql", "Connection"): ("pymysql", "PyMySQL"),
    ("django", "BaseDatabaseWrapper"): ("django", "Django"),
    ("django", "ConnectionProxy"): ("django", "Django"),
    ("sqlalchemy", "Connection"): ("sqlalchemy", "SQLAlchemy"),
    ("sqlalchemy", "Session"): ("sqlalchemy", "SQLAlchemy"),
    ("sqlalchemy", "scoped_session"): ("sqlalchemy", "SQLAlchemy"),
    ("sqlalchemy", "AsyncConnection"): ("sqlalchemy_asyncio", "AsyncSQLAlchemy"),
    ("sqlalchemy", "AsyncSession"): ("sqlalchemy_asyncio", "AsyncSQLAlchemy"),
    ("sqlalchemy", "async_scoped_session"): ("sqlalchemy_asyncio", "AsyncSQLAlchemy"),
}


@lru_cache(maxsize=64)
def _driver_class(kind: type, base: type) -> Callable[[object], Any]:
    for parent in kind.__mro__:
        if entry := _DRIVERS.get((parent.__module__.partition(".")[0], parent.__name__)):
            found: type = getattr(import_module(f"{__name__}.{entry[0]}"), entry[1])
            if issubclass(found, base):
                return found
            if base is Driver:
                raise TypeError(f"{kind.__name__} is asynchronous; use AsyncOutbox or AsyncInbox, and await the call")
            raise TypeError(f"{kind.__name__} is synchronous; use Outbox or Inbox")
    raise TypeError(
        f"{kind.__module__}.{kind.__name__} is not a transaction; pass a psycopg or PyMySQL connection, "
        "a SQLAlchemy session or connection, or django.db.connection"
    )


def driver(tx: object) -> Driver:
    kind: type = tx.__class__  # not type(tx): instrumentation wraps connections in proxies
    result: Driver = _driver_class(kind, Driver)(tx)
    return result


def transaction(tx: object) -> Driver:
    db = driver(tx)
    db.require_transaction()
    return db


def async_driver(tx: object) -> AsyncDriver:
    kind: type = tx.__class__
    result: AsyncDriver = _driver_class(kind, AsyncDriver)(tx)
    return result


def guarded[T](tx: object, operation: Callable[[AsyncDriver], Awaitable[T]]) -> Coroutine[Any, Any, T]:
    """Return a coroutine for the operation. The transaction cannot commit until the coroutine has started."""
    db = async_driver(tx)
    release = db.guard()

    async def outrider_call() -> T:  # Python's "never awaited" warning shows this name
        release()
        await db.open()
        db.require_transaction()
        return await operation(db)

    return outrider_call()
