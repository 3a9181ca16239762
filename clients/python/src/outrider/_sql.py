"""Table names, placeholders, and the INSERT statements for events and tasks."""

import re
import shlex
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import Enum
from functools import lru_cache
from itertools import count

from ._errors import ConfigurationError, MissingTableError, ValidationError
from ._rows import (
    AVAILABLE_AT,
    BATCH,
    CONTENT_TYPE,
    GROUP,
    HEADERS,
    KEY,
    MEMBER_KEY,
    MICROSECOND,
    PRIORITY,
    Row,
    text_size,
)

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


class Syntax(Enum):
    """A dialect and the driver's placeholders."""

    POSTGRES = "postgres %s"
    POSTGRES_NUMBERED = "postgres $1"
    MYSQL = "mysql %s"

    __hash__ = object.__hash__  # Enum's is written in Python, and each statement looks up a cache


@dataclass(frozen=True, slots=True)
class Table:
    schema: str | None
    name: str
    migration_set: str

    def __post_init__(self) -> None:
        if self.schema is not None:
            try:
                if not text_size("schema", self.schema):
                    raise ValidationError("schema", "is empty; use None for the connection's default")
            except ValidationError as error:
                raise ConfigurationError(str(error)) from None

    def qualified(self, syntax: Syntax, *, quote: bool = True) -> str:
        """Return the name of the table in SQL, with its schema."""
        mark = "`" if syntax is Syntax.MYSQL else '"'
        name = mark + self.name + mark if quote else self.name
        if self.schema:
            if syntax is not Syntax.MYSQL and len(self.schema.encode()) > 63:
                raise ConfigurationError("schema has more than 63 bytes, and PostgreSQL would truncate it")
            name = f"{mark}{self.schema.replace(mark, mark * 2)}{mark}.{name}"
        return name

    def statement(self, syntax: Syntax, *pieces: str, quote: bool = True) -> str:
        """Put the table between pieces of SQL. Each ? in them becomes a placeholder of the driver."""
        name = self.qualified(syntax, quote=quote)
        if syntax is not Syntax.POSTGRES_NUMBERED:
            return name.replace("%", "%%").join(piece.replace("%", "%%").replace("?", "%s") for piece in pieces)
        numbers = count(1)
        return name.join(re.sub(r"\?", lambda _: f"${next(numbers)}", piece) for piece in pieces)

    def explain(self, error: Exception) -> None:
        """Raise an error that names the remedy, if the driver's error has one."""
        code = error_code(error)
        if code in ("42P01", "3F000", 1146, 1049):
            problem = f"{self.name} does not exist or is not visible"
            if self.migration_set == "stream":
                problem += " (outrider.run delivers events, and creates their table, only with the option to)"
            raise MissingTableError(f"{problem}; create it: {self._migration(error)}") from error
        if code == "42804":
            raise ConfigurationError("payload_column does not match the type of the payload column") from error
        if code in ("42703", 1054):
            remedy = f"check it with: outrider migrate status{self._flags()}"
            raise ConfigurationError(f"{self.name} is outdated or is not an Outrider table; {remedy}") from error

    def explain_change(self, error: Exception) -> None:
        """Like explain. Changing a task needs more privileges than enqueuing one."""
        self.explain(error)
        self._explain_denial(error, "grant those of the role app: outrider migrate grants")

    def explain_lookup(self, error: Exception) -> None:
        """Like explain. Reading a task needs an optional privilege."""
        self.explain(error)
        self._explain_denial(error, "grant SELECT on the table: outrider migrate grants --with task-lookup")

    def explain_batch(self, error: Exception) -> None:
        """Like explain. Batches need optional privileges."""
        self.explain(error)
        self._explain_denial(error, "grant the privileges for batches: outrider migrate grants --with batches")

    def _explain_denial(self, error: Exception, remedy: str) -> None:
        if error_code(error) in ("42501", 1044, 1142, 1143):
            raise ConfigurationError(f"the database user lacks a privilege on {self.name}; {remedy}") from error

    def _migration(self, error: Exception) -> str:
        if type(error).__module__ == "django.db.utils":  # only Django's migrations reach its test database
            dialect = "mysql" if isinstance(error_code(error), int) else "postgres"
            sets = self.migration_set + ("" if self.migration_set == "inbox" else ",ops")
            command = f"outrider migrate sql --format django --dialect {dialect} --set {sets}{self._schema_flag()}"
            return f"{command} --out APP/migrations && python manage.py migrate"
        return f"outrider migrate up{self._flags()}"

    def _flags(self) -> str:
        sets = "" if self.migration_set == "stream" else f" --set {self.migration_set}"
        return sets + self._schema_flag()

    def _schema_flag(self) -> str:
        return f" --schema {shlex.quote(self.schema)}" if self.schema else ""


def error_code(error: BaseException) -> str | int | None:
    """Return PostgreSQL's SQLSTATE or MySQL's error number, also if Django or SQLAlchemy has wrapped the error."""
    for candidate in (error, error.__cause__):
        if candidate is None:
            break
        if candidate.args and isinstance(candidate.args[0], int):
            return candidate.args[0]
        state = getattr(candidate, "sqlstate", None) or getattr(candidate, "pgcode", None)
        if isinstance(state, str):
            return state
    return None


_OPTIONAL = (
    (KEY, "event_key"),
    (CONTENT_TYPE, "content_type"),
    (HEADERS, "headers"),
    (AVAILABLE_AT, "available_at"),
    (GROUP, "group_key"),
    (PRIORITY, "priority"),
    (BATCH, "batch"),
    (MEMBER_KEY, "member_key"),
)
_CASTS = {
    "event_id": "::uuid",
    "task_id": "::uuid",
    "unique_key": "::text",
    "unique_kept": "::boolean",
    "headers": "::json",
    "available_at": "::timestamptz",
    "priority": "::smallint",
}
MYSQL_NOW = "timestampdiff(microsecond, '1970-01-01 00:00:00', utc_timestamp(6))"
DO_NOTHING = " ON CONFLICT DO NOTHING"
ON_DUPLICATE = " ON DUPLICATE KEY UPDATE asked = asked + 1"


def id_argument(row: Row, mysql: bool) -> object:
    return bytes.fromhex(row.id.replace("-", "")) if mysql else row.id


def time_argument(row: Row, mysql: bool) -> object:
    at = row.available_at
    return row.delay or ((at - EPOCH) // MICROSECOND if at and mysql else at)


@dataclass(slots=True)
class Insert:
    sql: str
    args: list[object]
    rows: int
    counts_duplicates_twice: bool

    def added(self, affected: int) -> int:
        return 2 * self.rows - affected if self.counts_duplicates_twice else affected


class InsertBuilder:
    def __init__(self, table: Table, payload_column: str) -> None:
        self.table = table
        self._tasks = table.migration_set == "tasks"
        self._payload_column = payload_column
        self._cached_sql = lru_cache(maxsize=128)(self._sql)

    def statements(self, syntax: Syntax, rows: list[Row]) -> list[Insert]:
        if len(rows) == 1:
            row = rows[0]
            if row.columns or self._tasks or self._payload_column == "json":
                return [self._insert(syntax, rows, row.columns)]
            # One event without options is the most frequent call, and needs none of the general bookkeeping.
            row_id = bytes.fromhex(row.id.replace("-", "")) if syntax is Syntax.MYSQL else row.id
            args: list[object] = [row_id, row.aggregate_type, row.aggregate_id, row.type, row.payload]
            return [Insert(self._cached_sql(syntax, 0, (False,), False), args, 1, False)]
        return [self._insert(syntax, batch, columns) for batch, columns in self._split(syntax, rows)]

    @staticmethod
    def _split(syntax: Syntax, rows: list[Row]) -> Iterator[tuple[list[Row], int]]:
        max_params = 32767 if syntax is Syntax.POSTGRES_NUMBERED else 65535  # asyncpg counts in a signed integer
        max_bytes = 4 << 20 if syntax is Syntax.MYSQL else 8 << 20
        first = columns = size = 0
        for i, row in enumerate(rows):
            row_size = row.size()
            params = (i - first + 1) * (5 + (columns | row.columns).bit_count())
            if i > first and (params > max_params or size + row_size > max_bytes):
                yield rows[first:i], columns
                first, columns, size = i, 0, 0
            columns |= row.columns
            size += row_size
        if rows:
            yield rows[first:], columns

    def _insert(self, syntax: Syntax, rows: list[Row], columns: int) -> Insert:
        mysql = syntax is Syntax.MYSQL
        args: list[object] = []
        delayed = []
        unique = False
        for row in rows:
            row_id, payload = id_argument(row, mysql), self.payload_argument(row)
            if self._tasks:
                args += (row_id, row.type, payload, row.unique_key, row.once)
                unique = unique or row.unique_key is not None or row.member_key is not None
            else:
                args += (row_id, row.aggregate_type, row.aggregate_id, row.type, payload)
            delayed.append(row.delay > 0)
            if not columns:
                continue
            if columns & KEY:
                args.append(row.key)
            if columns & CONTENT_TYPE:
                args.append(row.content_type)
            if columns & HEADERS:
                args.append(row.headers)
            if columns & AVAILABLE_AT:
                args.append(time_argument(row, mysql))
            if columns & GROUP:
                args.append(row.group)
            if columns & PRIORITY:
                args.append(row.priority)
            if columns & BATCH:
                args += (row.batch, row.member_key)
        build = self._cached_sql if len(rows) <= 200 else self._sql
        return Insert(build(syntax, columns, tuple(delayed), unique), args, len(rows), unique and mysql)

    def payload_argument(self, row: Row) -> bytes | str | None:
        return row.payload.decode() if self._payload_column == "json" and row.payload is not None else row.payload

    def placeholder(self, column: str, mysql: bool, delayed: bool) -> str:
        if delayed and column == "available_at":
            return f"{MYSQL_NOW} + ?" if mysql else "clock_timestamp() + ?::bigint * interval '1 microsecond'"
        if mysql:
            return "?"
        # Without the cast, PostgreSQL would read JSON text as bytea and interpret its backslashes.
        return f"?::{self._payload_column}" if column == "payload" else "?" + _CASTS.get(column, "")

    def _sql(self, syntax: Syntax, columns: int, delayed: tuple[bool, ...], unique: bool) -> str:
        mysql = syntax is Syntax.MYSQL
        if self._tasks:
            names = ["task_id", "task_type", "payload", "unique_key", "unique_kept"]
        else:
            names = ["event_id", "aggregate_type", "aggregate_id", "event_type", "payload"]
        names += [name for bit, name in _OPTIONAL if columns & bit]
        forms = {d: f"({', '.join(self.placeholder(name, mysql, d) for name in names)})" for d in (False, True)}
        after = f" ({', '.join(names)}) VALUES {', '.join(forms[d] for d in delayed)}"
        if unique:
            after += ON_DUPLICATE if mysql else DO_NOTHING
        return self.table.statement(syntax, "INSERT INTO ", after)
