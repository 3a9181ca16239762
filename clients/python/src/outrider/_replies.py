"""The answer to a task or an event, in the form that the HTTP endpoint and the channel share."""

from collections.abc import Mapping
from typing import NamedTuple

from ._handlers import HoldType, Outcome, Retry
from ._lookup import TRUNCATED_MARK

HANDLER_THREW = "the handler threw an exception: "  # reports show it without the HTTP status
_STATUS = {"retry": 500, "defer": 429, "fail": 422}
_MAX_RESULT = 1 << 20  # bytes; the worker refuses a longer response
_MAX_MESSAGE = 16_000  # characters; the worker treats a very large response as a transport error


class Reply(NamedTuple):
    status: int
    body: str = ""
    headers: Mapping[str, str] = {}


DONE = Reply(204)
INTERRUPTED = Reply(503, "the application's shutdown interrupted the task", {"outrider-refusal": "interrupted"})


def still_running(message: str) -> Reply:
    return Reply(429, message, {"outrider-refusal": "running"})


def too_large(max_body: int) -> Reply:
    return Reply(413, f"the body has more than {max_body} bytes; raise max_body")


def reply_to(outcome: Outcome, *, interrupted: bool = False) -> Reply:
    reply = INTERRUPTED if interrupted and outcome.kind == "retry" else _outcome_reply(outcome)
    if outcome.cost is None:
        return reply
    return reply._replace(headers={**reply.headers, "outrider-cost": str(outcome.cost)})


def _fit_result(result: str) -> str:
    encoded = result[: _MAX_RESULT + 1].encode(errors="replace")
    if len(encoded) <= _MAX_RESULT:
        return encoded.decode()
    return encoded[: _MAX_RESULT - len(TRUNCATED_MARK)].decode(errors="ignore") + TRUNCATED_MARK


def _outcome_reply(outcome: Outcome) -> Reply:
    if outcome.kind == "complete":
        return Reply(200, _fit_result(outcome.message), {"outrider-result-in": "body"}) if outcome.message else DONE
    headers: dict[str, str] = {"outrider-wait": outcome.wait} if outcome.wait else {}
    if isinstance(outcome.error, HoldType) and outcome.error._ambiguous:
        headers["outrider-ambiguous"] = "1"
    if outcome.retry_after_header:
        headers["retry-after"] = outcome.retry_after_header
    elif outcome.retry_after is not None:
        headers["retry-after"] = headers["outrider-delay"] = str(outcome.retry_after)
    prefix = HANDLER_THREW if outcome.kind == "retry" and not isinstance(outcome.error, Retry) else ""
    return Reply(_STATUS[outcome.kind], (prefix + outcome.message)[:_MAX_MESSAGE], headers)
