"""The task protocol, independent of how a task arrives. The HTTP endpoint and the channel both use it."""

import logging
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from urllib.parse import unquote

from ._failures import parse_failure
from ._handlers import Handler, Outcome, TaskRequest
from ._replies import Reply, reply_to
from ._running import RunningTasks

_log = logging.getLogger("outrider")

_EPOCH = datetime.fromtimestamp(0, UTC)


def _number(text: str, digits: int) -> int | None:
    return int(text) if len(text) <= digits and text.isascii() and text.isdigit() else None


class TaskDispatcher:
    """Finds the handler of a task, and knows which tasks are running. Header names are in lower case."""

    def __init__(self, handlers: Mapping[str, Handler], max_body: int) -> None:
        self.handlers = handlers
        self.max_body = max_body
        self._running = RunningTasks()
        self._warned_types: set[str] = set()

    def list_types(self) -> str:
        """Return the answer to a probe."""
        return "".join(f"{task_type}\n" for task_type in self.handlers)

    def cancel(self, task_id: str) -> bool:
        """Signal the handler of a task. Return False if that is not running in this process."""
        if request := self._running.get(task_id):
            object.__setattr__(request, "canceled", True)  # the request is read-only for the handler
        return request is not None

    def admit(self, headers: Mapping[str, str], body: bytes) -> Reply | RunningTask:
        """Refuse a task, or mark it as running. In that case, the caller must run its handler and then end it."""
        task_type = headers.get("outrider-type", "")
        handler = self.handlers.get(task_type)
        if handler is None:
            return Reply("no_handler", f'no handler is registered for the task type "{task_type}"')
        failure = None
        if handler.failure_of and not (failure := parse_failure(headers.get("outrider-failure", ""))):
            return Reply("fail", f'"{task_type}" is a failure task, but has no valid header Outrider-Failure')
        unique_key = unquote(headers.get("outrider-aggregate-id-encoded", "")) or headers.get("outrider-aggregate-id")
        attempt = _number(headers.get("outrider-attempt", "")[:18], 18)
        deadline = _number(headers.get("outrider-deadline", ""), 14)
        request = TaskRequest(
            id=headers["webhook-id"],
            type=task_type,
            body=body,
            unique_key=unique_key or None,
            schema_version=headers.get("outrider-schema-version") or None,
            batch=unquote(headers.get("outrider-batch", "")) or None,
            attempt=1 if attempt is None else attempt,
            max_attempts=_number(headers.get("outrider-max-attempts", ""), 9) or None,
            deadline=None if deadline is None else _EPOCH + timedelta(milliseconds=deadline),
            headers=headers,
            _failure=failure,
        )
        if handler.max_attempts not in (None, request.max_attempts) and task_type not in self._warned_types:
            self._warned_types.add(task_type)
            advice = "set types[].max_attempts in the worker's configuration"
            _log.warning(
                "max_attempts=%d of the handler for %s has no effect; %s", handler.max_attempts, task_type, advice
            )
        if not self._running.start(request):
            return Reply("running", "an earlier attempt of this task, or a task with its unique key, is still running")
        return RunningTask(handler, request, self._running)


class RunningTask:
    """A task that the dispatcher has admitted."""

    def __init__(self, handler: Handler, request: TaskRequest, running: RunningTasks) -> None:
        self.handler = handler
        self.request = request
        self.deadline = request.deadline
        self._running = running
        self._interrupted = False

    def interrupt(self) -> None:
        """Record that the application is shutting down, so that a failure uses no attempt."""
        self._interrupted = True

    def reply(self, outcome: Outcome) -> Reply:
        return reply_to(outcome, interrupted=self._interrupted)

    def end(self) -> None:
        self._running.end(self.request)
