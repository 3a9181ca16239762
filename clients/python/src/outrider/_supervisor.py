"""Keeps a child process running."""

import asyncio
import logging
import threading
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing

from ._channel import Channel
from ._child import Child
from ._errors import OutriderError
from ._handlers import wait_in_new_loop
from ._listeners import Listeners
from ._loops import private_loop
from ._tasks import Tasks

_log = logging.getLogger("outrider")

_MAX_PAUSE = 30  # seconds between starts that fail


def supervise(
    settings: Mapping[str, object],
    tasks: Tasks | None,
    listeners: Listeners | None,
    loop: asyncio.AbstractEventLoop | None,
) -> tuple[Callable[[], None], ExitStack]:
    """Create a child. Return a function that waits for its start, and what stops it, even during that wait."""
    with ExitStack() as stack:
        if loop is None and (tasks or listeners):
            loop = private_loop(stack)
        channel = stack.enter_context(closing(Channel(tasks, listeners, loop or wait_in_new_loop)))
        supervisor = _Supervisor(settings, channel)
        stack.callback(supervisor.stop)
        return supervisor.start, stack.pop_all()


class _Supervisor:
    def __init__(self, settings: Mapping[str, object], channel: Channel) -> None:
        self._settings = settings
        self._channel = channel
        self._stopping = threading.Event()
        self._replacing = threading.Lock()
        self._child = Child(settings, channel)

    def start(self) -> None:
        try:
            self._child.await_start()
            threading.Thread(target=self._watch, name="outrider-supervisor", daemon=True).start()
        except OutriderError:
            if not self._stopping.is_set():
                raise

    def _watch(self) -> None:
        problem, pause = self._child.await_end(), 1
        while not self._stopping.wait(pause):
            _log.error("starting Outrider again: %s", problem)
            try:
                with self._replacing:
                    if self._stopping.is_set():
                        return
                    self._child.stop()
                    self._child = Child(self._settings, self._channel)
                self._child.await_start()
                problem, pause = self._child.await_end(), 1
            except (OutriderError, OSError) as error:
                problem, pause = str(error), min(2 * pause, _MAX_PAUSE)

    def stop(self) -> None:
        with self._replacing:
            self._stopping.set()
        self._child.stop()
