"""The threads on which embedded mode runs synchronous handlers."""

import os
import threading
from collections.abc import Callable
from queue import Empty, SimpleQueue

from . import _django_connections

_IDLE_SECONDS = 1.5

Job = tuple[Callable[[], None], Callable[[], None]]


class Threads:
    """Runs each job at once, on an idle thread or a new one. The child limits how many run at the same time.

    The thread that was used last is used first, so that surplus threads stay idle, end, and close their Django
    connections. ThreadPoolExecutor would keep them, and would delay the interpreter's exit for a blocked handler.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._idle: dict[threading.Thread, SimpleQueue[Job | None]] = {}
        self._closed = False

    def submit(self, work: Callable[[], None], report: Callable[[], None]) -> None:
        """Call work and then report, neither of which may raise.

        The thread counts as idle during report, so the job that follows from the report needs no further thread.
        """
        with self._lock:
            if self._idle:
                return self._idle.popitem()[1].put((work, report))
        jobs = SimpleQueue[Job | None]()
        jobs.put((work, report))
        threading.Thread(target=self._serve, args=[jobs], name="outrider-handler", daemon=True).start()

    def close(self) -> None:
        """End the idle threads, and wait for them. The others end after their job."""
        with self._lock:
            self._closed = True
            idle, self._idle = self._idle, {}
        for jobs in idle.values():
            jobs.put(None)
        for thread in idle:
            thread.join(5)  # Closing a connection to an unreachable database can block.

    def _serve(self, jobs: SimpleQueue[Job | None]) -> None:
        thread, process = threading.current_thread(), os.getpid()
        while job := self._next(thread, jobs):
            job[0]()
            if os.getpid() != process:  # The handler has forked, and the copy has returned.
                return
            with self._lock:
                if self._closed:
                    jobs.put(None)
                else:
                    self._idle[thread] = jobs
            job[1]()
            del job  # An idle thread must not keep a payload.
        _django_connections.close()

    def _next(self, thread: threading.Thread, jobs: SimpleQueue[Job | None]) -> Job | None:
        try:
            return jobs.get(timeout=_IDLE_SECONDS)
        except Empty:
            with self._lock:
                if self._idle.pop(thread, None):
                    return None
            return jobs.get()  # Another thread has just chosen this one.
