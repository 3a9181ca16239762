"""The answer to a task or an event. The channel sends its members, and the HTTP endpoint converts it."""

from typing import Literal, NamedTuple

from ._handlers import HoldType, Outcome, Retry
from ._lookup import TRUNCATED_MARK

_MAX_RESULT = 1 << 20  # bytes; the worker refuses a longer response
_MAX_MESSAGE = 16_000  # characters; the worker treats a very large response as a transport error

type Kind = Literal[
    "done",
    "threw",
    "retry",
    "fail",
    "defer",
    "snooze",
    "hold",
    "running",
    "interrupted",
    "unstarted",
    "no_handler",
    "too_large",
]


class Reply(NamedTuple):
    outcome: Kind
    message: str = ""
    """The result of a task that is done, or else the error."""
    delay: int | None = None
    """In seconds."""
    retry_after: str | None = None
    ambiguous: Literal[True] | None = None
    cost: float | None = None


DONE = Reply("done")
INTERRUPTED = Reply("interrupted", "the application's shutdown interrupted the task")
GIVEN_UP = Reply("unstarted", "Outrider had stopped waiting for the call")


def too_large(max_body: int) -> Reply:
    return Reply("too_large", f"the body has more than {max_body} bytes; raise max_body")


def reply_to(outcome: Outcome, *, interrupted: bool = False) -> Reply:
    reply = INTERRUPTED if interrupted and outcome.kind == "retry" else _outcome_reply(outcome)
    return reply if outcome.cost is None else reply._replace(cost=outcome.cost)


def _fit_result(result: str) -> str:
    encoded = result[: _MAX_RESULT + 1].encode(errors="replace")
    if len(encoded) <= _MAX_RESULT:
        return encoded.decode()
    return encoded[: _MAX_RESULT - len(TRUNCATED_MARK)].decode(errors="ignore") + TRUNCATED_MARK


def _kind_of(outcome: Outcome) -> Kind:
    if outcome.kind == "retry":
        return "retry" if isinstance(outcome.error, Retry) else "threw"
    if outcome.wait:
        return "snooze" if outcome.wait == "task" else "hold"
    return "defer" if outcome.kind == "defer" else "fail"


def _outcome_reply(outcome: Outcome) -> Reply:
    if outcome.kind == "complete":
        return Reply("done", _fit_result(outcome.message)) if outcome.message else DONE
    return Reply(
        _kind_of(outcome),
        outcome.message[:_MAX_MESSAGE],
        delay=None if outcome.retry_after_header else outcome.retry_after,
        retry_after=outcome.retry_after_header,
        ambiguous=True if isinstance(outcome.error, HoldType) and outcome.error._ambiguous else None,
    )
