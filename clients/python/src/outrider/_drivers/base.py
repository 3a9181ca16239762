"""What the outbox and the inbox need from a driver."""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from typing import Any

from .._errors import NoTransactionError
from .._sql import Syntax

# Savepoints need distinct names, because on MySQL a nested one would replace the outer one.
_SAVEPOINT = "SAVEPOINT outrider_{:x}"


def autocommit_error(remedy: str) -> NoTransactionError:
    return NoTransactionError(
        f"the connection is in autocommit mode, so Outrider's row would commit without your data; {remedy}"
    )


def ended_error() -> NoTransactionError:
    return NoTransactionError(
        "the transaction ended before the call had finished; await each call before you commit or roll back"
    )


class Driver(ABC):
    """The caller's connection or session."""

    syntax: Syntax

    @abstractmethod
    def require_transaction(self) -> None:
        """Raise NoTransactionError if a statement would commit by itself."""

    @abstractmethod
    def execute(self, sql: str, args: Sequence[object]) -> int:
        """Run a statement, and return the number of affected rows."""

    @abstractmethod
    def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]: ...

    def flush(self) -> None:  # noqa: B027 (only an ORM has pending changes)
        """Send the ORM's pending changes, so that their row locks precede the event's INSERT."""

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        """Undo the block's statements if it raises."""
        savepoint = _SAVEPOINT.format(id(self))
        self.execute(savepoint, ())
        try:
            yield
        except BaseException:
            with suppress(Exception):  # fails only if the whole transaction is lost, as after a MySQL deadlock
                self.execute(f"ROLLBACK TO {savepoint}", ())
                self.execute(f"RELEASE {savepoint}", ())
            raise
        self.execute(f"RELEASE {savepoint}", ())


class AsyncDriver(ABC):
    """The asynchronous form of Driver. Call open before the other methods, except guard."""

    syntax: Syntax

    @abstractmethod
    def guard(self) -> Callable[[], None]:
        """Keep the transaction from committing until the returned function is called."""

    @abstractmethod
    async def open(self) -> None:
        """Obtain the connection, and set syntax."""

    @abstractmethod
    def require_transaction(self) -> None: ...

    @abstractmethod
    async def confirm_transaction(self) -> None:
        """Raise NoTransactionError if the transaction in which the call was made has ended."""

    @abstractmethod
    async def execute(self, sql: str, args: Sequence[object]) -> int:
        """Run a statement, unless another task has ended the transaction in which the call was made."""

    @abstractmethod
    async def query(self, sql: str, args: Sequence[object] = ()) -> Sequence[Sequence[Any]]: ...

    async def flush(self) -> None:  # noqa: B027
        """See Driver.flush."""

    @asynccontextmanager
    async def savepoint(self) -> AsyncIterator[None]:
        savepoint = _SAVEPOINT.format(id(self))
        await self.execute(savepoint, ())
        try:
            yield
        except BaseException:
            with suppress(Exception):
                await self.execute(f"ROLLBACK TO {savepoint}", ())
                await self.execute(f"RELEASE {savepoint}", ())
            raise
        await self.execute(f"RELEASE {savepoint}", ())
