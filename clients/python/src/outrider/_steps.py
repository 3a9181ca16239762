"""Calls of several statements, written as generators without I/O, which synchronous and asynchronous drivers share."""

from collections.abc import Generator, Sequence
from typing import Any, NamedTuple

from ._drivers.base import AsyncDriver, Driver
from ._sql import error_code

DENIED = (1142, 1143)  # MySQL's errors for a missing privilege


class Statement(NamedTuple):
    sql: str
    args: Sequence[object]
    is_query: bool = False
    ignored: tuple[int, ...] = ()
    """MySQL's errors for which a query returns no rows. They must leave the transaction usable."""


# Yields statements, and receives their rows or their numbers of affected rows.
type Steps[T] = Generator[Statement, Any, T]


def run[T](db: Driver, steps: Steps[T]) -> T:
    result: object = None
    while isinstance(step := _advance(steps, result), Statement):
        try:
            result = (db.query if step.is_query else db.execute)(step.sql, step.args)
        except Exception as error:
            if not _ignores(step, error):
                raise
            result = ()
    return step


async def run_async[T](db: AsyncDriver, steps: Steps[T]) -> T:
    result: object = None
    while isinstance(step := _advance(steps, result), Statement):
        try:
            result = await (db.query if step.is_query else db.execute)(step.sql, step.args)
        except Exception as error:
            if not _ignores(step, error):
                raise
            result = ()
    return step


def _ignores(step: Statement, error: Exception) -> bool:
    return error_code(error) in step.ignored


def _advance[T](steps: Steps[T], result: object) -> Statement | T:
    try:
        return steps.send(result)
    except StopIteration as end:
        value: T = end.value
        return value
