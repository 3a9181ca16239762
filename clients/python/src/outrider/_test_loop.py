"""The event loop for the async handlers of a synchronous test."""

import asyncio
import re
import sys
import threading
from collections.abc import Awaitable
from contextlib import nullcontext
from traceback import walk_stack

from ._handlers import Fail, wait_in_new_loop
from ._loops import wait_on


def wait_in_thread(awaitable: Awaitable[object]) -> object:
    if "django.db" not in sys.modules:
        return wait_in_new_loop(awaitable)
    # As in the view, the handler's queries then run in this thread, and thus in the test's transaction.
    from .django import _wait

    return _wait(awaitable)


def _server_loop(test_thread: int) -> asyncio.AbstractEventLoop | None:
    """Find the loop of a TestClient or of uvicorn in their thread's stack, because asyncio does not list loops."""
    for thread, top in sys._current_frames().items():
        runners = [frame for frame, _ in walk_stack(top) if frame.f_code.co_name == "run"]
        packages = {frame.f_globals.get("__name__", "").partition(".")[0] for frame in runners}
        if thread != test_thread and packages & {"anyio", "uvicorn"}:
            for frame in runners:
                task = frame.f_locals.get("task")
                loop = task.get_loop() if isinstance(task, asyncio.Task) else frame.f_locals.get("loop")
                if isinstance(loop, asyncio.AbstractEventLoop) and loop.is_running():
                    return loop
    return None


class ApplicationLoop:
    """Prefers the application's loop, because asyncpg can crash Python if two threads use a connection."""

    def __init__(self) -> None:
        self.test_waits = threading.Event()
        self._test_thread = threading.get_ident()  # Delivery.wait blocks its loop
        self._one_loop = threading.Lock()

    def wait(self, handler: Awaitable[object]) -> object:
        can_crash = "asyncpg" in sys.modules
        if can_crash or _server_loop(self._test_thread):
            self.test_waits.wait(1)  # outside a with block, a TestClient has a new loop during each request
        try:
            if loop := _server_loop(self._test_thread):
                return wait_on(loop)(handler)
            with self._one_loop if can_crash else nullcontext():
                return wait_in_thread(handler)
        except RuntimeError as error:
            if re.search("different (event )?loop|loop is closed", str(error)):
                advice = "use async with Delivery, or open the TestClient in a with block"
                raise Fail(f"the handler needs the application's event loop; {advice}") from error
            raise
