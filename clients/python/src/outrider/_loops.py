"""Running async handlers from the listener's threads."""

import asyncio
import threading
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import ExitStack, suppress
from typing import Any, cast

from ._handlers import Retry, await_value

Wait = Callable[[Awaitable[object]], object]

_AFTER_DEADLINE = 0.1  # seconds, so that the worker records a timeout, not the cancellation


def wait_on(loop: asyncio.AbstractEventLoop) -> Wait:
    return lambda awaitable: asyncio.run_coroutine_threadsafe(await_value(awaitable), loop).result()


def private_loop(stack: ExitStack) -> Wait:
    """Run one loop until the stack closes, so that all handlers can share a pool."""
    started: Future[Wait] = Future()
    ended: Future[None] = Future()

    async def serve() -> None:
        started.set_result(wait_on(asyncio.get_running_loop()))
        await asyncio.wrap_future(ended)

    threading.Thread(target=asyncio.run, args=[serve()], name="outrider-loop", daemon=True).start()
    stack.callback(ended.set_result, None)
    return started.result()


class Interrupter:
    """Cancels the async handlers at their deadline or after the shutdown wait. Python cannot interrupt a thread."""

    def __init__(self) -> None:
        self.interrupted = False
        self._running: set[asyncio.Task[Any]] = set()

    async def run(self, handler: Awaitable[object], deadline: float) -> object:
        task = cast("asyncio.Task[Any]", asyncio.current_task())
        timer = task.get_loop().call_later(deadline - time.time() + _AFTER_DEADLINE, task.cancel)
        self._running.add(task)
        if self.interrupted:
            task.cancel()
        try:
            return await handler
        except SystemExit as error:
            return error  # raising it would end the loop; Handler.run records it as a failure
        except asyncio.CancelledError as error:
            raise Retry(f"the handler ended with {type(error).__name__}") from error
        finally:
            timer.cancel()
            self._running.remove(task)

    def interrupt(self) -> None:
        if self.interrupted:  # a second cancellation would end the handlers' cleanup
            return
        self.interrupted = True
        for task in self._running.copy():
            with suppress(RuntimeError):  # the loop has closed
                task.get_loop().call_soon_threadsafe(self._cancel, task)

    def _cancel(self, task: asyncio.Task[Any]) -> None:
        if task in self._running:
            task.cancel()
