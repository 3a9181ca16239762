"""The function of a task type or a listener: its arguments, and the outcome of a call."""

import inspect
import logging
import math
import operator
import os
import re
import typing
from annotationlib import Format
from collections.abc import Awaitable, Callable, Mapping
from contextvars import copy_context
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from decimal import Decimal
from functools import cache, reduce
from typing import Any, Literal
lazy import asyncio  # slow to import, and not needed by synchronous applications
lazy from concurrent.futures import ThreadPoolExecutor

from . import _payloads
from ._costs import CostMeter
from ._errors import ConfigurationError
from ._events import EventContext
from ._failures import TaskFailure
from ._rows import DEFAULT_CONTENT_TYPE
from ._schedules import Schedule
from ._tracing import continued_trace

_MAX_CONCURRENCY = 10_000  # of a worker

_log = logging.getLogger("outrider")

_MAX_DELAY = 30 * 24 * 60 * 60  # seconds
_UNDECODABLE = (ValueError, TypeError, ArithmeticError, RecursionError)


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskRequest:
    """One attempt of a task. The signature covers id, type, unique_key and body."""

    id: str
    """The same in every attempt. Use it for the inbox, and as the idempotency key of external calls."""
    type: str
    body: bytes
    unique_key: str | None
    """The unique key, or an adopted table's aggregate ID."""
    schema_version: str | None = None
    batch: str | None = None
    """The name of the batch of which the task is a member."""
    attempt: int
    max_attempts: int | None = None
    """The number of attempts after which the task fails. Workers of earlier releases send none."""
    deadline: datetime | None = None
    """When the worker stops waiting for the response, by its clock. Workers of earlier releases send none."""
    headers: Mapping[str, str]
    """The request's headers, with names in lower case."""
    canceled: bool = field(default=False, compare=False)
    """Becomes True when the worker asks the handler to stop. Raising then cancels the task; returning completes it."""
    _failure: TaskFailure | None = field(default=None, repr=False)
    _cost: CostMeter = field(default_factory=CostMeter, init=False, repr=False, compare=False)

    @property
    def last_attempt(self) -> bool:
        """Whether the task becomes FAILED if this attempt fails. It is False if max_attempts is unknown."""
        return self.max_attempts is not None and self.attempt >= self.max_attempts

    def report_cost(self, cost: float | Decimal | None) -> None:
        """Record what this attempt has used of the worker's cost, whatever its outcome.

        Several reports add up. One that is not a number from 0 to 1e15 is ignored and logged.
        """
        self._cost.add(self.id, cost)

    def _payload(self) -> tuple[bytes, str]:
        return self.body, self.headers.get("content-type") or DEFAULT_CONTENT_TYPE

    def _trace_headers(self) -> Mapping[str, str]:
        return self.headers

    def _name(self) -> str:
        return f"task {self.id}"


Request = TaskRequest | EventContext


def _seconds(after: timedelta | float) -> int:
    if isinstance(after, str):
        raise TypeError("after takes seconds or a timedelta; pass a Retry-After header as retry_after")
    seconds = after.total_seconds() if isinstance(after, timedelta) else after
    if seconds > _MAX_DELAY:
        raise ValueError("the delay exceeds the limit of 30 days")
    return max(1, math.ceil(seconds))


def _header_value(value: str | None) -> str | None:
    return str(value) if value is not None and re.fullmatch(r"[!-~]([ -~]{0,62}[!-~])?", str(value)) else None


class Retry(Exception):
    """Raise it to use an attempt and retry, not earlier than after (a timedelta, or seconds; at most 30 days).

    retry_after is an API's Retry-After header, which replaces after. The worker reads seconds or a date, up to an
    hour. It is ignored unless it has 1 to 64 printable ASCII characters.
    """

    def __init__(self, message: str, *, after: timedelta | float | None = None, retry_after: str | None = None) -> None:
        super().__init__(message)
        self.seconds = None if after is None else _seconds(after)
        self._header = _header_value(retry_after)


class Defer(Exception):
    """Raise it if this customer is limited. The task runs again later, normally without using an attempt.

    Its group waits too, for up to an hour. Without groups, the whole type waits once three tasks in a row are
    deferred. See Retry for after and retry_after. Without them, the worker's retry_delay applies.
    """

    _wait: Literal["task", "type"] | None = None

    def __init__(
        self,
        message: str = "deferred by the handler",
        *,
        after: timedelta | float | None = None,
        retry_after: str | None = None,
    ) -> None:
        super().__init__(message)
        self.seconds = 0 if after is None else _seconds(after)
        self._header = _header_value(retry_after)


class Snooze(Defer):
    """Raise it if this task is not ready. Only this task waits, any number of times, without using an attempt."""

    _wait = "task"


class HoldType(Defer):
    """Raise it if an API is limited or down. All tasks of this type wait, in all instances, for up to an hour.

    Without a delay, the wait doubles from 1 to 30 seconds. It normally uses no attempt.
    """

    _wait = "type"
    _ambiguous = False  # Its cause can also be this task alone.


class Fail(Exception):
    """Raise it to mark the task FAILED without further attempts."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """How one call of a handler ended."""

    kind: Literal["complete", "retry", "defer", "fail"]
    message: str = ""
    """The result of a completed task, or else the error message."""
    retry_after: int | None = None
    """In seconds."""
    error: BaseException | None = None
    retry_after_header: str | None = None
    """The Retry-After value that the handler has passed on. It replaces retry_after."""
    wait: Literal["task", "type"] | None = None
    """What waits after Snooze or HoldType, whose kind is "defer"."""
    cost: float | None = None
    """The sum of the valid reports, if there was one."""


def describe(error: BaseException) -> str:
    return f"{type(error).__name__}: {error}".removesuffix(": ")


_COMPLETE = Outcome("complete")


def _outcome(request: Request, result: object) -> Outcome:
    outcome = _COMPLETE if result is None else _interpret(request, result)
    cost = request._cost.total() if isinstance(request, TaskRequest) else None
    return outcome if cost is None else replace(outcome, cost=cost)


def _interpret(request: Request, result: object) -> Outcome:
    """Interpret what a handler has returned or raised."""
    if isinstance(result, Retry):
        return Outcome("retry", str(result), result.seconds, result, result._header)
    if isinstance(result, Defer):
        return Outcome("defer", str(result), result.seconds or None, result, result._header, result._wait)
    if isinstance(result, Fail):
        return Outcome("fail", str(result), None, result)
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        result = TypeError("the handler returned a generator, so its code has not run")
    if isinstance(result, BaseException):
        _log.error("%s of type %s raised an exception", request._name(), request.type, exc_info=result)
        return Outcome("retry", describe(result), None, result)
    return Outcome("complete", str.__str__(result) if isinstance(result, str) else "")


class Handler:
    def __init__(
        self,
        function: Callable[..., object],
        schedule: Schedule | None = None,
        max_attempts: int | None = None,
        failure_of: str | None = None,
        *,
        context: type[Request] = TaskRequest,
        payload: type | None = None,
    ) -> None:
        """failure_of is the task type whose failures the function handles, or None for an ordinary handler.

        context is the class of the function's second argument. payload replaces the annotation of the first.
        """
        self.failure_of = failure_of
        self._function = function
        self.schedule = schedule or {}
        self.max_attempts = max_attempts
        self.is_async = inspect.iscoroutinefunction(function)
        name = getattr(function, "__qualname__", repr(function))
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise ConfigurationError(f"handler {name} is a generator, so a call would not run it")
        self._arguments: dict[str, _payloads.Decoder | None] = {}  # None stands for the context
        self._failure_argument: str | None = None
        try:
            signature = inspect.signature(function, annotation_format=Format.FORWARDREF)
            for position, parameter in enumerate(signature.parameters.values()):
                if parameter.kind is parameter.POSITIONAL_ONLY:
                    raise TypeError(f"{parameter.name} is positional-only")
                if type(parameter.default).__module__ == "fastapi.params":
                    _log.warning("FastAPI does not provide %s to a task; create it in the handler", parameter.name)
                if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
                    continue
                has_payload = any(self._arguments.values())
                if has_payload and parameter.default is not parameter.empty:
                    continue
                annotation = _annotation(function, parameter)
                is_second = has_payload and position == 1 and annotation is Any
                if annotation is TaskFailure or (failure_of and is_second):
                    if not failure_of or self._failure_argument:
                        raise TypeError(f"{parameter.name}: only a handler of on_failed takes a TaskFailure, once")
                    self._failure_argument = parameter.name
                elif annotation is context or is_second or (failure_of and position == 2 and annotation is Any):
                    self._arguments[parameter.name] = None
                elif has_payload or annotation in (TaskRequest, EventContext):
                    expected = "a TaskRequest" if context is TaskRequest else "an EventContext"
                    raise TypeError(f"{parameter.name} is neither the payload nor {expected}")
                elif failure_of:
                    self._arguments[parameter.name] = _optional_decoder(parameter.name, annotation)
                else:
                    self._arguments[parameter.name] = _payloads.decoder(payload or annotation)
        except (TypeError, NameError) as error:
            raise ConfigurationError(f"handler {name}: {error}") from error

    def _call(self, request: Request) -> object:
        body, content_type = request._payload()
        try:
            arguments = {
                name: decode(body, content_type) if decode else request for name, decode in self._arguments.items()
            }
        except _UNDECODABLE as error:
            raise Fail(f"the payload cannot be decoded: {error}") from error
        if self._failure_argument and isinstance(request, TaskRequest):
            arguments[self._failure_argument] = request._failure
        return self._function(**arguments)

    def run(self, request: Request, wait: Callable[[Awaitable[object]], object]) -> Outcome:
        """Run the handler in this thread. wait runs an awaitable to its end."""
        with continued_trace(request._trace_headers()):
            try:
                result = self._call(request)
                while inspect.isawaitable(result):
                    result = wait(result)
            except (Exception, SystemExit) as error:
                result = error
            return _outcome(request, result)

    async def run_async(
        self, request: Request, guard: Callable[[Awaitable[object]], Awaitable[object]] = lambda awaitable: awaitable
    ) -> Outcome:
        """Run an async handler on this event loop, or another handler in a thread. guard wraps what is awaited."""

        def call() -> object:
            try:
                return self._call(request)
            except StopIteration as error:  # a Future cannot carry it
                raise RuntimeError("the handler raised StopIteration") from error

        with continued_trace(request._trace_headers()):
            try:
                result = call() if self.is_async else await in_thread(call)
                while inspect.isawaitable(result):
                    result = await guard(result)
            except (Exception, SystemExit) as error:
                result = error
            return _outcome(request, result)


def _optional_decoder(name: str, annotation: Any) -> _payloads.Decoder:
    """Return the decoder of a failure handler, which yields None for a payload that cannot be decoded."""
    if annotation not in (Any, object, bytes):
        members = typing.get_args(annotation) if typing.get_origin(annotation) is typing.Union else ()
        if type(None) not in members:
            raise TypeError(f"{name} is None if the payload cannot be decoded, so add | None to its annotation")
        annotation = reduce(operator.or_, (member for member in members if member is not type(None)))
    decode = _payloads.decoder(annotation)

    def decode_or_none(body: bytes, content_type: str) -> Any:
        try:
            return decode(body, content_type)
        except _UNDECODABLE:
            return None

    return decode_or_none


def payload_annotation(function: Callable[..., object], context: type[Request]) -> Any:
    """Return the annotation of the payload, or Any if there is none."""
    try:
        for parameter in inspect.signature(function, annotation_format=Format.FORWARDREF).parameters.values():
            if (annotation := _annotation(function, parameter)) is not context:
                return annotation
    except (TypeError, NameError) as error:
        raise ConfigurationError(f"handler {getattr(function, '__qualname__', function)}: {error}") from error
    return Any


def _annotation(function: Callable[..., object], parameter: inspect.Parameter) -> Any:
    """Resolve one annotation. The others may name types that exist only for the type checker."""
    if parameter.annotation is parameter.empty:
        return Any
    holder = type("Holder", (), {"__annotations__": {"value": parameter.annotation}})
    target = inspect.unwrap(getattr(function, "func", function))  # func: a functools.partial
    return typing.get_type_hints(holder, getattr(target, "__globals__", {}), {})["value"]


@cache
def _threads(process: int) -> ThreadPoolExecutor:
    """It starts a thread only if none is idle. A forked process needs its own."""
    return ThreadPoolExecutor(_MAX_CONCURRENCY, f"outrider-{process}")


def in_thread(function: Callable[[], object]) -> asyncio.Future[object]:
    """Unlike asyncio.to_thread, leave the loop's few threads to the application, whose name lookups need them."""
    return asyncio.wrap_future(_threads(os.getpid()).submit(copy_context().run, function))


async def await_value(awaitable: Awaitable[object]) -> object:
    return await awaitable


def wait_in_new_loop(awaitable: Awaitable[object]) -> object:
    return asyncio.run(await_value(awaitable))
