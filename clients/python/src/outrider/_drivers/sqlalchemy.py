"""SQLAlchemy's Session and Connection."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from sqlalchemy import Connection, NestedTransaction
from sqlalchemy.orm import Session, SessionTransaction, scoped_session

from .._errors import ConfigurationError
from .._sql import Syntax
from .base import Driver, autocommit_error

_SYNTAX = {
    ("postgresql", "format"): Syntax.POSTGRES,
    ("postgresql", "pyformat"): Syntax.POSTGRES,
    ("postgresql", "numeric_dollar"): Syntax.POSTGRES_NUMBERED,
    ("mysql", "format"): Syntax.MYSQL,
    ("mysql", "pyformat"): Syntax.MYSQL,
    ("mariadb", "format"): Syntax.MYSQL,
    ("mariadb", "pyformat"): Syntax.MYSQL,
}


def _autocommits(conn: Connection) -> bool:
    """Ask the driver, because autocommit can be set on the engine, on the connection or in connect_args."""
    native: Any = conn.connection.driver_connection
    if hasattr(native, "get_autocommit"):  # MySQL
        return bool(native.get_autocommit())
    return bool(getattr(conn.connection.dbapi_connection, "autocommit", False))


def _bytes_as_hex(sql: str, args: Sequence[object]) -> tuple[str, list[object]]:
    """Avoid the driver's escaping of bytes, which ignores NO_BACKSLASH_ESCAPES and in aiomysql 0.3 can raise."""
    placeholders = tuple("UNHEX(%s)" if isinstance(arg, bytes) else "%s" for arg in args)
    return sql.replace("%%", "%%%%") % placeholders, [arg.hex() if isinstance(arg, bytes) else arg for arg in args]


class SQLAlchemy(Driver):
    def __init__(self, tx: Session | scoped_session[Session] | Connection) -> None:
        self._tx = tx() if isinstance(tx, scoped_session) else tx
        self.conn = self._connection()
        dialect = self.conn.dialect
        syntax = _SYNTAX.get((dialect.name, dialect.paramstyle))
        if syntax is None:
            raise ConfigurationError(f"{dialect.name}+{dialect.driver} is not supported; use PostgreSQL or MySQL")
        self.syntax = syntax

    def require_transaction(self) -> None:
        if _autocommits(self.conn):
            raise autocommit_error("use an engine whose isolation_level is not AUTOCOMMIT")

    def _connection(self) -> Connection:
        # A session emits a pending SAVEPOINT when it is asked for its connection, so this is not cached.
        return self._tx.connection() if isinstance(self._tx, Session) else self._tx

    def execute(self, sql: str, args: Sequence[object]) -> int:
        if self.conn.dialect.driver in ("aiomysql", "asyncmy"):
            sql, args = _bytes_as_hex(sql, args)
        return self._connection().exec_driver_sql(sql, tuple(args)).rowcount

    def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]:
        return self._connection().exec_driver_sql(sql, tuple(args)).all()

    def flush(self) -> None:
        if isinstance(self._tx, Session):
            self._tx.flush()

    def begin_nested(self) -> SessionTransaction | NestedTransaction:
        return self._tx.begin_nested()

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        nested = self.begin_nested()
        try:
            yield
            nested.commit()
        except BaseException:
            with suppress(Exception):  # keep the cause: after a MySQL deadlock, the savepoint does not exist
                nested.rollback()
            raise
