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
        """The position of the event or task in its list."""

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


class BatchExistsError(OutriderError):
    """A batch already has the name. Nothing was added, and the transaction is still usable."""

    def __str__(self) -> str:
        return f"the batch {self.args[0]!r} already exists; use a new name, also after a batch has ended"


class BatchClosedError(OutriderError):
    """A batch has completed, or does not exist. Nothing was added, and the transaction is still usable."""

    def __str__(self) -> str:
        return (
            f"the batch {self.args[0]!r} has completed or does not exist; "
            "add members in the transaction that creates the batch, or in the handler of a member"
        )


class UniqueKeyTakenError(OutriderError):
    """Another task holds the unique key of a member, so the batch would not wait for that work. Roll back."""

    def __str__(self) -> str:
        return (
            f"another task holds the unique key of a member of the batch {self.args[0]!r}; "
            "roll back, and use member_key instead of unique_key to avoid duplicates within a batch"
        )


class SignatureError(OutriderError):
    """A request is unsigned, stale or wrongly signed. Respond with status 401."""
