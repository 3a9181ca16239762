"""The event loop for the async handlers of a synchronous test."""

import asyncio
import re
import sys
import threading
from collections.abc import Awaitable
from contextvars import ContextVar

from ._handlers import Fail, wait_in_new_loop
from ._loops import wait_on

_in_handler = ContextVar("in_handler", default=False)


def wait_in_thread(awaitable: Awaitable[object]) -> object:
    if "django.db" not in sys.modules:
        return wait_in_new_loop(awaitable)
    # As in the view, the handler's queries then run in this thread, and thus in the test's transaction.
    from .django import _wait

    return _wait(awaitable)


class ApplicationLoop:
    """Prefers the application's loop, because asyncpg can crash Python if another thread uses its connections."""

    def __init__(self) -> None:
        self.test_waits = threading.Event()
        self._test_thread = threading.current_thread()  # Delivery.wait blocks its loop
        self._loop: asyncio.AbstractEventLoop | None = None

    def adopt(self) -> None:
        if threading.current_thread() is not self._test_thread and not _in_handler.get():
            self._loop = asyncio.get_running_loop()

    def wait(self, handler: Awaitable[object]) -> object:
        _in_handler.set(True)
        if self._loop and self._loop.is_running():
            self.test_waits.wait(1)  # a loop that serves only one request ends meanwhile
        wait = wait_on(self._loop) if self._loop and self._loop.is_running() else wait_in_thread
        try:
            return wait(handler)
        except RuntimeError as error:
            if re.search("different (event )?loop|loop is closed", str(error)):
                raise Fail("the handler needs the application's event loop; use async with Delivery") from error
            raise
