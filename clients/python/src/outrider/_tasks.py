"""The registry of task handlers."""

from collections.abc import Callable, Iterable
from datetime import timedelta
from types import EllipsisType
from typing import TypeVar

from ._asgi import AsgiApplication
from ._dispatcher import TaskDispatcher
from ._endpoint import Endpoint
from ._errors import ConfigurationError
from ._failures import MAX_TYPE, SUFFIX
from ._handlers import Handler
from ._rows import NOT_A_HEADER_VALUE
from ._schedules import Schedule, schedule
from ._signatures import Keys, NoKeys
from ._wsgi import WsgiApplication

_Function = TypeVar("_Function", bound=Callable[..., object])


class Tasks:
    """Verifies a worker's requests, and calls the handler for each task's type.

    secrets are the worker's http.secrets; give several while you rotate them. Only a mounted endpoint needs them.
    max_body is in bytes.
    """

    def __init__(self, secrets: str | Iterable[str] | EllipsisType = ..., *, max_body: int = 1 << 20) -> None:
        if max_body < 1:
            raise ConfigurationError("max_body must be positive")
        self._handlers: dict[str, Handler] = {}
        self._channels: set[object] = set()  # those that are serving these handlers
        keys = NoKeys() if secrets is ... else Keys(secrets)
        self._endpoint = Endpoint(keys, TaskDispatcher(self._handlers, max_body))
        self.asgi = AsgiApplication(self._endpoint)
        """The endpoint for FastAPI or Starlette. It runs synchronous handlers in threads."""
        self.wsgi = WsgiApplication(self._endpoint)
        """The endpoint for Flask. It runs each call of an async handler on a new event loop."""

    def handler(
        self,
        task_type: str,
        *,
        cron: str | None = None,
        zone: str | None = None,
        every: timedelta | None = None,
        max_attempts: int | None = None,
    ) -> Callable[[_Function], _Function]:
        """Register a function, synchronous or async, for a task type.

        It may take the payload, a TaskRequest, or both. The payload's annotation selects the decoding:
        bytes, str, a dataclass, a Pydantic model, or by default the content type.
        Returning completes the task, and a returned string is stored as its result. Raise Retry, Snooze, Defer,
        HoldType or Fail for the other outcomes. Any other exception is a retry.

        cron or every makes the task recur, with an empty payload.
        cron has five fields, or six with seconds first. zone is its IANA time zone, by default UTC.
        A cron of "-" turns the schedule off.

        max_attempts replaces that of run for this type. A separate worker needs types[].max_attempts instead.
        """
        if not isinstance(task_type, str):
            raise ConfigurationError('name the task type, as in @tasks.handler("SendReceipt")')
        if not task_type or NOT_A_HEADER_VALUE.search(task_type):
            raise ConfigurationError(f"a worker cannot send the task type {task_type!r} in a header")
        return self._register(task_type, schedule(cron, zone, every), max_attempts, None)

    def on_failed(self, task_type: str, *, max_attempts: int | None = None) -> Callable[[_Function], _Function]:
        """Register the function that runs when a task of a type has become FAILED. Register its handler first.

        It may take the payload, a TaskFailure and a TaskRequest. The payload is None if it cannot be decoded, so its
        annotation must allow that. The function runs as a task of the type task_type + ".failed", with the usual
        outcomes, and can run twice. A separate worker needs types[].on_failed.
        """
        if not isinstance(task_type, str):
            raise ConfigurationError('name the task type, as in @tasks.on_failed("SendReceipt")')
        if task_type not in self._handlers:
            raise ConfigurationError(f"the task type {task_type!r} has no handler; register it before on_failed")
        if self._handlers[task_type].failure_of:
            raise ConfigurationError(f"{task_type!r} is a failure task, which cannot have a failure handler")
        if len(task_type) > MAX_TYPE:
            raise ConfigurationError(f"a task type with a failure handler has at most {MAX_TYPE} characters")
        return self._register(task_type + SUFFIX, {}, max_attempts, task_type)

    def _settings(self) -> list[dict[str, object]]:
        return [
            {
                "type": name,
                **handler.schedule,
                **({"max_attempts": handler.max_attempts} if handler.max_attempts else {}),
                **({"failure_of": handler.failure_of} if handler.failure_of else {}),
            }
            for name, handler in self._handlers.items()
        ]

    def _register(
        self, task_type: str, recurrence: Schedule, max_attempts: int | None, failure_of: str | None
    ) -> Callable[[_Function], _Function]:
        if max_attempts is not None and (type(max_attempts) is not int or max_attempts < 1):
            raise ConfigurationError(f"max_attempts must be a positive integer, not {max_attempts!r}")

        def register(function: _Function) -> _Function:
            if task_type in self._handlers:
                raise ConfigurationError(f"the task type {task_type!r} already has a handler")
            # The tasks of a late ordinary handler wait, whereas these tasks would never be created.
            if self._channels and (failure_of or recurrence):
                raise ConfigurationError(
                    f"the handler of {task_type!r} would never run, because Outrider has already started; "
                    "import its module before you call run, run_forever or Delivery"
                )
            self._handlers[task_type] = Handler(function, recurrence, max_attempts, failure_of)
            return function

        return register
