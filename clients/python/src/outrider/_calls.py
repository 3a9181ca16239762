"""One run of a task's handler or of a listener in embedded mode."""

import asyncio
import logging
import threading
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, cast

from . import _django_connections
from ._dispatcher import RunningTask
from ._event_dispatcher import RunningEvent
from ._handlers import Retry
from ._loops import Wait
from ._replies import GIVEN_UP, INTERRUPTED, Reply

_log = logging.getLogger("outrider")

_AFTER_DEADLINE = 0.1  # seconds, so that the worker records a timeout, not the cancellation


class Call:
    """Runs a handler in a thread or on a loop, and sends exactly one reply, whatever the handler raises.

    An async handler is canceled at its task's deadline, and by interrupt. Python cannot interrupt a thread.
    The dispatcher counts the task or event as running until the handler has really ended.
    """

    def __init__(self, work: RunningTask | RunningEvent, send: Callable[[Call, Reply], None], deadline: float) -> None:
        """deadline is the Unix time at which the child gives the call up."""
        self.work = work
        self._deadline = deadline
        self._send = send
        self._reply: Reply | None = None
        self._interrupted = False
        self._owner: asyncio.Task[None] | None = None  # A loop keeps only a weak reference to its tasks.
        self._awaiting: asyncio.Task[Any] | None = None

    def run(self, wait: Wait) -> None:
        """Run the handler in this thread. The caller must then call finish."""
        work = self.work
        try:
            with _django_connections.as_request():
                if not self._may_start():
                    return
                outcome = work.handler.run(work.request, lambda awaitable: wait(self._guard(awaitable)))
            self._reply = work.reply(outcome)
        except BaseException as error:
            self.fail(error)

    def start(self, loop: asyncio.AbstractEventLoop) -> None:
        """Run an async handler on the loop, which must be that of this thread."""
        self._owner = loop.create_task(self._run_async())
        self._owner.add_done_callback(self._finish_unstarted)

    def fail(self, error: BaseException) -> None:
        """Record an error that did not become an outcome. Its text is not used, because str can be what failed."""
        _log.error("%s raised an exception", self.work.request._name(), exc_info=error)
        self._reply = Reply("threw", type(error).__name__)

    def finish(self) -> None:
        self.work.end()
        self._send(self, self._reply or self._unstarted())

    def _unstarted(self) -> Reply:
        return INTERRUPTED if self._interrupted and isinstance(self.work, RunningTask) else GIVEN_UP

    def abandon(self) -> None:
        """Keep the handler from starting. A running listener is interrupted, whereas a running task continues."""
        self._deadline = 0
        if isinstance(self.work, RunningEvent):
            self.interrupt()

    def _may_start(self) -> bool:
        return not self._interrupted and time.time() < self._deadline

    def interrupt(self) -> None:
        self._interrupted = True
        self.work.interrupt()
        if task := self._awaiting:
            with suppress(RuntimeError):  # The loop has closed.
                task.get_loop().call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        """Cancel the handler only once, because a second cancellation would end its cleanup."""
        if task := self._awaiting:
            self._awaiting = None
            task.cancel()

    async def _run_async(self) -> None:
        work = self.work
        try:
            if self._may_start():
                self._reply = work.reply(await work.handler.run_async(work.request, self._guard))
            else:
                self._reply = self._unstarted()
        except BaseException as error:
            self.fail(error)
            if _is_ctrl_c(error):
                raise
        finally:
            self.finish()  # A callback would have to wait for other handlers, which can block the loop.

    def _finish_unstarted(self, _: object) -> None:
        self._owner = None
        if self._reply is None:  # The application has canceled the task before its first step.
            self.finish()

    def _guard(self, handler: Awaitable[object]) -> Awaitable[object]:
        return _django_connections.as_async_request(self._await(handler))

    async def _await(self, handler: Awaitable[object]) -> object:
        task = self._awaiting = cast("asyncio.Task[Any]", asyncio.current_task())
        timer = None
        if self.work.deadline:
            seconds = self.work.deadline.timestamp() - time.time() + _AFTER_DEADLINE
            timer = task.get_loop().call_later(seconds, task.cancel)
        if self._interrupted:
            task.get_loop().call_soon(self._cancel)
        try:
            return await handler
        except asyncio.CancelledError as error:
            raise Retry(f"the handler ended with {type(error).__name__}") from error
        except (SystemExit, KeyboardInterrupt) as error:
            if _is_ctrl_c(error):
                raise
            return error  # Raising it would end the loop. The handler records it as a failure.
        finally:
            self._awaiting = None
            if timer:
                timer.cancel()


def _is_ctrl_c(error: BaseException) -> bool:
    return isinstance(error, KeyboardInterrupt) and threading.current_thread() is threading.main_thread()
