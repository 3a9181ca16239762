"""The calls of the child. internal/app/embedded/README.md specifies the channel."""

import asyncio
import json
import math
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from io import BufferedIOBase
from typing import Any

from ._calls import Call
from ._dispatcher import RunningTask, TaskDispatcher
from ._event_dispatcher import EventDispatcher, RunningEvent
from ._listeners import Listeners
from ._loops import Wait, wait_on
from ._replies import DONE, GIVEN_UP, INTERRUPTED, Reply, too_large
from ._tasks import Tasks
from ._threads import Threads

_KINDS = {b"task", b"event", b"cancel", b"probe", b"abandon"}
_SKIP = 64 << 10  # bytes of a refused payload that are read at once
_NOT_RUNNING = Reply("no_handler")

_from_json = json.JSONDecoder().decode
_to_json = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


def _encode(number: int, reply: Reply) -> bytes:
    if reply is DONE:
        return b'{"reply":%d,"outcome":"done"}\n' % number
    members = {"reply": number} | {name: value for name, value in reply._asdict().items() if value is not None}
    return _to_json(members).encode(errors="replace") + b"\n"


def _deadline_of(message: dict[str, Any]) -> float:
    return float(message.get("deadline", math.inf)) / 1000


def _read_payload(output: BufferedIOBase, size: int, limit: int) -> bytes | None:
    """Return the payload, or skip it and return None if it exceeds the limit."""
    if size <= limit:
        payload = output.read(size)
        if len(payload) < size:
            raise EOFError
        return payload
    while size:
        if not (skipped := len(output.read(min(size, _SKIP)))):
            raise EOFError
        size -= skipped
    return None


class Channel:
    """Runs the handlers and listeners for one child after another, and so knows what earlier children have started.

    The thread that reads the calls runs no handler. Async handlers go directly to the loop, and others to threads.
    """

    def __init__(
        self, tasks: Tasks | None, listeners: Listeners | None, loop: asyncio.AbstractEventLoop | Wait
    ) -> None:
        """loop is the loop of the async handlers, or a function with which a thread runs one of them to its end."""
        self.settings: dict[str, object] = {}
        if tasks:
            self.settings["tasks"] = {"handlers": tasks._settings()}
        if listeners and listeners._by_name:
            self.settings["listeners"] = listeners._settings()
        tasks, listeners = tasks or Tasks(), listeners or Listeners()
        self._tasks = TaskDispatcher(tasks._handlers, tasks._endpoint.max_body)
        self._events = EventDispatcher(listeners)
        self._loop = loop if isinstance(loop, asyncio.AbstractEventLoop) else None
        self._wait = wait_on(loop) if isinstance(loop, asyncio.AbstractEventLoop) else loop
        self._threads = Threads()
        self._calls: set[Call] = set()
        self._registries = (tasks, listeners)
        for registry in self._registries:
            registry._channels.add(self)

    def serve(self, output: BufferedIOBase, write: Callable[[bytes], None], other: Callable[[bytes], None]) -> None:
        """Answer one child until its output ends. write must not block. other receives the lines that are not calls."""
        unanswered: dict[int, Call] = {}  # by the number of the call
        interrupted = False

        def send(number: int, call: Call, reply: Reply) -> None:
            self._calls.discard(call)
            unanswered.pop(number, None)
            write(_encode(number, reply))

        try:
            for line in output:
                kind, _, text = line.partition(b" ")
                if kind not in _KINDS:
                    if line.rstrip() == b"interrupt":
                        interrupted = True
                        self._interrupt_tasks()
                    else:
                        other(line)
                    continue
                if not line.endswith(b"\n"):
                    raise EOFError
                message = _from_json(text.decode(errors="replace"))
                number = message["call"]
                if kind == b"abandon":
                    if abandoned := unanswered.get(number):
                        abandoned.abandon()
                    continue
                if kind == b"probe":
                    self._answer_probe(partial(write, _encode(number, Reply("done", self._tasks.list_types()))))
                    continue
                answer = self._answer(kind, message, output, interrupted)
                if isinstance(answer, Reply):
                    write(_encode(number, answer))
                    continue
                call = unanswered[number] = Call(answer, partial(send, number), _deadline_of(message))
                self._start(call)
        except EOFError:  # The child has ended in the middle of a call.
            pass
        finally:
            for call in unanswered.copy().values():
                call.abandon()

    def close(self) -> None:
        """Cancel the async handlers that remain, and end the threads. The last child must have ended."""
        for registry in self._registries:
            registry._channels.discard(self)
        self._interrupt_tasks()
        self._threads.close()

    def _answer_probe(self, answer: Callable[[], None]) -> None:
        """Answer on the loop of the async handlers, if there are any, so that the child notices if it is blocked."""
        groups = self._tasks.handlers, *self._events.handlers.values()
        if self._loop and any(handler.is_async for group in groups for handler in group.values()):
            with suppress(RuntimeError):  # The loop has closed, so the child must take no more work.
                self._loop.call_soon_threadsafe(answer)
        else:
            answer()

    def _answer(
        self, kind: bytes, message: dict[str, Any], output: BufferedIOBase, interrupted: bool
    ) -> Reply | RunningTask | RunningEvent:
        if kind == b"cancel":
            return DONE if self._tasks.cancel(message["id"]) else _NOT_RUNNING
        limit = (self._events if kind == b"event" else self._tasks).max_body
        payload = _read_payload(output, message.get("size", 0), limit)
        if payload is None:
            return too_large(limit)
        if _deadline_of(message) <= time.time():
            return GIVEN_UP
        if kind == b"event":
            return self._events.admit(message, payload)
        return INTERRUPTED if interrupted else self._tasks.admit(message["headers"], payload)

    def _start(self, call: Call) -> None:
        self._calls.add(call)
        try:
            if self._loop and call.work.handler.is_async:
                self._loop.call_soon_threadsafe(call.start, self._loop)
            else:
                self._threads.submit(partial(call.run, self._wait), call.finish)
        except RuntimeError as error:  # The loop has closed, or the system allows no further thread.
            call.fail(error)
            call.finish()

    def _interrupt_tasks(self) -> None:
        for call in self._calls.copy():
            if isinstance(call.work, RunningTask):
                call.interrupt()
