"""The task protocol, independent of the web framework."""

import json
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from urllib.parse import unquote
lazy import asyncio  # slow to import, and not needed by synchronous applications

from ._errors import SignatureError
from ._failures import parse_failure
from ._handlers import Handler, Outcome, Retry, TaskRequest
from ._lookup import TRUNCATED_MARK
from ._running import RunningTasks
from ._signatures import Keys

_log = logging.getLogger("outrider")

_HANDLER_THREW = "the handler threw an exception: "  # reports show it without the HTTP status
_STATUS = {"retry": 500, "defer": 429, "fail": 422}
_MAX_RESULT = 1 << 20  # bytes; the worker refuses a longer response
_MAX_MESSAGE = 16_000  # characters; the worker treats a very large response as a transport error


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    headers: list[tuple[str, str]]
    body: bytes = b""


def _text(status: int, message: str, *headers: tuple[str, str], media: str = "text/plain; charset=utf-8") -> Response:
    body = message.encode(errors="replace")
    standard = [("content-type", media), ("content-length", str(len(body)))]
    return Response(status, [*standard, ("x-content-type-options", "nosniff"), *headers], body)


INTERRUPTED = _text(503, "the application's shutdown interrupted the task", ("outrider-refusal", "interrupted"))


def _respond(outcome: Outcome, *, interrupted: bool = False) -> Response:
    response = INTERRUPTED if interrupted and outcome.kind == "retry" else _outcome_response(outcome)
    if outcome.cost is None:
        return response
    return replace(response, headers=[*response.headers, ("outrider-cost", str(outcome.cost))])


def _fit_result(result: str) -> str:
    encoded = result[: _MAX_RESULT + 1].encode(errors="replace")
    if len(encoded) <= _MAX_RESULT:
        return encoded.decode()
    return encoded[: _MAX_RESULT - len(TRUNCATED_MARK)].decode(errors="ignore") + TRUNCATED_MARK


def _outcome_response(outcome: Outcome) -> Response:
    if outcome.kind == "complete":
        result = _fit_result(outcome.message)
        return _text(200, result, ("outrider-result-in", "body")) if result else Response(204, [])
    headers: list[tuple[str, str]] = [("outrider-wait", outcome.wait)] if outcome.wait else []
    if outcome.retry_after_header:
        headers.append(("retry-after", outcome.retry_after_header))
    elif outcome.retry_after is not None:
        headers += [(name, str(outcome.retry_after)) for name in ("retry-after", "outrider-delay")]
    prefix = _HANDLER_THREW if outcome.kind == "retry" and not isinstance(outcome.error, Retry) else ""
    return _text(_STATUS[outcome.kind], (prefix + outcome.message)[:_MAX_MESSAGE], *headers)


def content_length(headers: Mapping[str, bytes]) -> int | None:
    value = headers.get("content-length", b"")
    return int(value[:20]) if value.isdigit() else None


def _deadline(millis: bytes) -> datetime | None:
    if not millis.isdigit() or len(millis) > 14:
        return None
    return datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=int(millis))


def _max_attempts(number: bytes) -> int | None:
    return (int(number) or None) if number.isdigit() and len(number) <= 9 else None


class Endpoint:
    """Header names are in lower case, and their values are the bytes on the wire."""

    def __init__(self, keys: Keys, handlers: Mapping[str, Handler], max_body: int) -> None:
        self._keys = keys
        self._handlers = handlers
        self.max_body = max_body
        self._running = RunningTasks()
        self._warned_types: set[str] = set()

    def early_response(self, method: str, headers: Mapping[str, bytes], size: int | None) -> Response | None:
        """Return the response to a request whose body must not be read."""
        if method == "OPTIONS":
            return self._cancel(headers) if headers.get("outrider-cancel") == b"1" else self._answer_probe(headers)
        if method != "POST":
            return _text(405, "a task request must use POST", ("allow", "POST"))
        if size is not None and size > self.max_body:
            return _text(413, f"the body has more than {self.max_body} bytes; raise max_body")
        return None

    def _answer_probe(self, headers: Mapping[str, bytes]) -> Response:
        recognized = ("outrider-probe", "1")
        try:
            self._keys.verify_options(b"outrider-probe", headers)
        except SignatureError as error:
            return _text(401, str(error), recognized)
        if headers.get("outrider-probe") == b"schedules":
            schedules = [{"type": name, **h.schedule} for name, h in sorted(self._handlers.items()) if h.schedule]
            body = json.dumps({"schedules": schedules}, separators=(",", ":"))
            return _text(200, body, recognized, media="application/json")
        return _text(200, "".join(f"{task_type}\n" for task_type in self._handlers), recognized)

    def _cancel(self, headers: Mapping[str, bytes]) -> Response:
        try:
            self._keys.verify_options(b"outrider-cancel", headers)
        except SignatureError as error:
            return _text(401, str(error))
        request = self._running.get(headers["webhook-id"].decode(errors="replace"))
        if request is None:
            return _text(404, "this task is not running in this process")
        object.__setattr__(request, "canceled", True)  # the request is read-only for the handler
        return Response(204, [])

    def _route(self, headers: Mapping[str, bytes], body: bytes) -> Response | tuple[Handler, TaskRequest]:
        """Refuse a task, or mark it as running. In that case, the caller must remove the mark."""
        if refusal := self.early_response("POST", headers, len(body)):
            return refusal
        try:
            self._keys.verify_task(headers, body)
        except SignatureError as error:
            return _text(401, str(error))
        text = {name: value.decode(errors="replace") for name, value in headers.items()}
        task_type, attempt = text.get("outrider-type", ""), headers.get("outrider-attempt", b"")
        handler = self._handlers.get(task_type)
        if handler is None:
            return _text(503, f'no handler is registered for the task type "{task_type}"')
        failure = None
        if handler.failure_of and not (failure := parse_failure(text.get("outrider-failure", ""))):
            return _text(422, f'"{task_type}" is a failure task, but the request has no valid header Outrider-Failure')
        unique_key = unquote(text.get("outrider-aggregate-id-encoded", "")) or text.get("outrider-aggregate-id")
        request = TaskRequest(
            id=text["webhook-id"],
            type=task_type,
            body=body,
            unique_key=unique_key or None,
            schema_version=text.get("outrider-schema-version") or None,
            batch=unquote(text.get("outrider-batch", "")) or None,
            attempt=int(attempt[:18]) if attempt.isdigit() else 1,
            max_attempts=_max_attempts(headers.get("outrider-max-attempts", b"")),
            deadline=_deadline(headers.get("outrider-deadline", b"")),
            headers=text,
            _failure=failure,
        )
        if handler.max_attempts not in (None, request.max_attempts) and task_type not in self._warned_types:
            self._warned_types.add(task_type)
            advice = "set types[].max_attempts in the worker's configuration"
            _log.warning(
                "max_attempts=%d of the handler for %s has no effect; %s", handler.max_attempts, task_type, advice
            )
        if not self._running.start(request):
            message = "an earlier attempt of this task, or a task with its unique key, is still running"
            return _text(429, message, ("outrider-refusal", "running"))
        return handler, request

    def serve(
        self,
        method: str,
        headers: Mapping[str, bytes],
        read: Callable[[int], bytes],
        wait: Callable[[Awaitable[object]], object],
        interrupted: Callable[[], bool] = lambda: False,
    ) -> Response:
        size = content_length(headers)
        if response := self.early_response(method, headers, size):
            return response
        body, most = bytearray(), self.max_body + 1 if size is None else size
        while len(body) < most and (chunk := read(most - len(body))):
            body += chunk
        route = self._route(headers, bytes(body))
        if isinstance(route, Response):
            return route
        handler, request = route
        try:
            outcome = handler.run(request, wait)
            return _respond(outcome, interrupted=interrupted())
        finally:
            self._running.end(request)

    async def serve_async(self, headers: Mapping[str, bytes], body: bytes) -> Response:
        route = self._route(headers, body)
        if isinstance(route, Response):
            return route
        handler, request = route

        async def run() -> Outcome:
            try:
                return await handler.run_async(request)
            finally:
                self._running.end(request)

        # If the server cancels the request, a handler in a thread continues, and must keep its mark.
        return _respond(await (run() if handler.is_async else asyncio.shield(run())))
