"""The client's exceptions. Other database errors keep the driver's types, so retry logic still recognizes them."""


class OutriderError(Exception):
    """The base class of the client's errors."""


class ConfigurationError(OutriderError, ValueError):
    """A setting is invalid, or does not match the database."""


class ValidationError(OutriderError, ValueError):
    """A field was refused before any SQL ran. The transaction is still usable."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(field, problem)
        self.field = field
        self.problem = problem
        self.index: int | None = None
        """The position of the event or task in its batch."""

    def __str__(self) -> str:
        position = "" if self.index is None else f"item {self.index}: "
        return f"{position}{self.field} {self.problem}"


class NoTransactionError(OutriderError):
    """The connection would commit the statement separately from the caller's data."""


class NotAwaitedError(OutriderError):
    """An asynchronous call was not awaited, so its transaction must not commit."""

    def __str__(self) -> str:
        return (
            "a call of AsyncOutbox or AsyncInbox was not awaited, so this transaction cannot commit; "
            "await each call before you use the connection again"
        )


class MissingTableError(OutriderError):
    """A table does not exist. The message names the command that creates it."""


class SignatureError(OutriderError):
    """A request is unsigned, stale or wrongly signed. Respond with status 401."""
