"""Embedded mode. asyncio and the channel are imported late, because enqueueing needs neither."""

import logging
import os
import signal
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from datetime import timedelta
from importlib import import_module
from pathlib import Path
from typing import Any
lazy import asyncio

from ._databases import database_url
from ._errors import ConfigurationError
from ._handlers import in_thread
from ._listeners import Listeners
from ._tasks import Tasks
lazy from ._supervisor import supervise

_log = logging.getLogger("outrider")

test_deliveries: dict[object, Listeners | None] = {}  # those that are running, with their listeners


def run(
    database: object,
    tasks: Tasks | None = None,
    *,
    listeners: Listeners | None = None,
    to: str | None = None,
    concurrency: int | None = None,
    prefetch: int | None = None,
    rate: str | float | None = None,
    shared_concurrency: int | None = None,
    cost: Mapping[str, str | float] | None = None,
    timeout: timedelta | float | None = None,
    max_attempts: int | None = None,
    retry_delay: timedelta | float | None = None,
    backoff: Mapping[str, timedelta | float] | None = None,
    shutdown_wait: timedelta | float | None = None,
    retention: timedelta | float | None = None,
    schema: str | None = None,
    create_tables: bool = False,
    background_start: bool = False,
    config: str | os.PathLike[str] | None = None,
) -> Embedded:
    """Run the tasks and deliver the events during an async with or with block, through a child process.

    database is a URL (a string, or an object of SQLAlchemy or Pydantic), or a Django connection, whose settings are
    read when the block is entered. to is the URL of the events' destination. rate is in tasks per second, or as
    in "100/m". Durations are in seconds. config is the path of a configuration file, which the options override.
    listeners receive events in this process, with or without to. Their timeout and retries are set in config.
    schema must be that of the application's Outbox: the PostgreSQL schema or MySQL database of Outrider's tables.
    prefetch is how many tasks the process can claim beyond concurrency. A crash also uses an attempt of each.
    shared_concurrency is how many tasks all instances together run at once. cost limits what they use, as in
    {"rate": "200000/m", "estimate": 1500}; see TaskRequest.report_cost.
    A failed attempt is repeated after retry_delay. With backoff, as in {"base": 1, "cap": 600}, the delay doubles.
    If none of max_attempts, retry_delay and backoff is set, the delays in outbox_tasks are 30 seconds, and 2, 8 and
    30 minutes.

    The start waits up to 25 seconds for an unreachable database. With background_start, the block is entered at once
    instead, and the child keeps trying. Later failures are logged as errors.

    Async handlers run on the loop of an async with block, or else share a private one. Other handlers run in threads.
    Entering the block raises OutriderError if the child cannot start. Leaving it gives the running handlers
    shutdown_wait to finish, and then cancels the async ones. Inside a testing.Delivery, the block starts nothing.
    """
    if isinstance(tasks, Listeners):
        raise ConfigurationError("pass the listeners by name, as in run(database, listeners=listeners)")
    if not isinstance(tasks, Tasks | None):
        raise ConfigurationError("tasks must be an outrider.Tasks, on which the handlers are registered")
    if not isinstance(listeners, Listeners | None):
        raise ConfigurationError("listeners must be an outrider.Listeners, on which the functions are registered")
    if not isinstance(cost, Mapping | None):
        raise ConfigurationError('cost must be a mapping, such as {"rate": "200000/m", "estimate": 1500}')
    if not isinstance(backoff, Mapping | None):
        raise ConfigurationError('backoff must be a mapping of durations, such as {"base": 1, "cap": 600}')
    options = {
        "to": to,
        "concurrency": concurrency,
        "prefetch": prefetch,
        "rate": rate,
        "shared_concurrency": shared_concurrency,
        "timeout": _duration(timeout),
        "max_attempts": max_attempts,
        "retry_delay": _duration(retry_delay),
        "shutdown_wait": _duration(shutdown_wait),
        "retention": _duration(retention),
    }
    texts = _texts(options) | ({"cost": _texts(cost)} if cost else {})
    if backoff is not None:
        texts["backoff"] = _texts({name: _duration(value) for name, value in backoff.items()})
    settings: dict[str, object] = {
        "mode": "run",
        "client": "python",
        "schema": schema,
        "create_tables": bool(create_tables),
        "options": texts,
        "launcher": {"name": Path.cwd().name or "app"},
    }
    if background_start:
        settings["background_start"] = True
    if config is not None:
        try:
            settings |= {"file_name": os.fspath(config), "file_text": Path(config).read_text(encoding="utf-8")}
        except (OSError, UnicodeError) as error:
            raise ConfigurationError(f"cannot read config: {error}") from error
    return Embedded(database, settings, tasks, listeners)


def run_forever(database: object, tasks: Tasks | None = None, **options: Any) -> None:
    """Like run, but block until SIGTERM or SIGINT, and return after a graceful stop.

    In another thread, as under Django's autoreloader, it handles no signals, and stops when the main thread ends.
    """
    if threading.current_thread() is not threading.main_thread():
        return run(database, tasks, **options)._run_until_exit()
    owner, stopping = os.getpid(), False

    def stop(number: int, _: object) -> None:
        nonlocal stopping
        if os.getpid() != owner:  # a handler has forked
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        elif not stopping:  # a wrapper can forward a signal that the process group has also received
            stopping = True
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt), ExitStack() as stack:
        for number in signal.SIGTERM, signal.SIGINT:
            previous = signal.signal(number, stop)
            stack.callback(signal.signal, number, previous)
        with run(database, tasks, **options):
            while True:
                time.sleep(1)


def _texts(options: Mapping[str, object]) -> dict[str, object]:
    return {name: str(value) for name, value in options.items() if value is not None}


def _duration(value: timedelta | float | None) -> str | None:
    seconds = value.total_seconds() if isinstance(value, timedelta) else value
    return f"{seconds * 1000:.0f}ms" if isinstance(seconds, int | float) else seconds


class Embedded:
    """The context manager that run returns."""

    def __init__(
        self, database: object, settings: dict[str, object], tasks: Tasks | None, listeners: Listeners | None
    ) -> None:
        self._database = database
        self._settings = settings
        self._tasks = tasks
        self._listeners = listeners
        self._running = ExitStack()

    def _spawn(self, loop: asyncio.AbstractEventLoop | None) -> Callable[[], None]:
        """Return a function that waits for the child's start. __exit__ ends that wait."""
        self._owner = os.getpid()
        if test_deliveries:
            if self._listeners and self._listeners not in test_deliveries.values():
                _log.warning("the application's listeners do not run in this test; pass them to Delivery")
            return lambda: None
        settings = self._settings | {"dsn": database_url(self._database)}
        start, self._running = supervise(settings, self._tasks, self._listeners, loop)
        return start

    def _run_until_exit(self) -> None:
        stopped = threading.Event()
        with ExitStack() as stack:
            start = self._spawn(None)
            stack.push(self)
            # The module atexit runs after the shutdown of the thread pools, which async handlers need.
            # These functions run in reverse order, and that module registers its own when it is imported.
            import_module("concurrent.futures.thread")
            for function in stopped.set, self.__exit__:
                threading._register_atexit(function)  # type: ignore[attr-defined]
            start()
            stopped.wait()

    def __enter__(self) -> None:
        with suppress(RuntimeError):  # no loop is running
            asyncio.get_running_loop()
            raise ConfigurationError("on an event loop, use async with outrider.run(...)")
        start = self._spawn(None)
        try:
            start()
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *error: object) -> None:
        if os.getpid() == self._owner:  # a forked process must not stop its parent's child
            self._running.close()

    async def __aenter__(self) -> None:
        start = self._spawn(asyncio.get_running_loop())
        try:
            await in_thread(start)
        except BaseException:
            await self.__aexit__()
            raise

    async def __aexit__(self, *error: object) -> None:
        await asyncio.shield(in_thread(self.__exit__))
