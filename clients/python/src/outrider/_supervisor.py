"""Keeps a child process running, with its listener."""

import logging
import threading
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing

from ._child import Child
from ._errors import OutriderError
from ._listener import Listener
from ._loops import Interrupter, Wait, private_loop
from ._tasks import Tasks

_log = logging.getLogger("outrider")

_MAX_PAUSE = 30  # seconds between starts that fail


def supervise(
    settings: Mapping[str, object], tasks: Tasks | None, wait: Wait | None
) -> tuple[Callable[[], None], ExitStack]:
    """Create a child. Return a function that waits for its start, and what stops it, even during that wait."""
    with ExitStack() as stack:
        interrupter = Interrupter()
        if tasks:
            wait = wait or private_loop(stack)
            listener = stack.enter_context(closing(Listener(tasks, wait)))
            settings, interrupter = {**settings, "tasks": listener.settings}, listener.interrupter
        supervisor = _Supervisor(settings, interrupter)
        stack.callback(supervisor.stop)
        return supervisor.start, stack.pop_all()


class _Supervisor:
    def __init__(self, settings: Mapping[str, object], interrupter: Interrupter) -> None:
        self._settings = settings
        self._interrupter = interrupter
        self._stopping = threading.Event()
        self._replacing = threading.Lock()
        self._child = self._spawn()

    def _spawn(self) -> Child:
        self._interrupter.interrupted = False
        return Child({"interrupt": lambda _: self._interrupter.interrupt()})

    def start(self) -> None:
        try:
            self._child.start(self._settings)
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
                    self._child = self._spawn()
                self._child.start(self._settings)
                problem, pause = self._child.await_end(), 1
            except (OutriderError, OSError) as error:
                problem, pause = str(error), min(2 * pause, _MAX_PAUSE)

    def stop(self) -> None:
        with self._replacing:
            self._stopping.set()
        self._child.stop()
